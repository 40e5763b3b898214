// Writes the notes on the data and the defaults of a variant. The main thread uses this code.

internal import Datasets
package import Experiments
package import Measurement
internal import Messaging
internal import Platform
internal import Preparation
internal import Reporting
internal import SwitchModel
internal import Training

extension VariantData {
    /// The notes to print before training. `runs` has one run for each algorithm.
    func notes(on runs: [PreparedRun]) -> [String] {
        var notes = processNotes(workers: runs.first?.workers ?? 1)
        if let run = runs.first, let cost = run.options.clock.kind.cost, cost.links != nil {
            // The ranks that are not workers are servers. A serial algorithm has one worker, whatever N is.
            let servers = runs.map { max(0, $0.ranks - ($0.options.algorithm.facts.isSerial ? 1 : $0.workers)) }
            notes += cost.notes(workers: run.workers, servers: servers.max() ?? 0)
        }
        notes +=
            partitionNotes(on: runs)
            + [fewRowsNote(runs), guessNote(runs), pilotedContinuation?.note].compactMap(\.self)
        if runs.contains(where: { $0.options.order == .blocks }), rows.problem.isSortedByLabel {
            notes.append(
                "\(rows.name) is sorted by label, so most blocks of rows have a single class; \(Setting.order) shuffled trains better"
            )
        }
        return notes
    }

    /// A note if some workers cannot have a row of their own; nil otherwise.
    private func fewRowsNote(_ runs: [PreparedRun]) -> String? {
        // These runs divide one set of rows among their workers. With `files`, each process has its own.
        let dividing = runs.filter { !$0.options.algorithm.facts.isSerial && $0.options.attached.files == nil }
        guard let workers = dividing.map(\.workers).max(), workers > rows.rowCount else { return nil }
        return "\(workers) workers outnumber the \(rows.rowCount) rows, so some share a row or have none"
    }

    /// A note if a host program's model gets no search for its step size, so that it is only a guess; nil otherwise.
    private func guessNote(_ runs: [PreparedRun]) -> String? {
        let guesses = runs.contains {
            $0.options.stepSize.start == nil && !$0.options.stepRule.optimizer.facts.isAdaptive && !$0.isTuned
                && !$0.awaitsPilot
        }
        guard let problem = request.problem as? HostedProblem, problem.facts.stepSize == nil, guesses else {
            return nil
        }
        return "the default step size, at most \(problem.automaticStepSize), is a guess for this model; "
            + "set \(Setting.stepSize), or search for one with \(Setting("tune"))"
    }

    /// A warning if the epochs give the run too few updates to learn much; nil otherwise.
    package func fewUpdates(in run: PreparedRun) -> Note? {
        guard let updates = run.needs.updates, updates < 20, run.options.steps == nil, run.options.rounds == nil else {
            return nil
        }
        let remedies = [
            "more \(Setting.epochs)",
            run.workers > 1 && groups == nil && !run.options.algorithm.facts.isSerial
                ? "fewer \(Setting.workers)" : nil,
            run.options.batchSize > 1 ? "a smaller \(Setting.batchSize)" : nil,
        ]
        return Note(
            warning:
                "the run plans only \(Quantity.plural(updates, "update")); use \(remedies.compactMap(\.self).listed("or"))"
        )
    }

    /// A warning if a saved model may have forgotten its earlier rows. That can happen to neural networks, to ratings,
    /// and to linear models whose file does not record the curvature of the earlier loss, which would protect them.
    package func forgettingWarning(_ record: RunRecord) -> Note? {
        guard let continuation = pilotedContinuation, continuation.hasOtherRows, !continuation.isProtected,
            record.status != .diverged
        else { return nil }
        let remedy = "to weight all rows equally, train on the joined files"
        if rows.networkRecord?.hidden.isEmpty == false {
            return Note(warning: "a network can forget its earlier rows when it trains on new ones; \(remedy)")
        }
        guard hasChangedMuch(record) else { return nil }
        return Note(
            warning: "the model has changed much for the new rows, and may now fit the earlier ones worse; \(remedy)")
    }

    /// Whether the run has lowered the loss much. On rows like the earlier ones, a trained model has little to gain.
    ///
    /// A gain of 20% of the first loss is much. But noisy labels keep the loss high, so a gain above 2% also counts if
    /// it exceeds 40% of the model's lead over a constant prediction. For comparison, random parts of a table gained up
    /// to 25% of that lead, and the months of a year over 50%.
    private func hasChangedMuch(_ record: RunRecord) -> Bool {
        func loss(at index: Int) -> Double { record.points[index].trainLoss ?? record.points[index].loss }
        let firstLoss = loss(at: 0)
        let lastLoss = loss(at: record.points.count - 1)
        let gain = firstLoss - lastLoss
        if gain > 0.2 * firstLoss { return true }
        guard gain > 0.02 * firstLoss,
            let constantLoss = (rows.problem as? any SampledProblem)?.constantTrainingLoss
        else { return false }
        return gain > 0.4 * (constantLoss - lastLoss)
    }

    /// Notes on `--partition`: mixed or missing column values, and runs that cannot weight workers by their row counts.
    private func partitionNotes(on runs: [PreparedRun]) -> [String] {
        guard let rule = request.data.partition, let first = runs.first else { return [] }
        var notes = runs.compactMap { run in
            try? TrainingRun.whyWorkersCountEqually(problem: rows.problem, workers: run.workers, options: run.options)
        }
        if let groups {
            let column = TextLines.shown(groups.column)
            // Rows without a value form the last group, whose value is nil.
            if groups.values.last == .some(nil) {
                notes.append("the rows without a value in column \(column) go to worker \(groups.count - 1)")
            }
            if groups.count > 256 && request.clock == .native {
                notes.append(
                    "each of the \(Quantity.grouped(groups.count)) values of column \(column) gets a thread; "
                        + "\(Setting.clock) virtual needs only one, and is much faster")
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

    /// A note if partitioning by `column` mixes values on a worker or splits a value between workers; nil otherwise.
    private func mixingNote(_ column: String, workers: Int) -> String? {
        // Errors can be ignored here, because the run itself reports them.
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
        return "\(Setting.partition) column:\(column.printable) \(effects.listed("and"))"
            + (mixing.values <= RowGroups.limit ? "; by:\(column.printable) gives each value its own worker" : "")
    }
}
