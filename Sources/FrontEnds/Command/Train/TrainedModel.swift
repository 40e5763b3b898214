// Writes the result of a run to the files that the options name. The main thread uses this code.

import CommandOptions
import Glibc
import Measurement
import Messaging
import Objectives
import Platform
import Preparation
import Reporting
import SwitchModel
import Training

/// The result of a run, with the data that is needed to write its files.
struct TrainedModel {
    private let result: TrainingResult
    private let rows: any TrainingRows
    private var record: RunRecord { result.record }

    init(_ result: TrainingResult, rows: any TrainingRows) {
        self.result = result
        self.rows = rows
    }

    /// Writes the requested files. If one cannot be written, the others still are. Returns the errors.
    func write(_ output: OutputPlan) -> [any Error] {
        let given = output.given
        let names = Options.files
        /// Calls `body` if the user has named a file with `option`.
        func ifGiven(_ option: DeclaredOption<String>, _ body: (_ path: String, _ name: String) throws -> Void) throws {
            guard let path = given.text(of: option.facts) else { return }
            try Stage.writing.time { try body(console.file(path), "\(option)") }
        }
        let writers: [() throws -> Void] = [
            { try ifGiven(names.modelOut) { try writeModel(to: $0, option: $1, output) } },
            {
                try ifGiven(names.gradientOut) {
                    let problem = rows.problem
                    // Workers that exchange gradients never default to single rows, whose gradients are far sparser.
                    let hasSingleRows = given.batchSize == nil && record.settings.batchSize == 1
                    let batchSize = hasSingleRows ? GradientAggregation.facts.batchSize : record.settings.batchSize
                    let gradient = try problem.minibatchGradient(
                        at: result.parameters, batchSize: min(problem.rowCount, batchSize),
                        seed: record.settings.seed, rank: 0)
                    try GradientFile.write(
                        gradient, names: problem.parameterNames, shapes: problem.parameterShapes, to: $0, option: $1)
                }
            },
            { try ifGiven(names.recordOrder) { path, _ in try result.order?.write(to: path) } },
            { try ifGiven(names.stalenessOut) { path, _ in try StalenessFile.write(record.staleness, to: path) } },
            { try ifGiven(names.updateLog) { path, _ in try writeUpdateLog(to: path, output) } },
            {
                let settings = record.settings
                try result.timeline.map { try output.write($0, title: settings.algorithm, workers: settings.workers) }
            },
            { try ifGiven(names.computeTrace) { path, _ in try writeComputeTrace(to: path, output) } },
        ]
        var errors: [any Error] = []
        for writeFile in writers {
            do { try writeFile() } catch { errors.append(error) }
        }
        return errors
    }

    /// Saves the model. If the run did not finish, a finished model at `path` is first kept as a copy.
    private func writeModel(to path: String, option: String, _ output: OutputPlan) throws {
        var rows = rows
        rows.remember(result)  // The file also gets what further training needs, such as the optimizer's state.
        guard record.status == .interrupted || record.status == .diverged else {
            return try rows.write(result.parameters, to: path, option: option)
        }
        let kept = OutputPlan.isReplaceable(path) ? try FinishedModel.keep(path) : nil
        try rows.unfinished.write(result.parameters, to: path, option: option)
        if let kept { output.note("the model in \(path) is unfinished; the last finished one is kept in \(kept)") }
    }

    private func writeUpdateLog(to path: String, _ output: OutputPlan) throws {
        if record.status == .diverged, OutputPlan.isReplaceable(path), unsafe access(path, F_OK) == 0 {
            return output.note("\(Options.files.updateLog) \(path) is kept as it was, because the run diverged")
        }
        try result.updateLogFile?.commit()
    }

    private func writeComputeTrace(to path: String, _ output: OutputPlan) throws {
        let computeTrace = result.computeTrace
        let most = ComputeTrace.mostPerRank(of: computeTrace.count)
        if computeTrace.contains(where: { $0.count == most }) {
            output.note(
                "\(Options.files.computeTrace) \(path) has only the first \(most) computations of each rank, "
                    + "because of the size limit of such files")
        }
        try AtomicFile.write(ComputeTrace.text(of: computeTrace), to: path, option: "\(Options.files.computeTrace)")
    }
}
