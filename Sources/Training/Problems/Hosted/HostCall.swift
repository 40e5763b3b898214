// Defines what a run asks of a host program, and the answers. `CallFields.swift` translates both for relaxed.h, which
// documents them. Any thread may use these plain values.

package import Messaging

package enum HostCall {
    /// The run's own floats or bytes, which the host may change until it answers.
    package struct Memory {
        let address: UInt
        let count: Int

        init<Element>(_ buffer: UnsafeMutableBufferPointer<Element>) { unsafe self.init(UnsafeBufferPointer(buffer)) }
        init<Element>(_ buffer: UnsafeBufferPointer<Element>) {
            (address, count) = (UInt(bitPattern: buffer.baseAddress), buffer.count)
        }
        init(bytes: UnsafeRawBufferPointer) { (address, count) = (UInt(bitPattern: bytes.baseAddress), bytes.count) }
    }

    /// How the steps of the workers' optimizers are related.
    package enum Steps: Int { case own, same, ofClients }

    case step(x: Memory, gradient: Memory, first: Int, resets: Int, stepSize: Float, share: Float)
    case encode(vector: Memory, room: Memory, seed: UInt64, rank: Int, step: UInt64)
    case decode(message: Memory, vector: Memory)
    case stepSizes(first: Int, sizes: Memory)
    case start(
        rank: Int, workers: Int, x: Memory, gradient: Memory, rows: Int, weight: Double, seed: UInt64, settings: String)
    case resume(rank: Int, task: Int, seconds: Double, result: HostResult)
    case point(json: String)
    case shapes([[Int]])
    case plan(json: String)
    case finished(run: Int, json: String, parameters: [Float])
    case begin(seed: UInt64, hasClients: Bool, steps: Steps)
    case round(rank: Int, number: UInt64)
    case labels(Memory)
    case exportState
    case importState([UInt8])
    case apply(message: Memory, of: Int, window: Memory, tau: UInt64, stepSize: Float)
}

/// What a rank of a host's algorithm does next.
package enum HostOperation: Sendable {
    case end, nextStep, neighbours, barrier, pull, drawClients, startTask, leave, workerRows, drop
    case gradient(isRepeated: Bool)
    case descend(stepSize: Float)
    case compute(seconds: Double)
    case sum(values: Vector)
    case mix(values: Vector)
    case send(bytes: Int, content: [UInt8]?, to: Int)
    /// Nil stands for any rank, and for no deadline.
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
    /// A push has reached the window, which the host now changes.
    case arrival(window: HostCall.Memory, tau: UInt64, stepSize: Float)
    case pushed(tau: UInt64)
    case task(Int)
}

/// The reply to a `HostCall`.
package struct HostAnswer: Sendable {
    /// For `start` and `resume`: the next operation, and whether its messages keep their size with --as-parameters.
    var operation = HostOperation.end
    var hasFixedSize = false
    /// Whether the program has not used a step size so far.
    var ignoresStepSize = false
    /// For a push that has arrived.
    var drops: Bool { if case .drop = operation { true } else { false } }
    /// For `encode`.
    var messageBytes = 0
    /// For the calls that ask a question.
    var isYes = false
    /// For `exportState`.
    var content: [UInt8]?
    /// For `plan`.
    package var text: String?

    package init(text: String?) { self.text = text }
}
