// Turns the record of a survey into a few sentences, each with the figure that shows it.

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
        let findings = StalenessFindings(groups.flatMap(\.runs))
        let sentences = findings.answer + findings.explanations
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
        let own = groups.filter { $0.runs[0].isOfTrain && !$0.runs[0].workersTookTurns }
        let singles = own.filter { $0.workers == 1 }.flatMap(\.runs)
        let parallel = own.filter { $0.workers > 1 }.map { group in
            StudiedSeries(group.runs.map { $0.completingSpeedUp(over: singles) })
        }
        guard let first = parallel.first else { return nil }
        let gains = parallel.filter { $0.runs.allSatisfy { $0.reachesLoss(of: $0.speedUp) } }
            .compactMap { series in series.speedUp.map { (series: series, gain: $0) } }
        // Recommend the fewest workers whose speed-up is within 5% of the best, because smaller gains may be noise.
        let top = gains.map(\.gain.value).max() ?? 0
        let best = gains.filter { $0.gain.value >= top / 1.05 }.min { $0.series.workers < $1.series.workers }
        let run = (best?.series ?? first).runs[0]
        let name =
            run.settings.algorithm + (run.network != nil && run.defaults == nil ? "" : ", the default of relaxed train")
        var sentence = "Use 1 worker for \(name), on these data: more do not reach its loss."
        if let (series, gain) = best {
            let speed = "train \(Quantity.estimate(gain.value, gain.standardError)) times as many rows per second"
            sentence =
                gain.value > 1.05 && gain.interval?.lowerBound ?? gain.value > 1
                ? "Use \(series.workers) workers for \(name): they \(speed) as one, and reach its loss."
                : "Use 1 worker for \(name), on these data: at best, \(series.workers) workers \(speed)."
        }
        return Finding(text: sentence + (fastestRun ?? ""), figure: speedUp)
    }

    private var fastestRun: String? {
        let speeds = groups.filter { $0.runs.allSatisfy { $0.reachesLoss(of: $0.speedUpOverFastest) } }
            .compactMap { group in SampleMean(group.runs.map { $0.samplesPerSecond / 1e6 }).map { (group, $0) } }
        guard let (group, speed) = speeds.max(by: { $0.1.value < $1.1.value }) else { return nil }
        return " Of all runs that reach the loss of one worker, \(group.runs[0].variantName) with "
            + "\(Quantity.plural(group.workers, "worker")) trains the most rows per second: "
            + "\(Quantity.estimate(speed.value, speed.standardError)) million."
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
            let ranked = rows.filter { $0.bytes == bytes }.sorted { $0.time ?? 0 < $1.time ?? 0 }
            guard let best = ranked.first else { return nil }
            let rivals = ranked.dropFirst().filter { $0.standing ?? "slower" != "slower" }.map(\.contestant).listed(
                "and")
            let doubt = best.standing == "equal" ? "; a tie with " : "; undecided against "
            return "\(best.contestant) for \(best.size(bytes)) (\(Quantity.seconds(best.time ?? 0))"
                + (rivals.isEmpty ? ")" : doubt + rivals + ")")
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

    /// Whether the run has reached the target loss of `speedUp`.
    fileprivate func reachesLoss(of speedUp: SpeedUp?) -> Bool {
        status != .diverged && speedUp?.loss != nil && speedUp?.ownLoss == nil
    }
}

extension StoredRecord.BenchRow {
    /// Formats `bytes` with a unit. It accepts any number, because the value comes from a file.
    func size(_ bytes: Double) -> String { Int(exactly: bytes).map { Quantity.bytes($0) } ?? Quantity.number(bytes) }
}
