import Collectives
import Datasets
import Measurement
import Messaging
import Objectives
import Platform
import RatingFixtures
import SwitchModel
import Testing

@testable import Training

/// Sparse steps give the model of dense steps. A limit on the gradient's norm that never binds makes the steps dense.
@Suite struct SparseStepsTests {
    private static let rows = try! skewedRows(96, features: 6_000)

    private func problem(_ kind: String = "linear") throws -> any MinibatchProblem {
        switch kind {
        case "softmax": try SoftmaxProblem(l2: 0.05, train: skewedRows(96, features: 3_000, classes: 3))
        case "ratings":
            try RatingsProblem(
                factors: 2, l2: 0.1,
                train: MadeUpRatings(users: 900, items: 900, rank: 2, ratings: 480, noise: 0.1).sets(seed: 1).train)
        default: LinearProblem(objective: LinearObjective(l2: kind == "penalty" ? 0.05 : 0), train: Self.rows)
        }
    }

    private func options(_ algorithm: String, clock: String, collective: String? = nil) throws -> TrainingOptions {
        var options = TrainingOptions(try Algorithm.list(parsing: algorithm)[0])
        options.order = .shuffled
        options.batchSize = 2
        options.stepSize = StepSize(0.2)
        options.epochs = 1
        options.evaluationsPerEpoch = 0
        options.clock = clockOptions(clock)
        options.exchange.collective = collective
        return options
    }

    private func dense(_ options: TrainingOptions) -> TrainingOptions {
        var options = options
        options.stepRule.clipNorm = 1e30
        return options
    }

    private func expectClose(_ a: [Float], _ b: [Float], _ note: Comment) {
        let largest = b.map(abs).max() ?? 0
        #expect(largest > 0.01 && zip(a, b).allSatisfy { abs($0 - $1) <= 2e-5 * largest }, note)
    }

    /// Trains both ways and compares. Returns the models of the ranks that took sparse steps.
    @discardableResult private func compare(_ problem: any MinibatchProblem, workers: Int, _ options: TrainingOptions)
        throws -> [[Float]]
    {
        let runs = try [options, dense(options)].map { try trainingRun(problem, workers: workers, $0) }
        let results = try runs.map { try $0.run() }
        let note: Comment = "\(options.algorithm), N = \(workers)"
        // `ad-psgd` has the sparse gradients of `asgd`.
        #expect("\(options.algorithm)" == "ad-psgd" || runs.map { $0.ranks[0].sparse != nil } == [true, false], note)
        expectClose(results[0].parameters, results[1].parameters, note)
        if case .virtual = options.clock.kind {
            let exchanges = results.map(\.record.exchange)
            #expect(exchanges[0]?.bytesPerIteration == exchanges[1]?.bytesPerIteration, note)
            #expect(results[0].record.points.last?.seconds == results[1].record.points.last?.seconds, note)
        }
        return Array(runs[0].replicas.prefix(workers))
    }

    @Test(
        arguments: AllReduceAlgorithm.allCases.map(\.rawValue) + ["hierarchical:groups=2"],
        ["native", "virtual", "wall"])
    func `each collective sums the lists, and all ranks keep equal bits`(collective: String, clock: String) throws {
        if collective == "direct" && clock != "native" { return }
        for workers in collective.contains("groups") ? [2, 8] : [1, 2, 3, 8] {
            let options = try options("gradient-aggregation", clock: clock, collective: collective)
            #expect(Set(try compare(problem("penalty"), workers: workers, options)).count == 1)
        }
    }

    @Test(arguments: ["linear", "penalty", "softmax", "ratings"], ["native", "virtual"])
    func `each algorithm takes the same steps on each kind of model`(kind: String, clock: String) throws {
        var algorithms = ["gradient-aggregation", "model-aggregation", "local-sgd:period=2", "dsgd", "dsgd:period=2"]
        if clock == "virtual" { algorithms += ["backup-workers:take=2", "ad-psgd"] }
        // The workers of `ad-psgd` would shrink their models at different times.
        if kind == "penalty" || kind == "softmax" { algorithms.removeAll { $0 == "ad-psgd" } }
        for algorithm in algorithms { try compare(problem(kind), workers: 3, options(algorithm, clock: clock)) }
    }

    @Test func `local steps end with equal bits on all ranks`() throws {
        for collective in ["direct", "ring-allreduce", "recursive-doubling"] {
            let options = try options("local-sgd:period=2", clock: "native", collective: collective)
            #expect(Set(try compare(problem("penalty"), workers: 8, options)).count == 1)
        }
    }

    @Test func `a penalty that shrinks the model beyond the range of floats`() throws {
        var options = try options("gradient-aggregation", clock: "native")
        options.epochs = 4
        try compare(LinearProblem(objective: LinearObjective(l2: 4), train: Self.rows), workers: 2, options)
    }

    @Test(arguments: [("dsgd:order=mix-step", 3), ("local-sgd:period=2", 5), ("backup-workers:take=2", 5)])
    func `a penalty that would not shrink all models alike takes dense steps`(algorithm: String, workers: Int) throws {
        let options = try options(algorithm, clock: "virtual")
        let models = try [options, dense(options)].map {
            try trainingRun(problem("penalty"), workers: workers, $0).run()
        }
        expectClose(models[0].parameters, models[1].parameters, "\(algorithm)")
    }

    @Test func `lists travel between processes`() throws {
        let options = try options("gradient-aggregation", clock: "native", collective: "ring-allreduce")
        let result = try ProcessRunTests.result(options, problem: { _ in try problem("penalty") })
        let expected = try trainingRun(problem("penalty"), workers: 4, dense(options)).run()
        expectClose(result.parameters, expected.parameters, "processes")
        var simulated = options
        simulated.clock = clockOptions("virtual")
        #expect(try trainingRun(problem("penalty"), workers: 4, simulated).run().parameters == result.parameters)
    }

    @Test func `the note on passes gives their ratio, and what causes them`() throws {
        func plan(_ options: TrainingOptions) throws -> RankPlan {
            (try trainingRun(problem(), workers: 2, options).runner as! RankRunner).group.local.plan
        }
        var options = try options("dsgd:period=10", clock: "native")
        let passes = ModelPasses(plan: try plan(options))
        #expect(passes.figure(passOverRows: 8.9) == nil)
        let parts = try #require(passes.figure(passOverRows: 25)?.text?.parts)
        #expect(parts.contains { if case .number(25, _) = $0 { true } else { false } })
        #expect(passes.plan.remedyForPasses == "dsgd:period=40 makes fewer passes")
        options.stepRule.momentum = 0.9
        #expect(try plan(options).remedyForPasses == "--momentum makes every step dense")
    }
}
