// Makes the warnings that say why the results of some runs cannot support a conclusion.

package import Measurement
import Platform

/// The warnings that the terminal, the record's summary and the page all show.
enum RunWarnings {
    /// The warning that other programs disturbed runs that differ only in their seeds; nil if they did not.
    static func busyMachine(during runs: [RunRecord]) -> String? {
        let load = MachineLoad(during: runs)
        guard let finding = load.finding else { return nil }
        // `mean` is the load that probes measured on the cores. `worst` is the share of tau from interruptions.
        let isSeenByProbes = MachineLoad(mean: load.mean, worst: 0).isBusy
        return (isSeenByProbes ? finding : "over a quarter of tau comes from interruptions") + ": the machine was busy"
    }

    /// The warnings on runs that differ only in their seeds.
    static func on(seeds runs: [RunRecord]) -> [String] {
        let diverged = runs.count { $0.status == .diverged }
        let takesTurns = runs.contains(where: \.workersTookTurns)
        let sharesCPUs = runs.contains { ($0.exchange?.workersPerCPU ?? 0) > 1 }
        let divergence = runs.count == 1 ? "it diverged" : "\(diverged) of \(runs.count) seeds diverged"
        let all: [String?] = [
            diverged == 0 ? nil : divergence,
            poorEnd(runs),
            takesTurns ? "more workers than cores took turns: this is not the tau or loss of N cores" : nil,
            !takesTurns && sharesCPUs ? "more workers than cores took turns: this is not the time of N cores" : nil,
            runs.contains { $0.speedUp?.hasSlowedBaseline == true }
                ? "\(Setting.straggler) slowed the single worker, too: the speed-up is over one straggler" : nil,
            busyMachine(during: runs),
            runs.contains { $0.status != .diverged && $0.isSampled($0.kept) }
                ? "the loss is that of a sample of the rows" : nil,
        ]
        return all.compactMap(\.self) + doubts(on: runs)
    }

    /// Whether any single run saw a busy machine.
    static func wasBusy(duringAnyOf runs: [RunRecord]) -> Bool { runs.contains { MachineLoad(during: [$0]).isBusy } }

    /// The reasons why these runs may not represent their method, such as too few iterations.
    static func doubts(on runs: [RunRecord]) -> [String] {
        let finished = runs.filter { $0.status != .diverged && $0.status != .interrupted }
        let fewUpdates = finished.map(\.updates).max().flatMap { $0 < 10 ? Int($0) : nil }
        // Count runs without messages, except on the native clock, where workers can also communicate through shared
        // memory.
        let silentRuns = finished.count {
            $0.settings.workers > 1 && $0.exchange?.clock != "native" && $0.exchange?.messagesPerIteration == 0
        }
        return [
            finished.first?.exchange?.unreadOptions,
            fewUpdates.map { "it made only \(Quantity.plural($0, "iteration"))" },
            silentRuns == 0 ? nil : "its workers never communicated" + Quantity.some(silentRuns, of: runs.count),
        ].compactMap(\.self) + onSteps(of: runs)
    }

    /// The warnings about the step sizes that a search has chosen.
    static func onSteps(of runs: [RunRecord]) -> [String] {
        runs.flatMap { run -> [String?] in
            // A study's own search stops at the best step size of one worker on purpose.
            let isOfStudy = run.speedUp != nil && run.settings.options?["tune"] == nil
            return [isOfStudy ? nil : run.tuning?.warning, overfitting(run)]
        }.compactMap(\.self).distinct
    }

    /// Warns if the tuned step size overfits. The test compares it with the best of the smaller step sizes, and warns
    /// if it improves the test loss by over 10% less.
    private static func overfitting(_ run: RunRecord) -> String? {
        guard let tuning = run.tuning else { return nil }
        guard let chosen = tuning.best, chosen.secondsToTarget == nil, let chosenLoss = chosen.testLoss,
            let bestLoss = tuning.trials.filter({ $0.stepSize < tuning.stepSize }).compactMap(\.testLoss).min()
        else { return nil }
        // Only built-in models record the loss of a constant prediction.
        let untrainedLoss = run.constantLoss ?? run.points[0].loss
        guard chosenLoss - bestLoss > 0.1 * abs(untrainedLoss - bestLoss) else { return nil }
        return "the tuned step size overfits: a smaller one has a lower test loss"
    }

    /// One line for each distinct warning, with the labels that it applies to. At most three are named.
    static func lines(_ notes: [(label: String, texts: [String])]) -> [String] {
        notes.flatMap(\.texts).distinct.map { text in
            let labels = notes.filter { $0.texts.contains(text) }.map(\.label)
            let more = labels.count > 3 ? " and \(labels.count - 3) more" : ""
            guard text.hasPrefix("it made ") else {
                return labels.prefix(3).joined(separator: "; ") + more + ": " + text
            }
            // The warning on few iterations is a sentence whose subject "it" is replaced by the names.
            let separator = labels.contains { $0.contains(",") } ? "; " : ", "
            let names = labels.prefix(3).joined(separator: separator) + more
            let subject =
                if labels.count == 1 {
                    names
                } else if labels.count == notes.count {
                    "every run"
                } else {
                    "each of " + names
                }
            return subject + String(text.dropFirst("it".count))
        }
    }

    /// Warns if runs ended with a loss above their initial loss, or above the loss of a constant prediction. Nil if no
    /// run did.
    static func poorEnd(_ runs: [RunRecord]) -> String? {
        let worsened = runs.filter { run in
            let initial = run.points[0]
            // Allow a wider margin if only one of the two losses was estimated from a sample of the rows.
            let margin = run.isSampled(initial) == run.isSampled(run.kept) ? 1e-4 : 0.05
            return run.status != .diverged && run.kept.loss > initial.loss + margin * abs(initial.loss)
        }
        guard let example = worsened.first else { return worseThanConstant(runs) }
        let format = QualityFields.lossText(example.kept)
        let end = format(example.kept.loss)
        let start = format(example.points[0].loss)
        let losses = end == start ? "both round to \(end)" : "\(end) against \(start)"
        let rise =
            runs.count == 1
            ? "the run ended above its first loss (\(losses))"
            : "\(worsened.count) of \(runs.count) runs ended above their first loss"
        return [rise, worseThanConstant(runs)].compactMap(\.self).joined(separator: "; ")
    }

    /// Says how many of the runs have ended above the loss of a model that ignores the features; nil if none has.
    private static func worseThanConstant(_ runs: [RunRecord]) -> String? {
        let constantLosses = runs.compactMap { run -> Double? in
            guard let constant = run.constantLoss, run.status != .diverged,
                run.status != .interrupted, !run.isSampled(run.kept)
            else { return nil }
            // The margin allows for rounding, in case the model equals the constant prediction.
            return run.kept.loss > 1.0001 * constant + 1e-9 ? constant : nil
        }
        guard let first = constantLosses.first else { return nil }
        let areAllEqual = constantLosses.allSatisfy { abs($0 - first) <= 1e-9 * first }
        let loss = areAllEqual ? QualityFields.lossText(runs[0].kept)(first) : nil
        return (runs.count == 1 ? "the run" : "\(constantLosses.count) of \(runs.count) runs")
            + " ended worse than the best constant prediction" + (loss.map { " (\($0))" } ?? "")
    }

    /// The warnings about defaults that could decide a comparison of algorithms.
    static func unfairDefaults(of runs: [RunRecord]) -> [String] {
        [untunedSteps(of: runs), freeCoding(in: runs), UnlikeMessages(of: runs).text].compactMap(\.self)
    }

    /// Says that coding takes no time in all runs, because one codec declares none.
    private static func freeCoding(in runs: [RunRecord]) -> String? {
        guard let codec = runs.first(where: { $0.has(.lacksCodecTime) })?.exchange?.codec else { return nil }
        return "all coding is free here, because \(codec) declares no time; \(Setting.codecTime) gives all codecs one"
    }

    /// Warns if a comparison of algorithms uses default step sizes that no search has fitted to its question.
    /// Nil if all runs had a search, or were given their step sizes.
    private static func untunedSteps(of runs: [RunRecord]) -> String? {
        guard runs.contains(where: { $0.algorithmLabel != runs[0].algorithmLabel }) else { return nil }
        let defaults = runs.filter { run in
            // If no trial of a pilot has reached the target, the final loss has decided.
            let hasTarget = run.settings.targetLoss != nil || run.targetAccuracy != nil
            let hasSuitableTrial = run.pilot?.trials.contains { !hasTarget || $0.updatesToTarget != nil } ?? false
            return run.hasUntunedDefaultStep && !hasSuitableTrial
        }
        if defaults.isEmpty { return nil }
        return "default step sizes can change the ranking; \(Setting("tune")) step-size compares fairly"
    }
}

extension RunRecord {
    /// Whether the step size comes neither from the user, nor from tuning or a theorem. A pilot may have found it.
    var hasUntunedDefaultStep: Bool {
        settings.options.map { $0[Setting.stepSize.name] == nil } == true && !isTuned && theory == nil
    }

    /// The warnings on this run alone, for its record.
    package var warnings: [Note] { RunWarnings.on(seeds: [self]).map(Note.init(warning:)) }

    /// Whether a search has found the step size.
    var isTuned: Bool { figures.all.contains { $0.name == "tuning" } }

    /// Whether the loss of a point is that of a sample of the training rows.
    func isSampled(_ point: TrainingPoint) -> Bool { test == nil && point.sampledRows != nil }
}

extension StalenessSummary {
    /// The share of the mean tau that interruptions caused; nil if the causes were not told apart.
    var interruptedShare: Double? {
        guard countsTau, let parts, parts.total.meanUpdates > 0 else { return nil }
        return parts.interruption.meanUpdates / parts.total.meanUpdates
    }

    /// A remark to append to the fitted distribution if interruptions caused most of tau; otherwise empty.
    var remarkOnLaw: String { (interruptedShare ?? 0) > 0.5 ? "; most of tau is from interruptions" : "" }
}
