// Makes the table of runs for a page, for LaTeX and as CSV.

import Measurement
import Platform
import Writers

extension ReportFigures {
    /// The loss at which the groups' times are compared. It is the target of the runs, or else the worst mean final
    /// loss among the groups that improved.
    var commonLoss: Double? {
        target(of: .loss)
            ?? groups.filter { $0.summary.loss.mean < $0.runs[0].points[0].loss }.map(\.summary.loss.mean).max()
    }

    /// Whether a study has a target of its own. The page then adds no second target, which would confuse readers.
    var hasStudyTarget: Bool { groups.contains { $0.runs.contains { $0.race?.target != nil } } }

    /// A table with one line per group of runs.
    private func runsCells(_ targetLoss: Double?) -> (head: [String], rows: [[String]], note: String) {
        let target = targetLoss ?? (hasStudyTarget ? self.target(of: .loss) : commonLoss)
        let axes = [ProgressAxis.seconds, .virtualSeconds, .bytes].filter { axis in
            guard let target else { return false }
            return groups.contains { $0.untilLoss(target, axis) != nil }
        }
        let first = groups[0].runs[0]
        // Leave out the runs' own time to target, because the page adds a column for its own target loss.
        let columns = RunColumn.all(for: first).filter { column in
            column.key != RunColumn.secondsToTarget.key && groups.contains { $0.summary[column] != nil }
        }
        // Results such as the loss come first.
        let ordered = columns.filter { $0.pooling == .result } + columns.filter { $0.pooling != .result }
        let showsSteps = groups.contains {
            $0.runs[0].isTuned || $0.runs[0].settings.stepSize != first.settings.stepSize
        }
        let isComplete = groups.allSatisfy { $0.summary.ending == TrainingTables.ending(.completed) }
        let head =
            ["algorithm", "N", "seeds"] + (showsSteps ? ["step size"] : []) + ordered.map { $0.header(for: first) }
            + axes.map { "\($0.names.column) to target" } + (isComplete ? [] : ["ended"])
        let rows = groups.map { group -> [String] in
            var row =
                [group.algorithm, group.knownWorkers?.description ?? "-", "\(group.runs.count)"]
                + (showsSteps ? [group.runs[0].settings.stepSize] : [])
                + ordered.map { group.summary.text(of: $0) }
            for axis in axes { row.append(target.flatMap { group.text(untilLoss: $0, axis) } ?? "-") }
            return isComplete ? row : row + [group.summary.ending]
        }
        let note =
            target.map {
                " The target is a loss of \(Quantity.number($0)). < marks an upper bound: evaluations were too far apart."
            }
            ?? ""
        return (head, rows, "Means over seeds ± their standard errors." + note)
    }

    /// The table of runs as HTML.
    func runsTable(_ targetLoss: Double?) -> String {
        let (head, rows, note) = runsCells(targetLoss)
        return HTML.table(head, rows) + "<p>\(HTML.escaped(note))</p>\n"
    }

    /// The table of runs for a paper, with the columns of `relaxed train`. `targetLoss` adds the time to that loss. Nil
    /// if there are no runs.
    func runsPaperTable(_ targetLoss: Double?) -> PaperTable? {
        if groups.isEmpty { return nil }
        let lines = groups.map {
            ExperimentTable.Row($0.algorithm, swept: [:], isTuned: $0.runs[0].isTuned, runs: $0.runs)
        }
        let areSynchronous = groups.allSatisfy {
            $0.runs[0].exchange != nil && ($0.summary[.maxStaleness]?.mean ?? 0) == 0
        }
        let table = ExperimentTable(lines, swept: [], showsExchange: areSynchronous).paperTable
        var head = table.head
        var rows = table.rows
        var caption = table.caption
        func add(_ header: String, _ cell: (RunGroup) -> String) {
            head.append(header)
            rows = zip(rows, groups).map { $0 + [cell($1)] }
        }
        if let targetLoss {
            add("time to loss") {
                $0.text(untilLoss: targetLoss, .virtualSeconds) ?? $0.text(untilLoss: targetLoss, .seconds) ?? "-"
            }
            caption += "The last time is to a loss of \(Quantity.number(targetLoss)); < marks an upper bound. "
        }
        let endings = [RunStatus.completed, .targetReached].map(TrainingTables.ending)
        if !groups.allSatisfy({ endings.contains($0.summary.ending) }) { add("ended", \.summary.ending) }
        if groups.contains(where: { $0.runs.count > 1 }) { caption += "± is the standard error over the seeds. " }
        let isModelled = groups.contains { ProgressAxis.virtualSeconds.value($0.runs[0].kept, of: $0.runs[0]) != nil }
        if isModelled { caption += "Times are on a modelled network. " }
        return PaperTable(head: head, rows: rows, caption: caption + "From \(sources).")
    }

    /// The names of the records with runs, for a caption.
    var sources: String {
        let names = zip(records, StoredRecord.shortNames(of: records)).compactMap { $0.runs.isEmpty ? nil : $1 }
        return (names.count > 4 ? names.prefix(3) + ["\(names.count - 3) more"] : names).listed("and")
    }

    /// The table of runs as CSV, with the mean and the standard error of each column. Nil if there are no runs.
    ///
    /// With `targetLoss`, the last columns have the time to that loss, on the clock of the runs.
    /// A column that ends in `Runs` counts the seeds that reached the target. One that ends in `IsBound` says whether
    /// the time is only an upper bound, because the evaluations were far apart.
    package func runsCSV(targetLoss: Double? = nil) -> String? {
        if groups.isEmpty { return nil }
        let columns = RunColumn.all.filter { column in groups.contains { $0.summary[column] != nil } }
        let hasOwnTarget = groups.contains { $0.runs[0].hasTarget }
        var head = ["series", "workers", "runs", "diverged", "interrupted"]
        for column in columns { head += [column.key, column.key + "StandardError"] }
        if targetLoss != nil {
            head += ["secondsToLoss", "secondsToLossStandardError", "secondsToLossRuns", "secondsToLossIsBound"]
        }
        if hasOwnTarget { head += ["secondsToTargetRuns", "secondsToTargetIsBound"] }
        let lines = groups.map { group in
            let summary = group.summary
            let counts = [summary.runs.count, summary.divergedRuns, summary.interruptedRuns ?? 0]
            var numbers = columns.flatMap { [summary[$0]?.mean, summary[$0]?.standardError] }
            var reached: [(runs: Int, isBound: Bool)] = []
            if let targetLoss {
                let time = group.untilLoss(targetLoss, .virtualSeconds) ?? group.untilLoss(targetLoss, .seconds)
                numbers += [time?.estimate.mean, time?.estimate.standardError]
                reached.append((time?.runs ?? 0, time?.isBound ?? false))
            }
            let crossings = group.runs.compactMap(\.targetCrossing)
            if hasOwnTarget { reached.append((crossings.count, crossings.contains(where: \.isBound))) }
            var values: [any CSVValue] = [group.algorithm, group.knownWorkers]
            values += counts as [any CSVValue]
            values += numbers as [any CSVValue]
            for (runs, isBound) in reached { values += [runs, isBound] }
            return CSVRow.text(values)
        }
        return CSVRow.text(head) + lines.joined()
    }
}
