// Shows what N workers gain and lose, with a line for each algorithm and N. The terminal, the page and the exported
// tables have the same columns.

import Measurement
import Platform

/// The table of a staleness study.
struct StudyTable {
    private struct Column {
        let header: String
        /// What the legend says about the column.
        var meaning: String?
        /// Whether a terminal may leave the column out for lack of room.
        var isOptional = false
        /// Nil if the series has no such value. A column without any value is left out.
        let cell: (StudiedSeries) -> String?
    }

    /// Which columns a table has.
    enum Content { case answer, trials, price, all }

    /// Never empty.
    let series: [StudiedSeries]
    var content = Content.answer

    private var columns: [Column] {
        let first = series[0].runs[0]
        let workers = Column(header: "N") {
            "\($0.workers)" + ($0.runs.contains(where: \.workersTookTurns) ? StalenessRemarks.turnsMark : "")
        }
        let loss = Column(header: RunColumn.loss(of: first).header(for: first), cell: Self.lossCell)
        let all =
            switch content {
            case .answer: [workers] + ofDelays + ofTime + [loss, toTarget]
            case .trials: [workers] + ofTrials
            case .price: [workers, loss] + ofPrice
            case .all: [workers] + ofDelays + ofTime + [loss] + ofPrice + [toTarget]
            }
        return all.filter { column in series.contains { column.cell($0) != nil } }
    }

    private var ofDelays: [Column] {
        [
            Column(header: "mean tau", meaning: "missed updates") { one in
                one.meanTau.map { Quantity.short($0.value, error: $0.standardError ?? 0) }
            },
            Column(header: "p99", isOptional: true) { $0.p99Tau.map { Quantity.grouped($0) } },
            Column(header: "lost", meaning: "overwritten writes", isOptional: true) {
                $0.isRival ? nil : StalenessTable.lostWrites(of: $0.runs.map(\.staleness))
            },
        ]
    }

    private var ofTime: [Column] {
        func cell(_ one: StudiedSeries, _ ratio: MeasuredRatio?, bound: String) -> String? {
            ratio.map {
                one.arrival?.own.isLowerBound == true
                    ? bound + Quantity.shortest($0.value, digits: 2) : Quantity.short($0)
            }
        }
        let arrivals = series.compactMap(\.arrival)
        let targets = arrivals.map(\.target).distinct
        let baselines = arrivals.map(\.baseline).distinct
        // In a terminal, the answer gives the loss.
        let loss = content == .all ? targets.first.map { " (\($0.text(for: series[0].runs[0])))" } : nil
        let target = targets.count == 1 ? "the target\(loss ?? "")" : "each target"
        let single = baselines.count == 1 ? "one worker of \(baselines[0].printable)" : "the best single worker"
        let hasGivenStep = series.contains { $0.arrival != nil && $0.race?.isTuned == false }
        let method = hasGivenStep ? ", in runs whose step size falls linearly to 0" : ""
        return [
            Column(header: "speed-up", meaning: "rows per second over \(baseline)") { one in
                one.speedUp.map { Quantity.short($0.value, error: $0.standardError ?? 0) }
            },
            Column(header: "rows needed", meaning: "to reach \(target), relative to \(single)\(method)") {
                cell($0, $0.arrival?.rowsNeeded, bound: "> ")
            },
            Column(header: "sooner", meaning: "that worker's time over this line's") {
                cell($0, $0.arrival?.sooner, bound: "< ")
            },
        ]
    }

    private var ofTrials: [Column] {
        func column(_ header: String, _ meaning: String?, _ cell: @escaping (RowsToTarget) -> String?) -> Column {
            Column(header: header, meaning: meaning) { ($0.arrival?.own).flatMap(cell) }
        }
        return [
            column("rows", "of a run on shuffled rows that ends at the target") {
                ($0.isLowerBound ? "> " : "") + Quantity.grouped(Int(min(1e18, $0.meanRows.rounded())))
            },
            column("step size", "at that run's start; it falls to 0") { Quantity.shortest($0.stepSize, digits: 4) },
            column("seeds", nil) { $0.seeds.map { "\($0)" } },
            column("replayed", "whether one thread made the trials, with the line's delays") {
                $0.isReplayed ? "yes" : "no"
            },
            Column(header: "tolerated tau") { one in
                one.race?.toleratedDelay.map { ($0.isLowerBound ? "> " : "") + Quantity.shortest($0.tau, digits: 2) }
            },
        ]
    }

    private var ofPrice: [Column] {
        let first = series[0].runs[0]
        // A table of ratings shows the root of the mean squared error.
        let loss = first.points[0].rmse == nil ? "loss" : "squared error"
        let sameSteps = first.varied?[Setting.stepSize.name] == nil ? "" : ", at the same step size"
        let meaning = "extra \(loss) over one worker on equally many rows, of the same algorithm\(sameSteps)"
        return [
            Column(header: "price", meaning: meaning) { one in
                one.workers > 1 && one.divergedRuns > 0 ? "diverges" : one.price.map { LossPercent.cell($0.ratio) }
            },
            Column(header: "staleness cost", meaning: "the part of the price that stale gradients cause") { one in
                if PriceVerdict(one)?.divergesFromStaleness == true { return "diverges" }
                return one.cost.map { LossPercent.cell($0.ratio) }
            },
        ]
    }

    private var toTarget: Column {
        Column(header: "to target", meaning: "the updates that a run needed") { one in
            one.runs[0].hasTarget && !one.isRival ? one.updatesToTarget.map { Quantity.count($0) } ?? "missed" : nil
        }
    }

    private static func lossCell(_ series: StudiedSeries) -> String? {
        let first = series.runs[0]
        if series.isRival { return nil }
        if first.lacksTuning && first.status != .interrupted { return "untuned" }
        if series.divergedRuns == series.repeats { return "diverged" }
        if series.divergedRuns > 0 { return "\(series.divergedRuns)/\(series.repeats) diverged" }
        guard let loss = series.loss, !series.repeatedLosses.isEmpty else {
            return RunSummary(ofAll: series.runs).text(of: .loss(of: first), \.mean)
        }
        return QualityFields.lossText(first.points[0])(loss)
    }

    // MARK: For a terminal

    /// The table with a heading above the lines of each algorithm, and its legend.
    var text: String {
        var columns = columns
        while width(of: lines(of: columns)) > Terminal.shortWidth, let spare = columns.firstIndex(where: \.isOptional) {
            columns.remove(at: spare)
        }
        var lines = lines(of: columns)[...]
        var text = lines.removeFirst() + lines.removeFirst()
        for own in series.grouped(by: \.name) {
            text += Self.heading(of: own).wrapped() + "\n" + lines.prefix(own.count).joined()
            lines.removeFirst(own.count)
        }
        return text + legend(of: columns).wrapped() + "\n"
    }

    private func lines(of columns: [Column]) -> [String] {
        var table = TextTable(columns.map { .number($0.header) })
        for one in series { table.append(columns.map { $0.cell(one) ?? "-" }) }
        return table.rendered(width: nil).split(separator: "\n").map { $0 + "\n" }
    }

    private func width(of lines: [String]) -> Int { lines.map { $0.count - 1 }.max() ?? 0 }

    /// The name of an algorithm, the settings that the command has chosen for it, and the speed of one worker.
    private static func heading(of series: [StudiedSeries]) -> String {
        let first = series[0].runs[0]
        var heading = first.variantName
        let alone = series[0].rowsPerSecondAlone.map { "; one worker: \(Quantity.count($0.value)) rows/s" } ?? ""
        if series[0].isRival {
            // Its single worker has no line, so only this heading can show why it is the baseline.
            let isBaseline = series[0].arrival?.baseline == series[0].name
            return "rival: \(heading), batch size \(first.settings.batchSize)" + (isBaseline ? alone : "")
        }
        if first.defaults?.hasAutomaticAlgorithm == true {
            heading += " as in relaxed train"
        } else if first.varied?[Setting.batchSize.name] == nil {
            heading += ", batch size \(first.settings.batchSize)"
        }
        let lengths = series.map {
            $0.runs[0].defaults?.shortening?.text ?? Quantity.plural($0.runs[0].settings.epochs, "epoch")
        }
        let isGiven = RunIdentity.settingsOfLength.contains { first.settings.options?[$0.name] != nil }
        if !isGiven { heading += ", " + lengths[0] }
        for index in series.indices.dropFirst()
        where series[index].runs[0].defaults?.shortening != series[index - 1].runs[0].defaults?.shortening {
            heading += ", \(lengths[index]) from N = \(series[index].workers)"
        }
        return heading + alone
            + (series.lazy.compactMap(\.runs[0].delayUnit).first.map { "; its tau counts \($0)" } ?? "")
    }

    // MARK: For a page or a paper

    /// The table with a column of `names`, which has one name for each series but the rivals.
    func paperTable(names: [String]) -> PaperTable {
        let columns = columns
        let rows = zip(names + series.filter(\.isRival).map { "rival: \($0.name)" }, series).map { name, one in
            let cut = one.isRival ? nil : one.runs[0].defaults?.shortening?.text
            return [name + (cut.map { ", \($0)" } ?? "")] + columns.map { $0.cell(one) ?? "-" }
        }
        let simulated = series.contains { $0.runs[0].isSimulated } ? " Times and tau are simulated." : ""
        let doubt = series.contains(where: \.lackedCores) ? " In some runs, workers lacked cores." : ""
        return PaperTable(
            head: ["algorithm"] + columns.map(\.header), rows: rows,
            caption: legend(of: columns).asTitle + "." + simulated + doubt, keyColumns: 2)
    }

    // MARK: The legend

    private func legend(of columns: [Column]) -> String {
        let meanings = columns.compactMap { column in column.meaning.map { "\(column.header): \($0)" } }
        if content == .trials { return meanings.joined(separator: "; ") }
        let ofPrice = [content == .answer ? nil : lengthOfRepeats, lengthOfBaseline]
        return (meanings + ([errors] + ofPrice).compactMap(\.self)).joined(separator: "; ")
    }

    private var baseline: String {
        guard series.contains(where: { $0.runs[0].identity?[.straggler] != nil }) else { return "one worker" }
        let singles = series.filter { $0.workers == 1 }.flatMap(\.runs)
        let hasTimedAlone = series.contains { $0.pairs.first?.oneWorker?.rowsPerSecond != nil || $0.timings != nil }
        let isUndisturbed = hasTimedAlone || singles.allSatisfy { $0.undisturbedRowsPerSecond != nil }
        return isUndisturbed ? "one undisturbed worker" : "one worker, which \(Setting.straggler) slows, too"
    }

    private var errors: String? {
        if content != .price && series.contains(where: { $0.arrival != nil }) { return "± standard error" }
        let counts = series.map(\.repeats).filter { $0 > 1 }
        guard let least = counts.min(), let most = counts.max() else { return nil }
        return "± standard error of \(least == most ? "" : "\(least) to ")\(most) repeats"
    }

    private var lengthOfBaseline: String? {
        series.contains(where: \.outlastsSingles)
            ? "the price compares with a longer run than the line for N = 1 shows" : nil
    }

    /// If a stop rule has ended runs, the price does not belong to the losses in the table.
    private var lengthOfRepeats: String? {
        let epochs = series.filter(\.hasStopped).flatMap(\.pairs).filter { !$0.stale.hasDiverged }.compactMap(
            \.stale.epochs)
        guard let least = epochs.min(), let most = epochs.max() else { return nil }
        let range = [least, most].map { Quantity.shortest($0, digits: 2) }.distinct.joined(separator: " to ")
        return "the price is measured without the stop rule, after \(range) epoch\(range == "1" ? "" : "s")"
    }
}

extension RunRecord {
    /// Whether the run's times come from the virtual clock.
    var isSimulated: Bool { exchange?.clock == "virtual" }
}

extension ChosenDefaults.Shortening {
    /// A phrase such as `cut to 1/16 of an epoch`.
    fileprivate var text: String {
        let part = epochParts.map { "1/\($0)" } ?? maxSeconds.map(Quantity.seconds)
        return "cut to " + (part.map { "\($0) of an epoch" } ?? Quantity.plural(epochs, "epoch"))
    }
}
