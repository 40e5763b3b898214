// Turns the record of a survey into a few sentences, each with the figure that shows it. Any thread may use this code.

import Measurement
import Platform

/// One finding of a survey: a sentence, and the figure that shows it.
struct Finding {
    let text: String
    let figure: Figure?
}

extension ReportFigures {
    /// The findings for which the record has measurements.
    var findings: [Finding] {
        [meanStaleness, bestWorkers, spreadOfStaleness, causes, fastestAllReduce, payingCodecs, coreLatency].compactMap(
            \.self)
    }

    private var causes: Finding? {
        let sentences = StalenessFindings(groups.flatMap(\.runs)).sentences
        return sentences.isEmpty ? nil : Finding(text: sentences.joined(separator: " "), figure: nil)
    }

    /// The runs of an algorithm with the most workers.
    private func largest(_ algorithm: String) -> RunGroup? {
        groups.compactMap { $0.filter { $0.settings.algorithm == algorithm && $0.staleness.countsTau } }
            .filter { $0.workers > 1 }.max { $0.workers < $1.workers }
    }

    private var meanStaleness: Finding? {
        guard let hogwild = largest(SurveyFacts.hogwild), let tau = hogwild.summary.meanStaleness else { return nil }
        func text(_ tau: Estimate) -> String { Quantity.number(tau.mean, digits: 3) }
        var sentence =
            "With \(hogwild.workers) workers, a gradient of hogwild on one shared model misses \(text(tau)) updates on average (tau)."
        if let asgd = largest(SurveyFacts.asgd), asgd.workers == hogwild.workers, let tau = asgd.summary.meanStaleness {
            sentence += " Under asgd, which has a lock, it misses \(text(tau))."
        }
        return Finding(text: sentence, figure: only { !$0.isOfTrain }.stalenessByWorkers)
    }

    private var bestWorkers: Finding? {
        let own = groups.filter { $0.runs[0].isOfTrain && $0.workers > 1 }
            .filter { !$0.runs[0].workersTookTurns }
        func speedUps(_ group: RunGroup) -> [RunRecord.SpeedUp] {
            group.runs.compactMap(\.speedUp).filter { $0.inTimeToLoss != nil }
        }
        let gains = own.map { group in
            // Do not recommend a run that diverged or that did not reach the loss of one worker.
            let isAdvice = speedUps(group).missMark.isEmpty && group.summary.divergedRuns == 0
            return (
                group: group, gain: isAdvice ? Estimate(any: speedUps(group).compactMap(\.inTimeToLoss))?.mean ?? 0 : 0
            )
        }
        // Recommend the fewest workers whose speed-up is within 5% of the best, because smaller gains may be noise.
        guard let top = gains.map(\.gain).max(),
            let (best, gain) = gains.filter({ $0.gain >= top / 1.05 }).min(by: { $0.group.workers < $1.group.workers })
        else { return nil }
        let name =
            best.runs[0].settings.algorithm
            + (best.runs[0].network != nil && best.runs[0].defaults == nil ? "" : ", the default of relaxed train")
        let times = (speedUps(best).boundMark == ">" ? "at least " : "") + Quantity.number(gain, digits: 2)
        let isUnknown = own.flatMap(\.runs).contains {
            $0.status != .diverged && $0.speedUp?.ownLoss == nil
                && ($0.speedUp?.inTimeToLoss == nil || $0.speedUp?.bound != nil)
        }
        let sentence =
            if gain > 1.05 {
                "Use \(best.workers) workers for \(name): they reach the loss of one worker \(times) times as fast"
                    + Quantity.some(speedUps(best).count, of: best.runs.count) + "."
            } else if isUnknown {
                "The runs were too short to time \(name). Use a larger \(Setting("budget"))."
            } else {
                "Use 1 worker for \(name), on these data: "
                    + (gain > 0
                        ? "at best, \(best.workers) workers take \(Quantity.number(1 / gain, digits: 2)) times as long to reach its loss."
                        : "more do not reach its loss.")
            }
        return Finding(text: sentence + (fastestRun ?? ""), figure: speedUp)
    }

    private var fastestRun: String? {
        guard let (run, gain) = StalenessSpeedUps.fastest(among: groups.flatMap(\.runs)) else { return nil }
        let lead = ", \(Quantity.number(gain, digits: 2)) times as fast as the fastest single worker"
        return " The fastest of all runs is \(run.variantName) with \(Quantity.plural(run.settings.workers, "worker"))"
            + (run.settings.workers > 1 ? lead : "") + "."
    }

    private var spreadOfStaleness: Finding? {
        guard let hogwild = largest(SurveyFacts.hogwild) else { return nil }
        let taus = StalenessTable.percentiles([0.5, 0.99, 1], of: hogwild.runs.map(\.staleness.all.histogram))
            .map { Quantity.grouped($0) }
        let lost = Quantity.mean(ofSome: hogwild.runs.map(\.staleness.lostUpdateRate), Quantity.percent)
            .map { " Other workers overwrite \($0) of its changes." }
        let shown = only { !$0.isOfTrain && $0.settings.workers == hogwild.workers }
        return Finding(
            text:
                "The tau of hogwild has a median of \(taus[0]), a 99th percentile of \(taus[1]) and a maximum of \(taus[2])."
                + (lost ?? ""), figure: shown.stalenessTail)
    }

    var benchRows: [StoredRecord.BenchRow] { records.flatMap { $0.content.rows ?? [] } }

    private var fastestAllReduce: Finding? {
        let rows = benchRows.filter { $0.algorithm != nil && $0.seconds != nil }
        guard let small = rows.map(\.bytes).min(), let large = rows.map(\.bytes).max() else { return nil }
        let parts = [small, large].distinct.compactMap { bytes -> String? in
            let times = rows.filter { $0.bytes == bytes }.map { ($0.seconds?.p50Seconds ?? 0, $0.algorithm ?? "") }
            return times.min { $0 < $1 }.map { "\($1) for \(rows[0].size(bytes)) (\(Quantity.seconds($0)))" }
        }
        var figure = benches.first { $0.name == "bench-time" }
        figure?.title = "Time of an AllReduce against size"
        return Finding(
            text: "The fastest AllReduce of \(rows[0].workers ?? 0) workers is \(parts.listed("and")).",
            figure: figure)
    }

    private var payingCodecs: Finding? {
        let rows = breakEvenRows
        if rows.isEmpty { return nil }
        let parts = rows.map { "\(Quantity.number($0.gigabits, digits: 3)) for \($0.codec)" }
        return Finding(
            text: "A codec saves time on links slower than this, in Gbit/s: \(parts.joined(separator: ", ")).",
            figure: breakEven)
    }

    private var coreLatency: Finding? {
        guard let latency = records.lazy.compactMap(\.content.latency).first, !latency.byDistance.isEmpty else {
            return nil
        }
        let parts = latency.byDistance.map { "\(Quantity.seconds($0.p50Seconds)) \($0.distance.text)" }
        // With only two CPUs the matrix has a single value, so it gets no figure.
        return Finding(
            text: "A cache line passes from core to core in \(parts.listed("and")).",
            figure: latency.cpus.count > 2 ? latencies.first : nil)
    }
}

extension RunRecord {
    /// Whether this is the survey's run of the default training, `relaxed train` without `--algorithm`.
    fileprivate var isOfTrain: Bool { !SurveyFacts.algorithms.contains(settings.algorithm) }
}

extension StoredRecord.BenchRow {
    /// Formats `bytes` with a unit. It accepts any number, because the value comes from a file.
    func size(_ bytes: Double) -> String { Int(exactly: bytes).map { Quantity.bytes($0) } ?? Quantity.number(bytes) }
}
