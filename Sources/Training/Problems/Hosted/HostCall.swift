// Defines what a run asks of the parts that a host program has added, and the answers. These are plain values, which
// any thread may use.

/// The arguments of a request to a part. `relaxed_call` in relaxed.h says what they mean for each kind.
package struct HostCall: Sendable {
    package enum Kind: Sendable { case step, encode, decode, stepSizes, start, resume, point, shapes }

    package let kind: Kind
    /// The index of the part in the host's list.
    package var part = 0
    package var instance: UInt64 = 0
    /// No instance below this one will be called again.
    package var oldestInstance: UInt64 = 0
    package var rank = 0
    /// The addresses of `count` floats each, or 0.
    package var values: UInt = 0
    package var gradient: UInt = 0
    package var count = 0
    /// The address of `length` bytes, or 0.
    package var bytes: UInt = 0
    package var length = 0
    package var first = 0
    package var number = 0
    package var seed: UInt64 = 0
    package var stepSize = 0.0
    package var factor = 0.0
    package var seconds = 0.0

    package init(_ kind: Kind) { self.kind = kind }
}

/// The reply to a `HostCall`: see `relaxed_answer`.
package struct HostAnswer: Sendable {
    /// What a rank of a host's algorithm does next. The order is that of `relaxed_operation`.
    package enum Operation: Int, Sendable, CaseIterable {
        case none, nextStep, gradient, descend, compute, sum, mix, neighbours, barrier
        case send, receive, tryReceive, pull, push, pushOwn, drawClients, recordStaleness
    }

    package var operation = Operation.none
    package var number = 0
    package var length = 0
    package var real = 0.0
    package var values: [Float] = []

    package init() {}
}
