// Defines the calls from a run to a host program, and the host's answers. `CallFields.swift` translates both for
// relaxed.h, which documents them.

package import Messaging

/// A call to one of the host's components, such as its optimizer, its codec or its algorithm.
package enum HostCall {
    /// A buffer of floats or bytes that belongs to the run. The host may change it until it answers.
    package struct Memory {
        let address: UInt
        let count: Int

        init<Element>(_ buffer: UnsafeMutableBufferPointer<Element>) { unsafe self.init(UnsafeBufferPointer(buffer)) }
        init<Element>(_ buffer: UnsafeBufferPointer<Element>) {
            address = UInt(bitPattern: buffer.baseAddress)
            count = buffer.count
        }
        init(bytes: UnsafeRawBufferPointer) {
            address = UInt(bitPattern: bytes.baseAddress)
            count = bytes.count
        }
    }

    /// How the workers use their optimizers: each makes its own steps, all make the same steps, or they are federated
    /// clients.
    package enum Steps: Int { case own, same, ofClients }

    /// Makes an optimizer step along `share` times `gradient`. `x` is the model from parameter `first` on. The
    /// optimizer resets its state whenever `resets` changes.
    case step(x: Memory, gradient: Memory, first: Int, resets: Int, stepSize: Float, share: Float)
    case encode(vector: Memory, room: Memory, seed: UInt64, rank: Int, step: UInt64)
    case decode(message: Memory, vector: Memory, seed: UInt64, step: UInt64)
    case stepSizes(first: Int, sizes: Memory)
    /// Starts a rank of the host's algorithm. `weight` is N times the rank's share of all rows.
    case start(
        rank: Int, workers: Int, x: Memory, gradient: Memory, rows: Int, weight: Double, seed: UInt64, settings: String)
    /// Delivers the result of a rank's operation, and asks for the next. Task 0 is the rank's main program.
    case resume(rank: Int, task: Int, seconds: Double, result: HostResult)
    /// Reports an evaluation.
    case point(json: String)
    case shapes([[Int]])
    case plan(json: String)
    case finished(run: Int, json: String, parameters: [Float])
    case begin(seed: UInt64, hasClients: Bool, steps: Steps)
    /// Announces that a worker begins local steps from the common model.
    case round(rank: Int, number: UInt64)
    case labels(Memory)
    case exportState
    case importState([UInt8])
    /// Applies the message that rank `of` has pushed to `window`, the server's model.
    case apply(message: Memory, of: Int, window: Memory, tau: UInt64, stepSize: Float)
}

/// The next operation that a host program's algorithm requests for one rank.
package enum HostOperation: Sendable {
    case end, nextStep, neighbours, barrier, pull, drawClients, startTask, leave, workerRows, drop
    case gradient(isRepeated: Bool)
    case descend(stepSize: Float)
    case compute(seconds: Double)
    case sum(values: Vector)
    case mix(values: Vector)
    case send(bytes: Int, content: [UInt8]?, to: Int)
    /// A nil `from` accepts any sender, and a nil `until` waits without a deadline.
    case receive(from: Int?, until: Double?)
    case tryReceive(from: Int)
    case push(gradient: Vector)
    case pushOwn(bytes: Int, content: [UInt8]?)
    case recordStaleness(tau: Int)
    case awaitTask(number: Int)
}

/// The result of a `HostOperation`.
package enum HostResult {
    case done
    /// There is no further step, or a message does not arrive.
    case absent
    case step(number: UInt64, size: Float)
    case vector(HostCall.Memory)
    case neighbours(targets: [Int], sources: [Int], weights: [Double])
    case numbers([Int])
    case message(sender: Int, content: [UInt8])
    case version(UInt64)
    /// A push has reached the server's window, and the host must now apply it.
    case arrival(window: HostCall.Memory, tau: UInt64, stepSize: Float)
    case pushed(tau: UInt64)
    case task(Int)
}

/// The reply to a `HostCall`.
package struct HostAnswer: Sendable {
    /// The next operation, in answer to `start` and `resume`. If `hasFixedSize` is set, `--as-parameters` does not
    /// scale its messages.
    var operation = HostOperation.end
    var hasFixedSize = false
    /// Whether the host's loop has not read the step size so far.
    var ignoresStepSize = false
    /// Whether the host discards a push that has arrived.
    var drops: Bool { if case .drop = operation { true } else { false } }
    /// The length of the encoded message, in answer to `encode`.
    var messageBytes = 0
    /// The time that the host's own function took, in answer to `encode` and `decode`. Default: since it took the call.
    var ownSeconds = 0.0
    /// The answer to a call that asks a yes-or-no question.
    package var isYes = false
    /// The host's state, in answer to `exportState`.
    var content: [UInt8]?
    /// The host's text, in answer to `plan`.
    package var text: String?

    package init(text: String?) { self.text = text }
}
