// Defines the requests that a run sends to a host program.

/// Identifies a minibatch, so that a host can draw the same random numbers for it in every run.
package struct MinibatchName: Sendable, Equatable {
    package let seed: UInt64
    package let worker: Int
    /// The index of this minibatch among those of its worker, from 0.
    package var step: Int
}

/// A request to the host: a gradient or an evaluation at x, or a call to one of its components. The addresses are valid
/// until the reply.
package struct HostRequest: Sendable {
    package enum Kind: Sendable { case gradient, trainingFigures, testFigures, call }

    /// The identifier of the request. The queue assigns it, and it is unique within the queue.
    package var id: UInt64 = 0
    package let kind: Kind
    /// The number of runs that have begun on the problem.
    package let serial: UInt64
    /// The worker's minibatch, if this request is for its gradient; nil otherwise. If set, `x` and `gradient` each
    /// point to the start of a `PageBuffer`.
    package var minibatch: MinibatchName?
    /// The address of the model's d floats.
    package let x: UInt
    /// For a gradient: `rows` is the address of `rowCount` row indices, and `gradient` the address of d floats to
    /// write. Otherwise both are 0.
    package var rows: UInt = 0
    package var rowCount = 0
    package var gradient: UInt = 0
    /// The length of the gradient, if the host may list the ranges that it writes; otherwise nil.
    var listableLength: Int?
    /// The arguments, if this is a call to a component of the host, such as its codec.
    package var call: CallFields?
}
