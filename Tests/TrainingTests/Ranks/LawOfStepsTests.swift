import Collectives
import Datasets
import Foundation
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import Testing

@testable import Training

/// On sparse rows, a step makes no pass over the model, on any clock and with any recording. Otherwise the record says
/// so. The tests count passes, and time nothing.
@Suite struct LawOfStepsTests {
    private static let features = 1 << 18
    private static let rows = try! skewedRows(16, features: features)

    /// The algorithms whose plain steps are sparse.
    private static let sparse = [
        "gradient-aggregation", "model-aggregation", "backup-workers", "local-sgd", "fedavg", "asgd", "ssp", "dc-asgd",
        "rennala-sgd", "ringmaster-asgd", "delayed-sgd", "minibatch-sgd", "csgd", "ec-sgd",
    ]
    private static let ofRanks = Algorithm.builtIn.filter {
        $0 is any MessageAlgorithm.Type && $0.facts.options.isSuperset(of: [.batchSize, .clock])
    }.map { $0.facts.name }

    private func run(
        _ algorithm: String, clock: String, l2: Double = 0, on given: (any MinibatchProblem)? = nil,
        change: (inout TrainingOptions) -> Void = { _ in }
    )
        throws -> (passes: ModelPasses, record: RunRecord, plan: RankPlan)?
    {
        var options = TrainingOptions(try Algorithm.list(parsing: algorithm)[0])
        options.batchSize = 2
        options.stepSize = StepSize(0.1)
        options.epochs = 1
        options.evaluationsPerEpoch = 0
        options.clock = clockOptions(clock)
        change(&options)
        let problem = given ?? LinearProblem(objective: LinearObjective(l2: l2), train: Self.rows)
        let run = try trainingRun(problem, workers: options.algorithm.facts.isSerial ? 1 : 4, options)
        let record = try run.run().record
        // This is the only run without ranks: it steps in place, row by row.
        if algorithm == "minibatch-sgd" && clock == "native" && run.runner is InPlaceRunner { return nil }
        let plan = try #require(run.runner as? RankRunner).group.local.plan
        return (ModelPasses(plan, run.ranks), record, plan)
    }

    /// Its steps keep no list of their entries. So on the wall clock, it copies x before each step, and says so.
    private func copiesModel(_ algorithm: String, clock: String) -> Bool {
        algorithm == "delayed-sgd" && clock == "wall"
    }

    @Test(arguments: ofRanks, ["native", "virtual", "wall"])
    func `a run makes no pass, or says that it does`(algorithm: String, clock: String) throws {
        guard let found = try run(algorithm, clock: clock) else { return }
        let ratio: Double? = found.record.exchange?.figures["passOverRows"]
        #expect(
            (found.passes.passes == 0) == (Self.sparse.contains(algorithm) && !copiesModel(algorithm, clock: clock)))
        #expect((ratio == nil) == (found.passes.passes == 0))
    }

    @Test(arguments: sparse, ["native", "wall"])
    func `a network makes no pass where a linear model makes none`(algorithm: String, clock: String) throws {
        let network = try sparseNetwork(rows: 16, features: 1 << 15, hidden: [8])
        let passes = try run(algorithm, clock: clock, on: network)?.passes.passes ?? 0
        #expect((passes > 0) == copiesModel(algorithm, clock: clock))
    }

    /// A client of `fedavg` resets all of its optimizer's state in each round. A lazy optimizer would step the zeros
    /// that a codec sends.
    @Test(arguments: sparse, sparseOptimizers)
    func `an optimizer that skips zeros adds no pass`(algorithm: String, name: String) throws {
        let optimizer = try OptimizerConfiguration(parsing: name)
        let hasCodec = try Algorithm(parsing: algorithm).facts.options.contains(.errorFeedback) || algorithm == "ec-sgd"
        for problem in [nil, try sparseNetwork(rows: 16, features: 1 << 15, hidden: [8])] {
            let found = try run(algorithm, clock: "virtual", on: problem) { $0.stepRule.optimizer = optimizer }
            #expect((found?.passes.passes == 0) == (algorithm != "fedavg" && !(hasCodec && optimizer.isLazy)))
        }
    }

    @Test(arguments: ["hogwild", "sgd"], sparseOptimizers + ["adam", "momentum"])
    func `steps in shared memory are sparse, or say that they are not`(algorithm: String, optimizer: String) throws {
        let problem = LinearProblem(objective: LinearObjective(), train: Self.rows)
        let record = try trainingRun(problem, workers: 1, optimizing(algorithm, with: optimizer)).run().record
        let cause: String? = record.figures["denseStepsBy"]
        #expect(cause == (sparseOptimizers.contains(optimizer) ? nil : "optimizer"))
    }

    /// On the wall clock, a rank keeps a copy of x, in case a step is cut short.
    @Test(arguments: ["gradient-aggregation", "model-aggregation", "local-sgd:period=2", "dsgd:period=3"], [0, 0.1])
    func `the copy of the last completed step follows sparse steps`(algorithm: String, l2: Double) throws {
        var options = TrainingOptions(try Algorithm.list(parsing: algorithm)[0])
        options.batchSize = 1
        options.stepSize = StepSize(0.1)
        options.epochs = 2
        options.clock = clockOptions("wall")
        let run = try trainingRun(
            LinearProblem(objective: LinearObjective(l2: l2), train: Self.rows), workers: 4, options)
        _ = try run.run()
        for rank in run.ranks {
            let copy = try Vector(count: rank.x.count)
            _ = try #require(rank.completed).restore(copy)
            #expect(copy.elements == rank.x.elements && copy.sumOfSquares > 0)
        }
    }

    @Test(arguments: ["gradient-aggregation", "local-sgd", "delayed-sgd", "dc-asgd"], ["native", "virtual", "wall"])
    func `a trace of the computations adds no pass`(algorithm: String, clock: String) throws {
        // Windows on a linear model have no trace.
        let found = try run(algorithm, clock: clock) { $0.keepsComputeTrace = algorithm != "dc-asgd" }
        let expected = copiesModel(algorithm, clock: clock) ? try run(algorithm, clock: clock)?.passes.passes : 0
        #expect(found?.passes.passes == expected)
    }

    @Test func `a penalty adds no pass, with any partition into equal shares`() throws {
        for algorithm in ["gradient-aggregation", "local-sgd", "fedavg", "delayed-sgd"] {
            let found = try run(algorithm, clock: "native", l2: 1e-3) {
                if algorithm != "delayed-sgd" { $0.partitioning = .iid }
            }
            #expect(found?.passes.passes == 0, "\(algorithm)")
        }
    }

    @Test(arguments: ["asgd", "ssp", "ringmaster-asgd"], ["native", "virtual"])
    func `a server makes no pass for a penalty or for clipping`(algorithm: String, clock: String) throws {
        let network = try sparseNetwork(rows: 16, features: 1 << 15, hidden: [8], l2: 1e-5)
        #expect(try run(algorithm, clock: clock, on: network)?.passes.passes == 0)
        #expect(try run(algorithm, clock: clock, l2: 1e-5)?.passes.passes == 0)
        #expect(try run(algorithm, clock: clock) { $0.stepRule.clipNorm = 1 }?.passes.passes == 0)
    }

    @Test func `the memory of sparse federated rounds does not grow by a model for each client`() throws {
        var options = TrainingOptions(try Algorithm(parsing: "fedavg"))
        options.batchSize = 1
        options.clock = clockOptions("virtual")
        let problem = LinearProblem(objective: LinearObjective(), train: try skewedRows(200, features: Self.features))
        let bytes = try [2, 100].map { clients in
            let plan = RunPlan(problem: problem, workers: clients, options: options)
            return try MemoryCount.layOut(at: "test", "the rounds") { () throws(InputError) in
                var settings = try NamedSettings(parsing: "fedavg", at: "test")
                return try FedAvg(&settings, for: plan)
            }.bytes
        }
        #expect(bytes[0] > 4 * Self.features && bytes[1] - bytes[0] < 4 * Self.features)
    }

    @Test func `the note gives the ratio of the counted passes, and what causes them`() throws {
        let gossip = try #require(try run("dsgd:period=2", clock: "virtual"))
        // Each of the 4 workers makes 2 steps, and mixes once.
        let perMinibatch = (2 * (Double(Self.rows.nonzeroCount) / 16 + 1) + 1) * 8.5
        let expected = 4 * Double(Self.features + 1) / (8 * perMinibatch)
        #expect(gossip.passes.passes == 4 && abs((gossip.passes.passOverRows ?? 0) / expected - 1) < 1e-9)
        #expect(gossip.plan.remedyForPasses == "dsgd:period=32 makes fewer passes")
        let momentum = try run("gradient-aggregation", clock: "virtual") { $0.stepRule.momentum = 0.9 }
        let lazy = "--optimizer momentum:lazy=yes changes only the coordinates of the rows"
        #expect(momentum?.plan.remedyForPasses == "--momentum makes every step dense; " + lazy)
        #expect(try run("dc-asgd", clock: "virtual", l2: 0.1)?.plan.remedyForPasses == "--l2 makes every step dense")
    }

    @Test(arguments: ["gradient-aggregation", "fedavg", "asgd", "delayed-sgd"])
    func `a clock measures the sparse gradient`(algorithm: String) throws {
        var options = TrainingOptions(try Algorithm.list(parsing: algorithm)[0])
        options.batchSize = 2
        options.clock = clockOptions("virtual")
        let run = try trainingRun(LinearProblem(objective: LinearObjective(), train: Self.rows), workers: 1, options)
        let ranks = (run.runner as! RankRunner).group.local
        // A dense gradient would overwrite all of this vector.
        let gradient = ranks.workers[0].gradient
        if gradient.count > 0 { gradient[Self.features - 1] = 7 }
        _ = try MinibatchTimer(ranks).medianSeconds()
        #expect(gradient.count > 0 ? gradient[Self.features - 1] == 7 : ranks.workers[0].passes == 0)
        #expect(ranks.plan.takesSparseSteps)
    }

    @Test(arguments: ["asgd", "dc-asgd", "dc-asgd:adaptive=yes", "rennala-sgd", "ad-psgd", "minibatch-sgd"])
    func `a penalty leaves no subnormal weights`(algorithm: String) throws {
        let rows = try SparseDataset(
            featureCount: 600, rows: (0..<600).map { (Float($0 % 3), [(UInt32($0), Float(1))]) })
        var options = TrainingOptions(try Algorithm.list(parsing: algorithm)[0])
        options.batchSize = 1
        options.order = .sequential
        options.stepSize = StepSize(0.5)
        options.epochs = 1
        let problem = try SoftmaxProblem(l2: 0.5, train: rows.classified(as: nil))
        let weights = try trainingRun(problem, workers: 1, options).run().parameters
        #expect(weights.contains { $0.isNormal } && !weights.contains { $0.isSubnormal })
    }

    @Test func `hierarchical groups follow the sockets, or else the square root`() throws {
        var options = TrainingOptions(.gradientAggregation)
        options.exchange.collective = "hierarchical"
        func groups() throws -> [[Int]]? {
            let plan = RunPlan(
                problem: LinearProblem(objective: LinearObjective(), train: Self.rows), workers: 6, options: options)
            return if case .hierarchical(let own) = try plan.plainSum().collective { own.groups } else { nil }
        }
        #expect(try groups() == [[0, 1, 2], [3, 4, 5]])
        options.attached.places = try (0..<6).map { rank in
            let json = #"{"rank": \#(rank), "package": \#(rank % 3), "replica": 0}"#
            return try JSONDecoder().decode(Placement.Worker.self, from: Data(json.utf8))
        }
        #expect(try groups() == [[0, 3], [1, 4], [2, 5]])
    }
}
