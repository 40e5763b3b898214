// Lets a host program's optimizer make the steps of a worker or a server, or outer steps. One thread at a time uses an
// instance.

internal import Messaging
internal import Platform

/// An optimizer whose rule and state belong to the host. Once the job is cancelled, a step changes nothing.
final class HostedOptimizer: Optimizer {
    /// Wraps a host's optimizer as an `OptimizerKind`. `bytesPerFloat` is the size of its state per parameter.
    static func kind(_ facts: OptimizerFacts, _ link: HostLink, bytesPerFloat: Double) -> OptimizerKind {
        OptimizerKind(facts) { _, setup throws(InputError) in
            guard setup.weightDecay == 0 else {
                throw InputError(at: .weightDecay, "cannot be combined with your optimizer \(facts.name); set it there")
            }
            let mostBytes = 0x1p60  // keeps the conversion to Int from overflowing
            try MemoryCount.add(Int(min(mostBytes, bytesPerFloat * Double(setup.count))))
            return HostedOptimizer(link.makeInstance(), first: setup.parameters.lowerBound)
        }
    }

    private let host: HostLink.Instance
    /// The optimizer may own only a slice of the model. This is the index of the slice's first parameter.
    private let first: Int
    /// The number of calls of `reset`. Each step passes it to the host.
    private var resets = 0

    private init(_ host: HostLink.Instance, first: Int) {
        self.host = host
        self.first = first
    }

    func reset() { resets += 1 }

    func descend(_ x: Vector, along gradient: Vector, _ stepSize: Float, share: Float, in range: Range<Int>) {
        if range.isEmpty { return }
        _ = host.ask(
            .step(
                x: x.memory(range), gradient: gradient.memory(range), first: first + range.lowerBound, resets: resets,
                stepSize: stepSize, share: share))
    }
}

extension Vector {
    /// The floats in `range`, as memory that the host can access. Default: the whole vector.
    func memory(_ range: Range<Int>? = nil) -> HostCall.Memory {
        unsafe HostCall.Memory(UnsafeMutableBufferPointer(rebasing: floats[range ?? 0..<count]))
    }
}
