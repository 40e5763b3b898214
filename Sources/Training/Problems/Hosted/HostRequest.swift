// Defines what a run asks of a host program. These are plain values, which any thread may use.

/// Identifies a minibatch, so that a host can draw the same random numbers for it in every run.
package struct MinibatchName: Sendable, Equatable {
    package let seed: UInt64
    package let worker: Int
    /// The number of the worker's earlier minibatches.
    package var step: Int
}

/// A question about the model at x. The addresses are valid until the reply.
package struct HostRequest: Sendable {
    package enum Kind: Sendable { case gradient, trainingFigures, testFigures, call }

    /// Unique within a queue, which assigns it.
    package var id: UInt64 = 0
    package let kind: Kind
    /// The number of runs that have begun on the problem.
    package let serial: UInt64
    /// Nil unless this is the gradient of a worker's minibatch. Then `x` and `gradient` each begin a `PageBuffer`.
    package var minibatch: MinibatchName?
    /// The address of d floats.
    package let x: UInt
    /// For a gradient: the address of `rowCount` integers, and that of the d floats to write. Otherwise 0.
    package var rows: UInt = 0
    package var rowCount = 0
    package var gradient: UInt = 0
    /// The arguments of a request to one of the host's parts.
    package var call: CallFields?
}
