// Prints the tables of `train`, during and after the runs. The main thread uses it.

import CommandOptions
import Measurement
import Platform
import Reporting
import Training

/// Prints a line per evaluation for a single run, a line per run for several runs, and a line per algorithm for several
/// algorithms with several seeds each.
final class TrainingDisplay {
    private let running: RunningOutput?
    private let algorithms: [String]
    private let jobs: [TrainingJob]
    /// The number of seeds per algorithm.
    private let seeds: Int
    private let kind: ComparisonTable.Kind
    /// The table that fits the runs. It is made when the first figures are known.
    private var evaluationTable: EvaluationTable?
    private var comparison: ComparisonTable?
    private var seedsTable: SeedsTable?
    /// Whether to print everything (`--details`), or only what fits on a screen.
    private let isDetailed: Bool
    /// The last evaluation, if its line was left out.
    private var hidden: TrainingPoint?
    /// Without `--details`, at most this many evaluations or seeds have a line of their own.
    private static let mostEvaluations = 20
    /// The records of the finished runs.
    private var records: [RunRecord] = []

    /// Prints nothing if `running` is nil.
    init(_ running: RunningOutput?, _ jobs: [TrainingJob], algorithms: [String], seeds: Int, isDetailed: Bool) {
        (self.running, self.jobs, self.algorithms) = (running, jobs, algorithms)
        (self.seeds, self.isDetailed) = (seeds, isDetailed)
        kind = jobs.allSatisfy(\.isDataParallel) ? .exchange : .shared
    }

    /// Prints the data and the model, and the loss if it was not given.
    func begin(_ rows: any TrainingRows, _ placement: Placement, _ processes: String) {
        let given = jobs.first?.given
        let source =
            given?.modelIn == nil
            ? "chosen from the labels; \(Options.model.objective) changes it" : "from the saved model"
        let loss = given?.objective == nil ? rows.lossName.map { "loss   \($0), \(source)\n" } : nil
        let reader = processes.isEmpty && jobs.allSatisfy { $0.workerChoice == nil } ? "worker" : "thread"
        running?.show(rows.description(placement: placement, reader: reader) + (loss ?? "") + processes + "\n")
    }

    /// Returns the function that prints the evaluations of a run; nil if they are not shown.
    func evaluations(of job: TrainingJob, _ rows: any TrainingRows) -> ((TrainingPoint) -> Void)? {
        guard let running, algorithms.count == 1, seeds == 1 else { return nil }
        let step = isDetailed ? 1 : (job.evaluations + Self.mostEvaluations - 1) / Self.mostEvaluations
        var count = 0
        return { [self] point in
            if evaluationTable == nil {
                let options = job.options
                let batch = options.algorithm.facts.options.contains(.batchSize) ? options.batchSize : 1
                let table = EvaluationTable(
                    point, hasTest: rows.hasTest,
                    hasTrainLoss: options.trainLoss != .never && (isDetailed || job.given.trainLoss != nil),
                    hasGradientNorm: options.gradientNorm != .never,
                    updates: Double(options.epochs) * Double(rows.rowCount) / Double(batch), isShort: !isDetailed)
                evaluationTable = table
                running.show(table.header)
            }
            hidden = count.isMultiple(of: step) ? nil : point
            count += 1
            if hidden == nil { running.show(evaluationTable?.line(point) ?? "") }
        }
    }

    /// Call this after each run.
    func show(_ record: RunRecord) {
        records.append(record)
        guard let running, seeds > 1 || algorithms.count > 1 else { return }
        if seeds == 1 {
            if comparison == nil {
                let table = ComparisonTable(kind, first: record, names: algorithms, isShort: !isDetailed)
                comparison = table
                running.show(table.header)
            }
            running.show(comparison?.line(record) ?? "")
            return
        }
        if seedsTable == nil {
            let table = SeedsTable(
                first: record, algorithms: algorithms.count > 1 ? algorithms : nil, isShort: !isDetailed)
            seedsTable = table
            running.show(table.header)
        }
        if algorithms.count == 1 && (isDetailed || seeds <= Self.mostEvaluations) {
            running.show(seedsTable?.line(record) ?? "")
        }
        if records.count.isMultiple(of: seeds) { showSummary() }
    }

    /// Prints means and standard deviations over the seeds of the last algorithm that ran.
    private func showSummary() {
        if let summary = summaries.last { running?.show(seedsTable?.lines(summary) ?? "") }
    }

    /// One summary per algorithm, over its seeds.
    var summaries: [RunSummary] {
        stride(from: 0, to: records.count, by: seeds).compactMap { first in
            RunSummary(of: Array(records[first..<min(records.count, first + seeds)]))
        }
    }

    /// Call this after all runs. There must be at least one run.
    func end() {
        guard let running, let first = records.first else { return }
        if let hidden { running.show(evaluationTable?.line(hidden) ?? "") }
        // If the runs were stopped before the last seed, this summary has not been shown yet.
        if seeds > 1 && !records.count.isMultiple(of: seeds) { showSummary() }
        running.show(evaluationTable?.rest ?? comparison?.rest ?? seedsTable?.rest ?? "")
        running.show(isDetailed ? details(first) : outline(first))
        running.end()
    }

    private func details(_ first: RunRecord) -> String {
        // Only algorithms that exchange messages, or run on a modelled clock, have an exchange to show.
        let exchanged = zip(jobs, records).filter { job, record in
            record.exchange.map { job.isDataParallel || $0.clock != "native" } ?? false
        }.map(\.1)
        if algorithms.count == 1 && seeds == 1 { return "\n" + TrainingTables.summary(of: first) }
        if kind == .exchange { return TrainingTables.notes(below: records) + TrainingTables.remarks(on: records) }
        if seeds > 1 || exchanged.isEmpty { return TrainingTables.remarks(on: records) }
        return TrainingTables.remarks(on: records) + "\n" + TrainingTables.exchangeComparison(of: exchanged)
    }

    private func outline(_ first: RunRecord) -> String {
        if algorithms.count == 1 && seeds == 1 { return "\n" + TrainingTables.outline(of: first) }
        let isModelled = first.exchange.map { $0.clock != "native" } ?? false
        let notes = kind == .exchange || isModelled ? TrainingTables.notes(below: records) : ""
        return (notes + TrainingTables.remarks(on: records)).wrapped()
    }
}
