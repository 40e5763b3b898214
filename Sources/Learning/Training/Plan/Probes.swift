// Schedules probes: extra evaluations that find out when a run reaches a given loss.

internal import Messaging

/// The reason why a run makes probes. A probe evaluates only the loss, between two regular evaluations.
package enum Probing: Sendable {
    case off
    /// To stop at the target, if there is one.
    case forTarget
    /// To rank step sizes by the time to a target, for which a few probes suffice.
    case forTrial
    /// To compute speed-ups, which compare the times to a loss that is only chosen after all runs.
    case forSpeedUp
    /// Like `forTarget`, but with the regular evaluations of `forSpeedUp`, whose probes would cost too much.
    case forSpeedUpWithoutProbes

    var comparesTimesToLoss: Bool { self == .forSpeedUp || self == .forSpeedUpWithoutProbes }
}

/// The probes of a run whose ranks exchange messages. A segment is the steps between two pauses of the run. Each probe
/// adds a pause, and so splits a regular segment in two.
struct Probes: Sendable {
    /// In ascending order: the segment that each probe ends, counted after all splits, and the probe's step.
    private var all: [(segment: Int, step: Int)] = []

    init() {}

    /// Inserts probes at the increasing `steps` into `regularCount` regular segments. `end` returns the step at which a
    /// regular segment ends.
    init(at steps: [Int], among regularCount: Int, end: (_ segment: Int) -> Int) {
        func regularSegment(of step: Int) -> Int { Self.firstIndex(below: regularCount) { end($0) >= step } }
        for wanted in steps {
            // A regular segment may end without an evaluation. So a probe that falls on its end is moved one step
            // earlier.
            guard let step = [wanted, wanted - 1].first(where: { end(regularSegment(of: $0)) != $0 }) else { continue }
            let previousStep = all.last?.step ?? 0
            // Each earlier probe has added one segment.
            if step > previousStep { all.append((regularSegment(of: step) + all.count, step)) }
        }
    }

    var count: Int { all.count }

    /// Returns the regular segment that contains `segment`. Probes split the regular segments, and `segment` is an
    /// index after that split. If `segment` ends with a probe, the result also has the probe's step.
    func place(of segment: Int) -> (usual: Int, probe: Int?) {
        let earlierProbes = Self.firstIndex(below: count) { all[$0].segment >= segment }
        let endsWithProbe = earlierProbes < count && all[earlierProbes].segment == segment
        return (segment - earlierProbes, endsWithProbe ? all[earlierProbes].step : nil)
    }

    /// The first index at which `holds` is true, or `count` if there is none. It must be true for all later indices.
    private static func firstIndex(below count: Int, where holds: (Int) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = low + (high - low) / 2
            if holds(middle) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}

extension RunPlan {
    /// Whether probes are recorded as regular points. They are if a host program asks to be told of every evaluation.
    var showsProbes: Bool { capabilities.host?.facts.reportsPoints == true }

    private var probing: Probing {
        // Probes would change the segments that a recorded order stores, and the points that early stopping counts.
        let forbidsProbes = options.recordsOrder || options.replay != nil || (showsProbes && options.patience != nil)
        if forbidsProbes || options.evaluationsPerEpoch == 0 { return .off }
        let requested = options.attached.probing
        if requested == .off || requested == .forTrial { return requested }
        if options.hasTarget { return .forTarget }
        return requested == .forSpeedUp ? .forSpeedUp : .off
    }

    /// The number of probes in the first segment on a real clock. They fall at 1/2, 1/4, ... of the segment. Only a run
    /// with one worker has them, because it may reach the common target loss that early. With several workers, the
    /// pauses would change tau.
    var halvingsOfFirstSegment: Int {
        guard probing == .forSpeedUp, workers == 1, !options.clock.sendsMessages else { return 0 }
        // A host program's evaluations may be slow. So its run gets probes only if a time limit may end the other runs
        // early.
        let hasTimeLimit = options.maxSeconds != nil
        let isComparedWithMoreWorkers = options.attached.maxComparedWorkers > 1
        let needsProbes = hasTimeLimit || (isComparedWithMoreWorkers && !capabilities.isHosted)
        return needsProbes ? 5 : 0
    }

    /// The steps after which the run makes probes. `total` is the run's length in steps. In virtual time, the probes do
    /// not depend on the regular evaluations.
    func probedSteps(total: Int, firstSegment: Int) -> [Int] {
        guard options.clock.kind.isVirtual, probing != .off else {
            return (0..<halvingsOfFirstSegment).reversed().map { firstSegment >> ($0 + 1) }
        }
        // The gap after a probe is a quarter or 4 percent of the steps so far, which bounds the error of the time.
        let gapDivisor = probing == .forTrial ? 4 : 25
        let steps = sequence(first: 1) { $0 + max(1, $0 / gapDivisor) }.prefix { $0 < total }
        // The target loss of a speed-up is reached late, so early probes are skipped, unless a time limit can shorten
        // the runs.
        let skipsEarlyProbes = probing == .forSpeedUp && options.maxSeconds == nil
        return steps.filter { !skipsEarlyProbes || $0 >= total / 32 }
    }
}
