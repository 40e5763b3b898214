// Formats the records of training runs as tables and text.

public import Measurement
internal import Platform

/// The tables and texts on training runs that `relaxed train` and `relaxed staleness` print.
public enum TrainingTables {
    /// A table with one line per evaluation of the run.
    public static func evaluations(of record: RunRecord) -> String {
        guard let start = record.points.first else { return "nothing was evaluated\n" }
        var table = EvaluationTable(
            start, hasTest: record.test != nil, hasTrainLoss: record.points.contains { $0.trainLoss != nil },
            hasGradientNorm: record.points.contains { $0.gradientNormSquared != nil }, updates: Double(record.updates))
        return table.header + record.points.map { table.line($0) }.joined() + table.rest
    }

    /// Everything that `--details` prints on one run: its settings, end, speed and exchange, then its staleness with a
    /// histogram.
    public static func summary(of record: RunRecord) -> String {
        lines(of: record).joined(separator: "\n") + "\n\n" + staleness(of: record)
    }

    /// The short form of `summary`, with at most 80 characters per line: a few labelled lines on the result and the
    /// choices, and one line of a table on tau.
    package static func outline(of record: RunRecord) -> String {
        let text = RunOutline(record: record).text
        let staleness = record.staleness
        let wasMeasured = staleness.method == .exact || staleness.method == .sampled
        guard wasMeasured, staleness.countsTau else { return text }
        var table = StalenessTable(
            first: record, workers: [record.settings.workers], marksTurns: staleness.takesTurns == true)
        return text + "\n" + table.header + table.line([record]) + StalenessRemarks.text(on: [record]).wrapped()
    }

    /// The lines below a table of several runs. They say how a run ended if it did not complete, and describe the
    /// replicas and merge delay of each algorithm.
    package static func remarks(on records: [RunRecord]) -> String {
        var seenLabels: Set<String> = []
        let endings = SeedNotes.lines(on: records) { [$0.status == .completed ? nil : ending($0.status)] }
        // Take one run for each combination of algorithm and codec, because remarks can depend on the codec.
        let representatives = records.filter { seenLabels.insert($0.algorithmLabel).inserted }
        let byAlgorithm = Dictionary(grouping: representatives, by: \.settings.algorithm)
        let lines = representatives.map { record in
            let hasOneCodec = byAlgorithm[record.settings.algorithm]?.count == 1
            let name = hasOneCodec ? record.settings.algorithm : record.algorithmLabel
            let remarks = record.allFigures.filter(\.isRemark).compactMap { $0.text.map(Self.text) }
            return (remarks + [record.remarkOnCountOfGossip].compactMap(\.self)).map { "\(name): \($0)\n" }.joined()
                + (record.staleness.counts == .mergeDelay ? "\(name): \(mergeDelay(of: record))" : "")
        }
        return endings + lines.joined()
    }

    /// A table that compares runs. The runs that exchange messages are also in a second table, on communication. If all
    /// runs exchange messages and none is stale, there is only the second table.
    public static func comparison(of records: [RunRecord]) -> String {
        guard let first = records.first else { return "nothing was run\n" }
        let exchanged = records.filter { $0.exchange != nil }
        if exchanged.count == records.count && records.allSatisfy({ $0.staleness.method == .serial }) {
            return exchangeComparison(of: records)
        }
        let table = ComparisonTable(.shared, first: first).rendered(records)
        return exchanged.isEmpty ? table : table + "\n" + exchangeComparison(of: exchanged)
    }

    /// A table on the communication of runs, which all need `RunRecord.exchange`, and the notes below it.
    package static func exchangeComparison(of records: [RunRecord]) -> String {
        guard let first = records.first else { return "" }
        return ComparisonTable(.exchange, first: first).rendered(records) + notes(below: records)
    }

    /// A warning if runs ended with a loss above their initial loss, or above the loss of a constant prediction. Tables
    /// that are printed while the runs continue use this warning.
    package static func warning(on records: [RunRecord]) -> String {
        let texts = [RunWarnings.poorEnd(records)] + RunWarnings.onSteps(of: records)
        return texts.compactMap(\.self).distinct.map { "warning: \($0)".wrapped() + "\n" }.joined()
    }

    /// The lines on the step sizes of a comparison whose table does not show them.
    package static func stepSizes(of records: [RunRecord]) -> String {
        stepSizes(of: records.map { ($0.settings.algorithm, $0.settings.stepSize) })
            + denseShares(of: records.map { ($0.settings.algorithm, $0) })
    }

    /// A line that lists each step size with the algorithms that use it; empty if all use the same one.
    static func stepSizes(of runs: [(name: String, step: String)]) -> String {
        Set(runs.map(\.step)).count < 2 ? "" : line("step sizes", runs)
    }

    /// The same for the dense shares that a search has chosen; empty if it has chosen none.
    static func denseShares(of runs: [(name: String, record: RunRecord)]) -> String {
        let chosen = runs.compactMap { name, record in
            (record.tuning?.denseShare ?? record.pilot?.denseShare).map { (name, "\($0)") }
        }
        return chosen.isEmpty ? "" : line("\(Setting.denseShare)", chosen)
    }

    private static func line(_ title: String, _ runs: [(name: String, step: String)]) -> String {
        let parts = runs.grouped(by: \.step).map {
            "\($0[0].step) for " + $0.map(\.name).distinct.joined(separator: ", ")
        }
        return "\(title): \(parts.joined(separator: "; "))".printable + "\n"
    }

    // MARK: The lines on a run

    /// A line on the merge delay.
    private static func mergeDelay(of record: RunRecord) -> String {
        let all = record.staleness.all
        return
            "each worker's replica was \(Quantity.grouped(UInt64(all.mean.rounded()))) unmerged updates behind the others on "
            + "average, at most \(Quantity.grouped(all.max)) (merge delay); replicas have no tau, but "
            + "hogwild:layout=shared does\n"
    }

    /// The lines on the settings, the end, the speed and the exchange of a run.
    private static func lines(of record: RunRecord) -> [String] {
        let settings = record.settings
        let lines = [
            "\(settings.algorithm), \(settings.objective), step size \(settings.stepSize), order \(settings.order), "
                + "batch \(settings.batchSize), seed \(settings.seed)",
            record.modelIn.map { "started from the model \($0.printable)" }, end(of: record) + evaluation(of: record),
            keptModel(of: record),
            repeatability(of: record), record.theory.map(text),
            RunColumn.pricedBytes.value(record).map {
                "the clock has timed all messages as " + RunColumn.pricedBytes.format($0)
            },
        ]
        let algorithmNotes: [String?] = record.allFigures.map { $0.text.map(text) }
        return warnings(on: record) + (lines + algorithmNotes + [exchange(of: record)]).compactMap(\.self)
    }

    /// The warnings on the loss at the end, and on the steps.
    static func warnings(on record: RunRecord) -> [String] {
        let texts = [RunWarnings.poorEnd([record])].compactMap(\.self) + RunWarnings.onSteps(of: [record])
        return texts.map { Note(warning: $0).description }
    }

    /// How and when the run ended, how fast it was, and when it reached its target.
    static func end(of record: RunRecord) -> String {
        var end = "\(ending(record.status)) after \(Quantity.seconds(record.seconds)): "
        end += "\(Quantity.count(record.updatesPerSecond)) updates/s"
        if record.samples != record.updates { end += ", \(Quantity.count(record.samplesPerSecond)) rows/s" }
        if let seconds = record.secondsToTarget, let epochs = record.epochsToTarget {
            end +=
                "; target after \(record.targetMark)\(Quantity.seconds(seconds)), \(Quantity.number(epochs, digits: 3)) epochs"
        } else if record.hasTarget {
            end += "; target not reached"
        }
        return end
    }

    private static func evaluation(of record: RunRecord) -> String {
        let evaluation = [
            record.epochsPerEvaluation.flatMap { $0 > 1 ? "every \($0) epochs and at the end" : nil },
            record.sampledRows.map {
                "\(QualityFields.sampleMark) marks figures of \(Quantity.grouped($0)) of \(Quantity.grouped(record.train.rows)) rows"
            },
        ].compactMap(\.self)
        return "; evaluation took \(Quantity.seconds(record.evaluationSeconds))"
            + (evaluation.isEmpty ? "" : " (\(evaluation.joined(separator: "; ")))")
    }

    /// Says which model the run kept; nil if it kept the last one.
    private static func keptModel(of record: RunRecord) -> String? {
        if record.keptPoint == record.points.count - 1 { return nil }
        let kept = record.points[record.keptPoint]
        return "kept the model of epoch \(Quantity.number(kept.epoch, digits: 3)): loss \(text(kept.loss))"
            + (kept.trainLoss.map { ", training loss \(text($0))" } ?? "")
    }

    /// The theorem and the constants that gave the step size.
    private static func text(_ theory: RunRecord.Theory) -> String {
        let letters = theory.letters
        let alwaysShown = [("L", letters.lipschitz), ("sigma", letters.noise), ("f(x_1) - f*", letters.gap)]
        let shownIfPositive = [
            ("sigma'", letters.codecNoise), ("varsigma", letters.spread), ("rho", letters.rho), ("tau", letters.delay),
        ]
        let parts = alwaysShown + shownIfPositive.filter { $0.1 > 0 }
        return "step size of theorem \(theory.theorem) for T = \(Quantity.plain(theory.iterations)): "
            + parts.map { "\($0) \(Quantity.number($1, digits: 3))" }.joined(separator: ", ")
            + "; the formula printed in the book gives \(Quantity.number(theory.stepSizeAsPrinted))"
    }

    /// Formats the description of an algorithm-specific metric.
    package static func text(_ text: FigureText) -> String {
        text.parts.map { part in
            switch part {
            case .text(let text): text
            case .number(let value, let digits): Quantity.number(value, digits: digits)
            case .count(let count): Quantity.grouped(count)
            case .rate(let rate): Quantity.count(rate)
            case .share(let share): percent(share)
            case .seconds(let seconds): Quantity.seconds(seconds)
            }
        }.joined()
    }

    /// Says whether the same seed gives the same results; nil if they depend on the timing of threads.
    private static func repeatability(of record: RunRecord) -> String? {
        switch record.variesBy {
        case .threads: nil
        case .measuredTime:
            "computing times were measured on this machine, so the same seed may give other results; "
                + "with \(Setting.compute), results are repeatable"
        case .signal: "the same seed gives the same results; a signal ended the run"
        case .clock: "the same seed gives the same results; a time limit ended the run"
        case nil: record.deterministic ? "the same seed gives the same results" : "the same seed may give other results"
        }
    }

    static func ending(_ status: RunStatus) -> String {
        switch status {
        case .targetReached: "target reached"
        case .stoppedEarly: "stopped early"
        case .timeLimit: "time limit"
        case .completed, .interrupted, .diverged, .unchanged: status.rawValue
        }
    }

    /// The value with five decimals. From 1e6 on it has four significant digits, because the loss of a diverging run
    /// would be too wide.
    static func text(_ value: Double?) -> String {
        value.map { abs($0) < 1e6 ? Quantity.fixed($0, decimals: 5) : Quantity.number($0) } ?? "-"
    }

    /// The share in percent, with one decimal. `Quantity.percent` would show `<0.1%` for small shares, but these
    /// measured shares can be zero within their noise.
    static func percent(_ share: Double) -> String { Quantity.fixed(100 * share, decimals: 1) + "%" }
}
