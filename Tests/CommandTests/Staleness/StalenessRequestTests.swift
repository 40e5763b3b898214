import Datasets
import Foundation
import Measurement
import Objectives
import Planning
import Platform
import Preparation
import Reporting
import Testing
import Training

/// The library's way to the study, and its checks of data.
struct StalenessRequestTests {
    @Test func `a program gets the runs and verdicts of the command`() throws {
        let workspace = try Workspace()
        try workspace.write("rows", sampleRows(256))
        var request = StalenessRequest(DataPlan(path: workspace.folder.path + "/rows"))
        request.algorithms = try Algorithm.list(parsing: "asgd")
        (request.workers, request.epochs, request.repeats, request.stepSize) = ([2, 1], 2, 2, StepSize(0.1))
        request.now = steppingClock(by: 1e-3)
        let study = try request.run()
        let line = "staleness rows --algorithm asgd --workers 1 --epochs 2 --step-size 0.1 --json -"
        let alone = try decode(RecordList.self, workspace.relaxed(line).output).runs[0]
        #expect(study.records.map(\.settings.workers) == [1, 2])
        #expect(study.records[0].points.last?.loss == alone.points.last?.loss)
        #expect(study.records[1].repeats.count == 2 && !study.verdicts.isEmpty)
        request.seeds = [1, 1]
        #expect(throws: InputError.self) { try request.run() }
    }

    /// A problem that offers nothing but gradients and losses, as one from another package does.
    private struct OwnProblem: MinibatchProblem {
        let inner: LinearProblem
        var parameterCount: Int { inner.parameterCount }
        var rowCount: Int { inner.rowCount }
        var automaticStepSize: Double { inner.automaticStepSize }
        var summary: ProblemSummary { inner.summary }
        func makeGradients(batchSize: Int) throws(InputError) -> any MinibatchGradients {
            try inner.makeGradients(batchSize: batchSize)
        }
        func makeEvaluator(team: WorkerTeam) throws(InputError) -> any ProblemEvaluator {
            try inner.makeEvaluator(team: team)
        }
    }

    /// No two rows share a feature, so neither the order nor a delay can change what Hogwild learns in an epoch.
    /// Hogwild writes eight neighbouring weights at once, so the features lie eight apart and no write can be lost.
    @Test func `a program's own problem gets twins and a price`() throws {
        let listed: [(label: Float, features: [(UInt32, Float)])] = (0..<UInt32(64)).map { (row: UInt32) in
            (Float(row.isMultiple(of: 2) ? -1 : 1), [(8 * row, Float(1))])
        }
        let rows = try SparseDataset(featureCount: 512, rows: listed)
        var request = StalenessRequest(
            problem: OwnProblem(inner: LinearProblem(objective: LinearObjective(intercept: false), train: rows)))
        request.algorithms = try Algorithm.list(parsing: "asgd,hogwild")
        request.workers = [2]
        request.epochs = 1
        request.repeats = 2
        request.stepSize = StepSize(1)
        request.now = steppingClock(by: 1e-3)
        let found = try request.run().rows
        #expect(found.map(\.repeats) == [2, 2] && found.allSatisfy { abs($0.stalenessCostPercent ?? 1) < 1e-4 })
        #expect(try abs(#require(found[1].pricePercent)) < 1e-4 && #require(found[1].loss) < 0.5)
    }

    @Test func `unusable rows throw`() throws {
        #expect(throws: InputError.self) { try SparseDataset(featureCount: 3, rows: [(1, [(2, 1), (1, 1)])]) }
        #expect(throws: InputError.self) { try SparseDataset(featureCount: 3, rows: [(1, [(3, 1)])]) }
        let rows = try SparseDataset(featureCount: 2, rows: [(0, [(0, 1)]), (1, [(1, 1)])])
        #expect(throws: InputError.self) { try SoftmaxProblem(train: rows) }
        let error = #expect(throws: InputError.self) {
            try TrainingRun(
                problem: LinearProblem(objective: LinearObjective(), train: rows), workers: 1,
                options: TrainingOptions())
        }
        #expect(error?.found == "the label 0.0")
    }
}
