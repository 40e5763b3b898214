// Translates between `HostCall` and the structs of relaxed.h, which reuse the same fields for many operations.

package import Messaging
package import Platform

/// The fields of `relaxed_call`. What a field means depends on `kind`, as the labels of `HostCall` show. `values`,
/// `gradient` and `bytes` are addresses, and 0 if unused. `values` has `count` floats, and `bytes` has `length` bytes.
package struct CallFields: Sendable {
    /// In the order of `relaxed_call_kind`.
    package enum Kind: Int32, Sendable {
        case step, encode, decode, stepSizes, start, resume, point, shapes, plan, finished, begin, round, labels
        case exportState, importState, apply
    }

    package var kind = Kind.resume
    package var part = 0
    package var rank = 0
    package var count = 0
    package var length = 0
    package var first = 0
    package var number = 0
    package var instance: UInt64 = 0
    package var oldestInstance: UInt64 = 0
    package var seed: UInt64 = 0
    package var values: UInt = 0
    package var gradient: UInt = 0
    package var bytes: UInt = 0
    package var stepSize = 0.0
    package var factor = 0.0
    package var seconds = 0.0
    /// Storage for `values` and `bytes`, for calls whose data are not in the run's own buffers.
    private var ownValues = [Float]()
    private var ownBytes = [UInt8]()

    init(_ call: HostCall) {
        switch call {
        case .step(let x, let g, let start, let resets, let size, let share):
            kind = .step
            values = x.address
            count = x.count
            gradient = g.address
            first = start
            number = resets
            stepSize = Double(size)
            factor = Double(share)
        case .encode(let vector, let room, let key, let label, let step):
            kind = .encode
            values = vector.address
            count = vector.count
            bytes = room.address
            length = room.count
            seed = key
            rank = label
            number = Int(truncatingIfNeeded: step)
        case .decode(let message, let vector, let draw, let step):
            kind = .decode
            seed = draw
            number = Int(truncatingIfNeeded: step)
            values = vector.address
            count = vector.count
            bytes = message.address
            length = message.count
        case .stepSizes(let start, let sizes):
            kind = .stepSizes
            first = start
            values = sizes.address
            count = sizes.count
        case .start(let callerRank, let workers, let x, let g, let rows, let weight, let key, let settings):
            kind = .start
            rank = callerRank
            number = workers
            values = x.address
            count = x.count
            gradient = g.address
            first = rows
            factor = weight
            seed = key
            ownBytes = Array(settings.utf8)
        case .resume(let callerRank, let task, let now, let result):
            rank = callerRank
            first = task
            seconds = now
            store(result)
        case .point(let json):
            kind = .point
            ownBytes = Array(json.utf8)
        case .shapes(let shapes):
            kind = .shapes
            ownBytes = Array("\(shapes)".utf8)
        case .plan(let json):
            kind = .plan
            ownBytes = Array(json.utf8)
        case .finished(let run, let json, let x):
            kind = .finished
            number = run
            ownBytes = Array(json.utf8)
            ownValues = x
        case .begin(let key, let hasClients, let steps):
            kind = .begin
            seed = key
            first = hasClients ? 1 : 0
            number = steps.rawValue
        case .round(let callerRank, let round):
            kind = .round
            rank = callerRank
            number = Int(round)
        case .exportState: kind = .exportState
        case .importState(let state):
            kind = .importState
            ownBytes = state
        case .apply(let message, let sender, let window, let tau, let size):
            kind = .apply
            rank = sender
            bytes = message.address
            length = message.count
            store(.arrival(window: window, tau: tau, stepSize: size))
        case .labels(let labels):
            kind = .labels
            values = labels.address
            count = labels.count
        }
    }

    /// Writes the result of the host's previous operation to the fields.
    private mutating func store(_ result: HostResult) {
        switch result {
        case .done: break
        case .absent: number = -1  // relaxed.h uses -1 for "none".
        case .step(let t, let size):
            number = Int(t)
            stepSize = Double(size)
        case .vector(let vector):
            values = vector.address
            count = vector.count
        case .neighbours(let targets, let sources, let weights):
            // `values` gets the targets, the sources and then the weights. `number` says where the targets end.
            store(.numbers(targets + sources))
            number = targets.count
            ownValues = ownValues + weights.map { Float($0) }
        case .numbers(let ranks):
            ownValues = ranks.map { Float($0) }
            ownBytes = unsafe ranks.withUnsafeBytes { unsafe Array($0) }
        case .message(let sender, let content):
            number = sender
            ownBytes = content
        case .task(let value): number = value
        case .version(let value), .pushed(let value): number = Int(value)
        case .arrival(let window, let tau, let size):
            values = window.address
            count = window.count
            number = Int(tau)
            stepSize = Double(size)
        }
    }

    /// Calls `body` with a copy whose `values` and `bytes` point to valid memory for the duration of the call.
    func pinned<Value>(_ body: (CallFields) -> Value) -> Value {
        unsafe ownValues.withUnsafeBufferPointer { values in
            unsafe ownBytes.withUnsafeBytes { bytes in
                var fields = self
                if !ownValues.isEmpty {
                    fields.values = UInt(bitPattern: values.baseAddress)
                    fields.count = values.count
                }
                // `bytes` may already point to a buffer of the run.
                if fields.bytes == 0 {
                    fields.bytes = UInt(bitPattern: bytes.baseAddress)
                    fields.length = bytes.count
                }
                return body(fields)
            }
        }
    }
}

extension HostAnswer {
    /// Decodes the fields of `relaxed_answer`. `number`, `length` and `real` are the arguments of the operation, so
    /// their meaning depends on it. `values` is only called for operations that carry floats.
    package init(
        operation code: Int, number: Int, length: Int, real: Double, content: [UInt8]?,
        values: () throws(InputError) -> Vector
    ) throws(InputError) {
        self.init(text: nil)
        self.content = content
        // A negative number accepts any sender.
        let sender = number < 0 ? nil : number
        // Flags that the host may add to the code of the operation.
        let fixedSize = 256
        let withoutStepSize = 512
        ignoresStepSize = code & withoutStepSize != 0
        hasFixedSize = code & fixedSize != 0
        messageBytes = length
        ownSeconds = real
        isYes = number != 0
        // The values of `relaxed_operation`.
        operation =
            switch code & ~(fixedSize | withoutStepSize) {
            case 0: .end
            case 1: .nextStep
            case 2: .gradient(isRepeated: false)
            case 3: .descend(stepSize: Float(real))
            case 4: .compute(seconds: real)
            case 5: .sum(values: try values())
            case 6: .mix(values: try values())
            case 7: .neighbours
            case 8: .barrier
            case 9: .send(bytes: length, content: content, to: number)
            case 10: .receive(from: sender, until: nil)
            case 11: .tryReceive(from: number)
            case 12: .pull
            case 13: .push(gradient: try values())
            case 14: .pushOwn(bytes: length, content: content)
            case 15: .drawClients
            case 16: .recordStaleness(tau: number)
            case 17: .receive(from: sender, until: real)
            case 18: .startTask
            case 19: .awaitTask(number: number)
            case 20: .leave
            case 21: .workerRows
            case 22: .gradient(isRepeated: true)
            case 23: .drop
            default: throw InputError(at: "operation", found: "\(code)", expected: "a relaxed_operation")
            }
    }
}
