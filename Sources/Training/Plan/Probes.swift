// Places the evaluations that find the moment at which a run reaches a loss. Any thread may use these plain values.

internal import Messaging

/// What a run needs probes for: evaluations of the loss alone, between the usual ones.
package enum Probing: Sendable {
    case off
    /// To stop at the target, if there is one.
    case forTarget
    /// To rank step sizes by the time to a target, for which a few probes suffice.
    case forTrial
    /// To find the time to a loss that is known only afterwards.
    case forSpeedUp
}

/// The probes of a run of ranks. Each ends a segment of its own.
struct Probes: Sendable {
    private var all: [(segment: Int, step: Int)] = []

    init() {}

    /// Adds increasing `steps` to `count` usual segments, which end as `end` says.
    init(at steps: [Int], among count: Int, end: (_ segment: Int) -> Int) {
        func segment(of step: Int) -> Int { Self.first(below: count) { end($0) >= step } }
        for wanted in steps {
            // A usual segment may end without an evaluation, so a probe does not rely on it.
            guard let step = [wanted, wanted - 1].first(where: { end(segment(of: $0)) != $0 }),
                step > all.last?.step ?? 0
            else { continue }
            all.append((segment(of: step) + all.count, step))
        }
    }

    var count: Int { all.count }

    /// The usual segment that `segment` is a part of, and the step at which a probe ends it, if one does.
    func place(of segment: Int) -> (usual: Int, probe: Int?) {
        let before = Self.first(below: count) { all[$0].segment >= segment }
        return (segment - before, before < count && all[before].segment == segment ? all[before].step : nil)
    }

    private static func first(below count: Int, where holds: (Int) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = low + (high - low) / 2
            if holds(middle) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}

extension RunPlan {
    /// A host that follows a run is told of every evaluation, so its probes are ordinary points.
    var showsProbes: Bool { capabilities.host?.facts.reportsPoints == true }

    private var probing: Probing {
        // A recorded order has the ends of the segments, and early stopping counts points.
        let isFixed = options.recordsOrder || options.replay != nil || showsProbes && options.patience != nil
        if isFixed || options.evaluationsPerEpoch == 0 { return .off }
        if options.probing == .off || options.probing == .forTrial { return options.probing }
        return options.hasTarget ? .forTarget : options.probing == .forSpeedUp ? .forSpeedUp : .off
    }

    /// How often probes halve the first segment on a real clock. Pauses would change the tau of several workers. But one
    /// worker has none, and it may reach the loss at which runs are compared within its first segment.
    var halvingsOfFirstSegment: Int {
        guard probing == .forSpeedUp, workers == 1, !options.clock.sendsMessages else { return 0 }
        // A host's evaluations may be slow, so it gets probes only if a time limit may end the other runs early.
        return options.maxSeconds != nil || options.mostComparedWorkers > 1 && !capabilities.isHosted ? 5 : 0
    }

    /// The steps after which a run of `total` steps has probes. In virtual time they do not depend on the usual evaluations.
    func probedSteps(total: Int, firstSegment: Int) -> [Int] {
        guard options.clock.kind.isVirtual, probing != .off else {
            return (0..<halvingsOfFirstSegment).reversed().map { firstSegment >> ($0 + 1) }
        }
        let parts = probing == .forTrial ? 4 : 25
        let steps = sequence(first: 1) { $0 + max(1, $0 / parts) }.prefix { $0 < total }
        // One worker's last loss is reached late, unless a time limit has ended its run.
        return steps.filter { probing != .forSpeedUp || options.maxSeconds != nil || $0 >= total / 32 }
    }
}
