// Tells the user what `--partition` does to the data. The main thread uses it.

import CommandOptions
import Datasets
import Experiments
import Platform
import Preparation
import Reporting
import Training

extension LoadedVariant {
    /// Notes on values that a partition mixes or lacks, and on runs that cannot weight workers by their rows.
    func partitionNotes(on runs: [PreparedRun]) -> [String] {
        guard let rule = plan.data.partition, let first = runs.first else { return [] }
        var notes = runs.compactMap { run in
            try? TrainingRun.whyWorkersCountEqually(problem: rows.problem, workers: run.workers, options: run.options)
        }
        if let groups {
            let column = TextLines.shown(groups.column)
            if groups.values.last == .some(nil) {
                notes.append("the rows without a value in column \(column) go to worker \(groups.count - 1)")
            }
            if groups.count > 256 && plan.given.clockKind == .native {
                notes.append(
                    "each of the \(Quantity.grouped(groups.count)) values of column \(column) gets a thread; "
                        + "\(Options.clock.clock) virtual needs only one, and is much faster")
            }
            if groups.heldOutValues > 0 {
                notes.append(
                    "no worker has the \(Quantity.plural(groups.heldOutValues, "value")) of column \(column) "
                        + "whose rows are all held out")
            }
        } else if case .column(let column) = rule.base, let note = mixingNote(column, workers: first.workers) {
            notes.append(note)
        }
        return notes
    }

    /// Nil if each value of the column has exactly one worker, and each worker one value.
    private func mixingNote(_ column: String, workers: Int) -> String? {
        // The run reports these errors.
        guard let values = try? rows.problem.values(ofColumn: column),
            let mixing = try? ColumnMixing(values, workers: workers)
        else { return nil }
        let effects = [
            mixing.mixedWorkers > 0 ? "mixes values on \(mixing.mixedWorkers) of \(workers) workers" : nil,
            mixing.splitValues > 0
                ? "splits \(Quantity.grouped(mixing.splitValues)) of \(Quantity.plural(mixing.values, "value")) between workers"
                : nil,
        ].compactMap(\.self)
        if effects.isEmpty { return nil }
        return "\(Options.run.partition) column:\(column.printable) \(effects.listed("and"))"
            + (mixing.values <= RowGroups.limit ? "; by:\(column.printable) gives each value its own worker" : "")
    }
}
