// Measures how much of the cores' time other programs take. The main thread starts the measurement, and pinned worker
// threads run busy loops.

import CPlatformShims
import Messaging
package import Platform
import Reporting

/// Judges whether the machine is busy, by spinning on its cores. Unlike the kernel's counters, this also detects
/// programs outside the container, and the CPU limit of a control group.
package struct CoreLoad {
    /// The length of a probe. It spans several time slices of the scheduler.
    private static let probeSeconds = 0.012

    /// For each probe, the share of the time that other programs took.
    private var shares: [Double]

    package init(shares: [Double] = []) { self.shares = shares }

    /// The number of probes so far.
    var count: Int { shares.count }

    /// The median share that other programs took, so that a single interruption does not count; nil without a probe.
    package var share: Double? { shares.isEmpty ? nil : Samples(shares).p50Seconds }

    package var warning: String? {
        guard let share, share >= SurveyFacts.largeLoad else { return nil }
        return "the machine is busy: other programs took \(Quantity.percent(share)) of the cores' time. "
            + "Repeat the measurement when it is idle"
    }

    /// Probes the workers' cores. Workers that share cores are not probed, because they would count each other as load.
    package mutating func probe(_ placement: Placement) throws(InputError) {
        guard placement.oversubscription <= 1 else { return }
        shares.append(Self.ofOthers(on: try WorkerTeam(placement: placement), seconds: Self.probeSeconds))
    }

    /// Runs a busy loop on every worker of `team` for `seconds`. Returns the mean fraction of that time in which a
    /// worker did not get its core.
    package static func ofOthers(on team: WorkerTeam, seconds: Double) -> Double {
        let shares = Locked<[Double]>([])
        team.run { _ in
            let start = monotonicNanoseconds()
            let used = threadSeconds()
            let end = monotonicNanoseconds(in: seconds)
            while monotonicNanoseconds() < end { for _ in 0..<32 { relaxed_pause() } }
            let own = (threadSeconds() - used) / (Double(max(1, monotonicNanoseconds() - start)) / 1e9)
            shares.withLock { $0.append(max(0, 1 - own)) }
        }
        return shares.withLock { $0.reduce(0, +) / Double($0.count) }
    }
}
