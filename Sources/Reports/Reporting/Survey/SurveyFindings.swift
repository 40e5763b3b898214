// Turns the record of a survey into a few sentences, each with the figure that shows it.

import Measurement
import Platform

/// One finding of a survey: a few sentences, and the figures that show it.
struct Finding {
    let question: String
    let text: String
    let figures: [Figure]

    init(_ question: String, text: String, figures: [Figure?]) {
        self.question = question
        self.text = text
        self.figures = figures.compactMap(\.self).filter { !$0.isEmpty }
    }
}

extension ReportFigures {
    /// The findings for which the record has measurements. They take their values from the rows of the tables.
    var findings: [Finding] {
        let configs = studiedConfigs.filter { !$0.isAlternative }
        let ofTraining =
            [meanStaleness(configs), onNetwork, bestWorkers(configs), spreadOfStaleness(configs)] + answers
        return (ofTraining + [fastestAllReduce, payingCodecs, coreLatency]).compactMap(\.self)
    }

    /// The report on a survey's study of the neural network; nil without such a study.
    var network: ReportFigures? { survey == nil ? nil : records[0].ofNetwork.flatMap { try? ReportFigures([$0]) } }

    /// The figures of that study, under names of their own.
    var networkFigures: [Figure] {
        (network.map { [$0.stalenessHistogram, $0.speedUpToTarget] } ?? []).filter { !$0.isEmpty }.map { figure in
            var figure = figure
            figure.name = "network-" + figure.name
            figure.title += ", for the neural network"
            return figure
        }
    }

    private var onNetwork: Finding? {
        guard let configs = network?.studiedConfigs else { return nil }
        let races = RaceVerdict.all(of: configs)
        let answer = races.flatMap { $0.answer + $0.onTolerances }
        let isQuick = configs.contains { $0.race?.omission == RaceResult.onlySpeeds }
        let onBudget =
            "A larger \(Setting("budget")) would also measure how much sooner the workers reach a good model."
        let omissions = isQuick ? [onBudget] : RaceVerdict.omissions(in: configs)
        let sentences = [Self.onMeanTau(configs)].compactMap(\.self) + answer + omissions
        let text = "For a small neural network on the same flights: " + sentences.joined(separator: " ")
        return Finding("And for a neural network?", text: text, figures: networkFigures)
    }

    /// The findings on the time to the target, on the excess loss, and on where the workers' time goes.
    private var answers: [Finding?] { StalenessFindings(groups.flatMap(\.runs)).byQuestion }

    /// The configuration of an algorithm with the most workers.
    private static func largest(_ algorithm: String, among configs: [StudiedConfig]) -> StudiedConfig? {
        configs.filter { $0.algorithm == algorithm && $0.workers > 1 && $0.meanTau != nil }
            .max { $0.workers < $1.workers }
    }

    private static func onMeanTau(_ configs: [StudiedConfig]) -> String? {
        guard let hogwild = largest(SurveyFacts.hogwild, among: configs), let tau = hogwild.meanTauText else {
            return nil
        }
        let asgd = largest(SurveyFacts.asgd, among: configs).flatMap {
            $0.workers == hogwild.workers ? $0.meanTauText : nil
        }
        return
            "With \(hogwild.workers) workers, a gradient of hogwild on one shared model misses \(tau) finished updates on average (tau)."
            + " Writes that are still in flight do not count."
            + (asgd.map { " Under asgd, whose lock allows none, it misses \($0)." } ?? "")
    }

    private func meanStaleness(_ configs: [StudiedConfig]) -> Finding? {
        let studied = only { !$0.isDefaultTraining }
        return Self.onMeanTau(configs).map {
            Finding(
                "How stale is a gradient?", text: $0, figures: [studied.stalenessHistogram, studied.stalenessByWorkers])
        }
    }

    /// The recommended number of workers for the default training.
    private func bestWorkers(_ configs: [StudiedConfig]) -> Finding? {
        let parallel = configs.filter { $0.record.isDefaultTraining && !$0.record.workersTookTurns && $0.workers > 1 }
        guard let first = parallel.first else { return nil }
        let gains = parallel.filter { $0.runs.allSatisfy { $0.reachesLoss(of: $0.speedUp) } }
            .compactMap { config in config.speedUp.map { (config: config, gain: $0) } }
        // Recommend the fewest workers whose speed-up is within the noise of the best.
        let noiseFactor = 1.05
        let top = gains.map(\.gain.value).max() ?? 0
        let best = gains.filter { $0.gain.value >= top / noiseFactor }.min { $0.config.workers < $1.config.workers }
        let run = (best?.config ?? first).record
        let name =
            run.settings.algorithm + (run.network != nil && run.defaults == nil ? "" : ", the default of relaxed train")
        var sentence = "Use 1 worker for \(name), on these data: more do not reach its loss."
        if let (config, gain) = best {
            let speed = "train \(Quantity.short(MeasuredRatio(gain))) times as many rows per second"
            let isClearGain = gain.value > noiseFactor && (gain.interval?.lowerBound ?? gain.value) > 1
            sentence =
                isClearGain
                ? "Use \(config.workers) workers for \(name): they \(speed) as one, and reach its loss."
                : "Use 1 worker for \(name), on these data: at best, \(config.workers) workers \(speed)."
        }
        return Finding("How many workers?", text: sentence + (fastestRun(configs) ?? ""), figures: [speedUp])
    }

    private func fastestRun(_ configs: [StudiedConfig]) -> String? {
        let speeds = configs.filter { $0.runs.allSatisfy { $0.reachesLoss(of: $0.speedUpOverFastest) } }
            .compactMap { config in config.rowsPerSecond.map { (config, $0) } }
        guard let (fastest, speed) = speeds.max(by: { $0.1 < $1.1 }) else { return nil }
        return " Of all runs that reach the loss of one worker, \(fastest.name) with "
            + "\(Quantity.plural(fastest.workers, "worker")) trains the most rows per second: \(Quantity.count(speed))."
    }

    private func spreadOfStaleness(_ configs: [StudiedConfig]) -> Finding? {
        guard let hogwild = Self.largest(SurveyFacts.hogwild, among: configs) else { return nil }
        let taus = [0.5, 0.99, 1].map { Quantity.whole(hogwild.tau(atShare: $0) ?? 0) }
        // The table's text is "?" if the share of lost writes is unknown.
        let lost = StalenessTable.lostWrites(of: hogwild.runs.map(\.staleness))
            .flatMap { $0 == "?" ? nil : " Other workers overwrite \($0) of its writes." }
        let shown = only { !$0.isDefaultTraining && $0.settings.workers == hogwild.workers }
        return Finding(
            "How wide is the spread of tau?",
            text:
                "The tau of hogwild has a median of \(taus[0]), a 99th percentile of \(taus[1]) and a maximum of \(taus[2])."
                + (lost ?? ""), figures: [shown.stalenessTail])
    }

    var benchRows: [StoredRecord.BenchRow] { records.flatMap { $0.content.rows ?? [] } }

    private var fastestAllReduce: Finding? {
        let rows = benchRows.filter { $0.algorithm != nil && $0.seconds != nil }
        guard let small = rows.map(\.bytes).min(), let large = rows.map(\.bytes).max() else { return nil }
        let parts = [small, large].distinct.compactMap { bytes -> String? in
            let ranked = rows.filter { $0.bytes == bytes }.sorted { ($0.time ?? 0) < ($1.time ?? 0) }
            guard let best = ranked.first else { return nil }
            let notSlower = ranked.dropFirst().filter { $0.standing != nil && $0.standing != "slower" }
            let alternatives = notSlower.map(\.contestant).listed("and")
            let doubt = best.standing == "equal" ? "; a tie with " : "; undecided against "
            return "\(best.contestant) for \(best.size(bytes)) (\(Quantity.seconds(best.time ?? 0))"
                + (alternatives.isEmpty ? ")" : doubt + alternatives + ")")
        }
        var figure = benches.first { $0.name == "bench-time" }
        figure?.title = "Time of an AllReduce against size"
        return Finding(
            "Which AllReduce?",
            text: "The fastest AllReduce of \(rows[0].workers ?? 0) workers is \(parts.listed("and")).",
            figures: [figure])
    }

    private var payingCodecs: Finding? {
        let rows = codecBreakEvens
        if rows.isEmpty { return nil }
        let parts = rows.map { "\(Quantity.number($0.gigabitsPerSecond, digits: 3)) for \($0.codec)" }
        return Finding(
            "When does a codec pay?",
            text: "A codec saves time on links slower than this, in Gbit/s: \(parts.joined(separator: ", ")).",
            figures: [breakEven])
    }

    private var coreLatency: Finding? {
        guard let latency = records.lazy.compactMap(\.content.latency).first, !latency.byDistance.isEmpty else {
            return nil
        }
        let parts = latency.byDistance.map { "\(Quantity.seconds($0.p50Seconds)) \($0.distance.text)" }
        // With only two CPUs the matrix has a single value, so it gets no figure.
        return Finding(
            "How far apart are the cores?", text: "A cache line passes from core to core in \(parts.listed("and")).",
            figures: latency.cpus.count > 2 ? [latencies.first] : [])
    }
}

extension StalenessFindings {
    /// The answers of a study, without figures.
    var byQuestion: [Finding] {
        [
            ("Do more workers arrive sooner?", onRaces),
            ("What does staleness cost?", answer.filter { !onRaces.contains($0) }),
            ("Where does the time go?", explanations),
        ]
        .filter { !$0.1.isEmpty }.map { Finding($0, text: $1.joined(separator: " "), figures: []) }
    }
}

extension RunRecord {
    /// Whether this is the survey's run of the default training, `relaxed train` without `--algorithm`.
    fileprivate var isDefaultTraining: Bool { !SurveyFacts.algorithms.contains(settings.algorithm) }

    /// Whether the run has reached the target loss of `speedUp`.
    fileprivate func reachesLoss(of speedUp: SpeedUp?) -> Bool {
        status != .diverged && speedUp?.loss != nil && speedUp?.ownLoss == nil
    }
}

extension StoredRecord.BenchRow {
    /// Formats `bytes` with a unit. It accepts any number, because the value comes from a file.
    func size(_ bytes: Double) -> String { Int(exactly: bytes).map { Quantity.bytes($0) } ?? Quantity.number(bytes) }
}
