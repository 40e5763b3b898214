// Decides whether other programs have disturbed a benchmark, a survey or a training run.

import Measurement
import Platform

/// The share of the workers' time that other programs took.
package struct MachineLoad: Sendable {
    /// From these shares on, other programs distort the results beyond the usual noise. One busy core is enough, because
    /// the other workers wait for it.
    private static let limits = (ofAllCores: 0.1, ofOneWorker: 0.25)
    /// In a shorter run, just waking the workers can look like a large share of interruptions. Such a run counts only
    /// if its workers were interrupted several times in each epoch.
    private static let shortestBusySeconds = 0.01

    /// The mean over the cores.
    package let mean: Double
    /// The share of the most disturbed core; for training, the share of the staleness that comes from interruptions.
    package let worst: Double

    package var isBusy: Bool { mean >= Self.limits.ofAllCores || worst >= Self.limits.ofOneWorker }

    /// The words with which every `finding` begins.
    static let lead = "other programs took"

    /// What other programs did; nil if the machine was idle.
    package var finding: String? {
        guard isBusy else { return nil }
        return mean >= Self.limits.ofAllCores
            ? "\(Self.lead) \(Quantity.percent(mean)) of the cores' time"
            : "\(Self.lead) \(Quantity.percent(worst)) of one core's time"
    }

    init(mean: Double, worst: Double) {
        self.mean = mean
        self.worst = worst
    }

    /// `probes[p][c]` is the share of its time that core c lost during probe p. Each core counts with its median, so
    /// that a single interruption has no effect.
    package init(probes: [[Double]]) {
        let cores = (probes.first ?? []).indices.compactMap { core in probes.map { $0[core] }.median }
        self.init(mean: cores.isEmpty ? 0 : Double.mean(of: cores), worst: cores.max() ?? 0)
    }

    /// The load during runs that differ only in their seeds. Workers that share cores interrupt each other, so they
    /// show no load. Neither do workers that sleep while a host program computes.
    init(during runs: [RunRecord]) {
        let telling = runs.filter { run in
            if run.has(.waitsForHost) { return false }
            let wakeUps = Double(run.settings.workers) * Double(max(1, run.settings.epochs))
            let interruptions = Double(run.staleness.parts?.interruptedUpdates ?? 0)
            return run.seconds >= Self.shortestBusySeconds || interruptions > 3 * wakeUps
        }
        let shares = runs.contains(where: \.workersTookTurns) ? [] : telling.compactMap(\.staleness.interruptedShare)
        self.init(
            mean: SampleMean(runs.compactMap(\.loadOfOthers))?.value ?? 0, worst: Estimate(any: shares)?.mean ?? 0)
    }
}
