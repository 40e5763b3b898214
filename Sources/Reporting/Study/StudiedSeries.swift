// Explains in sentences what the control runs of one algorithm have shown. Any thread may use this code.

import Measurement

/// The runs of one algorithm at its largest worker count, one per seed.
struct StudiedSeries {
    /// A part of the run time is mentioned only if it has at least this share.
    private static let smallestShare = 0.05

    /// The runs, one per seed. Never empty.
    let runs: [RunRecord]
    /// The runs of the same algorithm with one worker.
    let singles: [RunRecord]
    /// Whether other programs kept the machine busy during any run of the study. The control runs do not measure that
    /// themselves.
    let wasBusy: Bool

    var name: String { runs[0].variantName }
    var gradientError: Double? { Estimate(any: runs.compactMap(\.gradientError?.value))?.mean }

    /// Whether workers often had to wait for a core, so that they overlapped less than on N free cores.
    var lackedCores: Bool { runs.contains(where: \.workersTookTurns) || RunWarnings.wasBusy(during: runs) }

    /// The results of the control runs, averaged over the seeds.
    var controls: RunRecord.Controls? {
        let all = runs.compactMap(\.controls).filter { $0.sharedSeconds > 0 }
        if all.isEmpty { return nil }
        var mean = RunRecord.Controls(
            aloneSeconds: .mean(of: all.map(\.aloneSeconds)), privateSeconds: .mean(of: all.map(\.privateSeconds)),
            measuringSeconds: .mean(of: all.map(\.measuringSeconds)),
            sharedSeconds: .mean(of: all.map(\.sharedSeconds)), runSeconds: .mean(of: all.map(\.runSeconds)))
        let remedies = all.compactMap(\.remedy)
        mean.remedy = remedies.first.map { first in
            let trials = remedies.filter { $0.algorithm == first.algorithm }
            return RunRecord.Controls.Remedy(
                algorithm: first.algorithm, updatesPerSecond: .mean(of: trials.map(\.updatesPerSecond)),
                loss: Estimate(any: trials.compactMap(\.loss))?.mean)
        }
        return mean
    }

    // MARK: The time

    /// Sentences on where the time went, why, and what helps. Empty without control runs.
    var onTime: [String] {
        guard let controls else { return [] }
        if wasBusy {
            return ["The machine was too busy to tell where the time of \(name) went."]
        }
        let shares = controls.shares
        let parts = [
            (shares.sharing, "sharing the model"), (shares.computing, "computing"),
            (shares.parallel, "memory, shared cores and start-up"), (shares.measuring, "measuring tau"),
            (shares.unexplained, "not explained by the controls"),
        ]
        let named = parts.filter { $0.0 >= Self.smallestShare }.sorted { $0.0 > $1.0 }
            .map { "\(Self.percent($0.0)) \($0.1)" }
        let time = "Time of \(name) at N = \(runs[0].settings.workers): \(named.joined(separator: ", "))."
        guard controls.isSharingCostly else {
            return [time, "Sharing is not the limit" + (runs[0].cacheLines.map { ": \($0.text)." } ?? ".")]
        }
        return [time, runs[0].cacheLines.map(Self.cause), remedy(controls)].compactMap(\.self)
    }

    /// The sentence that names the data for which the workers contend. It is used once the control runs have shown that
    /// sharing is costly.
    private static func cause(_ lines: RunRecord.CacheLines) -> String {
        if lines.sampledRows == nil { return "Cause: a dense model. \(lines.text.asTitle)." }
        if lines.hot.isEmpty {
            return "Cause: cache lines move between cores, although none is hot. \(lines.text.asTitle)."
        }
        let isInterceptAlone = lines.hot.count == 1 && lines.hot[0].features == nil
        // Blame the intercept only if the workers share little else. Many moderately used cache lines can together cost
        // more than the intercept.
        let cause = isInterceptAlone && lines.inCommon < 1.5 ? "the intercept" : "frequent features"
        return "Cause: \(cause). \(lines.text.asTitle)."
    }

    private func remedy(_ controls: RunRecord.Controls) -> String? {
        guard let remedy = controls.remedy else { return nil }
        let gain = remedy.updatesPerSecond * controls.runSeconds / Double(runs[0].settings.workers)
        let trial = "\(remedy.algorithm) made \(Quantity.count(remedy.updatesPerSecond)) updates/s in a trial"
        guard gain > 1.05 else { return "No remedy: \(trial)." }
        let speed = "Remedy: \(trial), \(Quantity.number(gain, digits: 2)) times as fast"
        let (first, own) = (Double.mean(of: runs.map { $0.points[0].loss }), Double.mean(of: runs.map(\.kept.loss)))
        guard let loss = remedy.loss, runs.allSatisfy({ $0.status == .completed }) else { return speed + "." }
        guard loss - own > StalenessSpeedUps.slack * abs(first - own) else { return speed + ", at no cost in loss." }
        let text = QualityFields.lossText(runs[0].points[0])
        return speed + ", but ended at loss \(text(loss)) instead of \(text(own))."
    }

    // MARK: The loss

    /// The share of progress that these runs lost compared with a single worker, where progress is the reduction of the
    /// loss. Infinite if a run diverged. Nil unless these runs and the single worker trained for the same number of
    /// epochs.
    var lostProgress: Double? {
        guard runs[0].settings.workers > 1, !singles.isEmpty, singles.allSatisfy({ $0.status == .completed }) else {
            return nil
        }
        if runs.contains(where: { $0.status == .diverged }) { return .infinity }
        guard runs.allSatisfy({ $0.status == .completed && $0.settings.epochs == singles[0].settings.epochs }) else {
            return nil
        }
        let progress = Double.mean(of: singles.map { $0.points[0].loss - $0.kept.loss })
        let gap = Double.mean(of: runs.map(\.kept.loss)) - Double.mean(of: singles.map(\.kept.loss))
        return progress > 0 ? gap / progress : nil
    }

    /// A clause on the loss; nil if it is as low as that of one worker.
    var onLoss: String? {
        guard let share = lostProgress, share > StalenessSpeedUps.slack else { return nil }
        if share.isInfinite { return "\(name) diverged" }
        let otherStep = runs[0].settings.stepSize != singles[0].settings.stepSize ? ", with another step size" : ""
        if share >= 1 { return "\(name) did not lower the loss\(otherStep)" }
        return "\(name) lowered the loss \(Self.percent(share)) less\(otherStep)"
    }

    private static func percent(_ share: Double) -> String { Quantity.fixed(100 * share, decimals: 0) + "%" }
}
