import Datasets
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

/// Workers of one memory node send (row, factor) instead of nonzeros. These tests also run under ThreadSanitizer.
@Suite struct RowFactorsConcurrencyTests {
    private static let rows = try! skewedRows(96, features: 6_000)

    /// Pinned workers all get the same CPU, so they share a node on any machine. The node of the others is unknown.
    private func train(
        isPinned: Bool, workers: Int, _ objective: LinearObjective = LinearObjective(),
        change: (inout TrainingOptions) -> Void = { _ in }
    ) throws -> (x: [Float], bytes: Double?, sendsFactors: Bool) {
        var options = TrainingOptions(.gradientAggregation)
        options.order = .shuffled
        options.batchSize = 16 / workers
        options.stepSize = StepSize(0.2)
        options.epochs = 4
        change(&options)
        let machine = try Topology.ofThisMachine()
        let cpus = Array(repeating: machine.usableCPUs[0], count: workers)
        let placement = try Placement(isPinned ? .explicit(cpus) : .none, workers: workers, on: machine)
        let result = try TrainingRun(
            problem: LinearProblem(objective: objective, train: Self.rows), workers: workers,
            team: WorkerTeam(placement: placement), ranks: nil, options: options
        ).run()
        let exchange = try #require(result.record.exchange)
        let sendsFactors: Bool? = exchange.figures["sendsRowFactors"]
        return (result.parameters, exchange.bytesPerIteration, sendsFactors == true)
    }

    /// The large penalty makes the workers rescale their models, too.
    @Test(arguments: [("direct", 1), ("direct", 3), ("ring-allreduce", 2), ("ring-allreduce", 5)], [0, 4.0])
    func `factors give the bits of nonzeros, in the bytes that the record counts`(
        exchange: (collective: String, workers: Int), l2: Double
    ) throws {
        let workers = exchange.workers
        for intercept in [true, false] {
            let runs = try [true, false].map { isPinned in
                try train(isPinned: isPinned, workers: workers, LinearObjective(l2: l2, intercept: intercept)) {
                    $0.exchange.collective = exchange.collective
                }
            }
            #expect(runs.map(\.sendsFactors) == [workers > 1, false])
            #expect(runs[0].x == runs[1].x && runs[0].x.contains { $0 != 0 })
            let entries = 16 / workers + (intercept ? 1 : 0)
            #expect(runs[0].bytes == Double(8 * entries * workers * (workers - 1)))
        }
    }

    @Test(arguments: ["clipping", "optimizer", "merging collective", "wall clock"])
    func `a run that needs the nonzeros sends them`(reason: String) throws {
        let run = try train(isPinned: true, workers: 2) { options in
            switch reason {
            case "clipping": options.stepRule.clipNorm = 0.5
            case "optimizer": options.stepRule.optimizer = try! OptimizerConfiguration(parsing: "adagrad")
            case "merging collective": options.exchange.collective = "recursive-doubling"
            default: options.clock = clockOptions("wall")
            }
        }
        #expect(!run.sendsFactors)
    }
}
