// Prints the tables of `train`, during and after the runs. The main thread uses this code.

import CommandOptions
import Experiments
import Measurement
import Messaging
import Planning
import Platform
import Preparation
import Reporting
import Training

/// Prints the table that suits the runs:
/// - A single run gets a line per evaluation.
/// - One algorithm with several seeds gets a line per seed.
/// - Several algorithms, or a sweep, get one table that compares them. With `--details`, a comparison without a sweep
///   has different columns.
final class TrainingDisplay {
    private let running: RunningOutput?
    /// The label of each series. A series has the runs that differ only in their seeds.
    private let algorithms: [String]
    /// The first run of each series.
    private let runs: [PreparedRun]
    private let given: GivenOptions
    /// The names of the axes of the sweep.
    private let swept: [String]
    /// Whether the runs are shown only at the end, as an `ExperimentTable`.
    private let isOneTable: Bool
    /// The number of seeds per algorithm.
    private let seeds: Int
    /// The columns of a comparison: on communication if all algorithms are data-parallel, otherwise those all share.
    private let kind: ComparisonTable.Kind
    /// At most one of these three tables is used. It is created when the first results are known.
    private var evaluationTable: EvaluationTable?
    private var comparison: ComparisonTable?
    private var seedsTable: SeedsTable?
    /// Whether to print everything (`--details`), or only what fits on a screen.
    private let isDetailed: Bool
    /// The last evaluation, if its line was left out.
    private var omittedEvaluation: TrainingPoint?
    /// Without `--details`, at most this many evaluations have a line of their own, and so does the last one.
    private static let mostEvaluations = 12
    /// Without `--details`, seeds have a line each only if there are at most this many.
    private static let mostSeeds = 20
    /// The records of the finished runs.
    private var records: [RunRecord] = []
    /// The records that the next summary over seeds will cover.
    private var unsummarised: [RunRecord] = []

    /// Prints nothing if `running` is nil.
    init(_ running: RunningOutput?, _ grid: OptionGrid, _ series: [[PreparedRun]], isDetailed: Bool) {
        self.running = running
        self.isDetailed = isDetailed
        swept = grid.swept
        given = grid.given
        runs = series.map { $0[0] }
        seeds = series[0].count
        algorithms = runs.map(\.label)
        // In a single variant, all algorithms have the same options.
        let hasDetailedColumns = isDetailed && grid.isSingleVariant && given.tune == nil
        isOneTable = !swept.isEmpty || (algorithms.count > 1 && !hasDetailedColumns)
        kind = runs.allSatisfy(\.options.algorithm.facts.isDataParallel) ? .exchange : .shared
    }

    /// Prints the description of the data and the model. If the user did not choose the loss function, it also says
    /// which one is used. `planText` follows these lines.
    func begin(_ rows: any TrainingRows, _ placement: Placement, _ planText: String) {
        let source =
            given.modelIn == nil
            ? "chosen from the labels; \(Options.model.objective) changes it" : "from the saved model"
        let loss = given.objective == nil ? rows.lossName.map { "loss   \($0), \(source)\n" } : nil
        let readersAreWorkers = given.workers != nil && swept.isEmpty && [.native, .wall].contains(given.clockKind)
        let reader = readersAreWorkers ? "worker" : "thread"
        running?.show(rows.description(placement: placement, reader: reader) + (loss ?? "") + planText + "\n")
    }

    /// Returns the function that prints the evaluations of a run; nil if they are not shown.
    func evaluations(of run: PreparedRun, _ rows: any TrainingRows) -> ((TrainingPoint) -> Void)? {
        guard let running, !isOneTable, algorithms.count == 1, seeds == 1 else { return nil }
        let options = run.options
        let evaluations = 1 + options.epochs * max(1, options.evaluationsPerEpoch)
        let evaluationsPerLine = isDetailed ? 1 : (evaluations + Self.mostEvaluations - 1) / Self.mostEvaluations
        var count = 0
        return { [self] point in
            if evaluationTable == nil {
                let batch = options.algorithm.facts.options.contains(.batchSize) ? options.batchSize : 1
                let table = EvaluationTable(
                    point, hasTest: rows.hasTest,
                    hasTrainLoss: options.trainLoss != .never && (isDetailed || given.trainLoss != nil),
                    hasGradientNorm: options.gradientNorm != .never,
                    updates: Double(options.epochs) * Double(rows.rowCount) / Double(batch), isShort: !isDetailed)
                evaluationTable = table
                running.show(table.header)
            }
            omittedEvaluation = count.isMultiple(of: evaluationsPerLine) ? nil : point
            count += 1
            if omittedEvaluation == nil { running.show(evaluationTable?.line(point) ?? "") }
        }
    }

    /// Call this after each run.
    func show(_ record: RunRecord) {
        records.append(record)
        // With several algorithms, nothing is shown until all have run and the verdict is known.
        if algorithms.count == 1 { showLine(record) }
    }

    /// Prints a run's line in the table of algorithms or of seeds.
    private func showLine(_ record: RunRecord) {
        guard let running, !isOneTable, seeds > 1 || algorithms.count > 1 else { return }
        if seeds == 1 {
            if comparison == nil {
                let table = ComparisonTable(
                    kind, first: record, names: algorithms, collectives: runs.compactMap(\.needs.collective))
                comparison = table
                running.show(table.header)
            }
            running.show(comparison?.line(record) ?? "")
            return
        }
        if unsummarised.last?.identity?.series != record.identity?.series { showSummary() }
        if seedsTable == nil {
            let table = SeedsTable(
                first: record, algorithms: algorithms.count > 1 ? algorithms : nil, isShort: !isDetailed)
            seedsTable = table
            running.show(table.header)
        }
        if algorithms.count == 1 && (isDetailed || seeds <= Self.mostSeeds) {
            running.show(seedsTable?.line(record) ?? "")
        }
        unsummarised.append(record)
        if unsummarised.count == seeds { showSummary() }
    }

    /// Prints means and standard deviations over the seeds of the last algorithm that ran.
    private func showSummary() {
        if let summary = RunSummary(of: unsummarised) { running?.show(seedsTable?.lines(summary) ?? "") }
        unsummarised = []
    }

    /// Call this after all runs. There must be at least one run.
    func end(_ experiment: Experiment) {
        guard let running, let first = records.first else { return }
        if let omittedEvaluation { running.show(evaluationTable?.line(omittedEvaluation) ?? "") }
        if isOneTable || algorithms.count > 1, let table = experiment.table(swept: swept) {
            let text = isOneTable ? table.rendered(isDetailed: isDetailed) : table.head
            running.show(console.emphasizing(table.answer, in: text))
            records.forEach(showLine)
        }
        // If the runs were stopped before the last seed, this summary has not been shown yet.
        showSummary()
        // `rest` has the columns that did not fit on the terminal.
        running.show(evaluationTable?.rest ?? comparison?.rest ?? seedsTable?.rest ?? "")
        if algorithms.count == 1 && seedsTable != nil {
            running.show(StalenessRemarks.tunedStepSizes(of: records).wrapped() + TrainingTables.warning(on: records))
        }
        let results = if !swept.isEmpty { sweepNote } else if isDetailed { details(first) } else { outline(first) }
        running.show(results)
        running.show(TimeSharesTable.text(of: first, isDetailed: isDetailed))
        if isDetailed {
            // With `--partition by:COLUMN`, each worker has one value of the column. Show each such assignment once.
            var shown: Set<[String?]> = []
            for record in records {
                guard let values = record.partition?.values, shown.insert(values).inserted else { continue }
                running.show(TrainingTables.workerValues(of: record))
            }
            running.show(StagesTable.text())
        }
    }

    /// The note below a sweep's table. It replaces the notes on single runs, which would repeat for each point. It
    /// names no network, because the network may be swept.
    private var sweepNote: String {
        runs.allSatisfy(\.options.clock.kind.isModel) ? TrainingTables.clock(ofSweep: records) : ""
    }

    /// The text below the table with `--details`.
    private func details(_ first: RunRecord) -> String {
        // Only algorithms that exchange messages, or run on a modelled clock, have an exchange to show.
        let dataParallel = Set(runs.map(\.options.algorithm).filter(\.facts.isDataParallel).map(\.description))
        let exchanged = records.filter { record in
            record.exchange.map { dataParallel.contains(record.settings.algorithm) || $0.clock != "native" } ?? false
        }
        if algorithms.count == 1 && seeds == 1 { return "\n" + TrainingTables.summary(of: first) }
        let remarks = (isOneTable ? "" : TrainingTables.stepSizes(of: records)) + TrainingTables.remarks(on: records)
        if kind == .exchange { return TrainingTables.notes(below: records) + remarks }
        if seeds > 1 || exchanged.isEmpty { return remarks }
        return remarks + "\n" + TrainingTables.exchangeComparison(of: exchanged)
    }

    /// The text below the table without `--details`.
    private func outline(_ first: RunRecord) -> String {
        if algorithms.count == 1 && seeds == 1 { return "\n" + TrainingTables.outline(of: first) }
        let isModelled = first.exchange.map { $0.clock != "native" } ?? false
        let notes = kind == .exchange || isModelled ? TrainingTables.notes(below: records) : ""
        return (notes + TrainingTables.remarks(on: records)).wrapped()
    }
}
