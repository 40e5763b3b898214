import Datasets
import Kernels
import Messaging
import Objectives
import Platform
import Testing

@testable import Training

/// Tests which memory nodes hold the memory of a run, on a machine with several nodes.
@Suite struct MemoryNodeTests {
    private static let nodes = (try? Topology.ofThisMachine())?.memoryNodes ?? []

    @Test(
        .enabled(if: nodes.count > 1, "one memory node here"),
        arguments: ["hogwild:layout=shared", "asgd", "dsgd", "gradient-aggregation"])
    func `a worker's model and gradient are on its node, and a shared model is spread over all nodes`(name: String)
        throws
    {
        // The model has 98 pages.
        let rows = (0..<400).map { (row: Int) -> (Float, [(UInt32, Float)]) in
            (row.isMultiple(of: 3) ? 1 : -1, [(UInt32(row), 1), (UInt32(250 * row + 249), 0.5)])
        }
        let problem = LinearProblem(
            objective: LinearObjective(loss: .logistic), train: try SparseDataset(featureCount: 100_000, rows: rows))
        var options = TrainingOptions()
        options.algorithm = try Algorithm(parsing: name)
        options.epochs = 1
        options.batchSize = 4
        let topology = try Topology.ofThisMachine()
        func team(_ count: Int) throws -> WorkerTeam {
            try WorkerTeam(placement: Placement(.scatter, workers: count, on: topology))
        }
        let count = Self.nodes.count
        let ranks = try TrainingRun.rankCount(problem: problem, workers: count, options: options)
        let run = try TrainingRun(
            problem: problem, workers: count, team: team(count), ranks: ranks.map(team), options: options)
        _ = try run.run()

        var shared: [Int: Int] = [:]
        if let runner = (run.runner as? RankRunner)?.group.local {
            for worker in runner.workers {
                for vector in [worker.x, worker.gradient] {
                    let pages = vector.pagesByNode
                    let node = try #require(runner.threads?.placement.workers[worker.rank].memoryNode)
                    let own = pages[node] ?? 0
                    #expect(20 * own >= 19 * pages.values.reduce(0, +), "\(name), rank \(worker.rank): \(pages)")
                }
            }
            if let chunk = runner.workers[0].chunks.first {
                shared = runner.fabric.vector(of: .parameters, on: runner.workers[0].owner(of: chunk)).pagesByNode
            }
        } else {
            shared = try #require(run.runner as? InPlaceRunner).run.model.pagesByNode
        }
        let all = shared.values.reduce(0, +)
        #expect(Self.nodes.allSatisfy { 10 * Self.nodes.count * (shared[$0] ?? 0) >= 9 * all }, "\(name): \(shared)")
    }
}
