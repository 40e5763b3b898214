import Collectives
import Compression
import Datasets
import Measurement
import Messaging
import Objectives
import Platform
import RatingFixtures
import SwitchModel
import Testing

@testable import Training

/// A problem whose minibatches seem so long that all steps on it are dense. Its messages may still be lists.
struct WithDenseSteps: MinibatchProblem {
    private struct LongRows: ListsGradients {
        let rows: any ListsGradients

        var listShape: GradientListShape {
            var shape = rows.listShape
            shape.entriesPerRow = 1e12
            return shape
        }

        var storedRows: SparseDataset? { rows.storedRows }
        func makePass(_ setup: PassSetup) throws(InputError) -> any MinibatchPass { try rows.makePass(setup) }
    }

    let problem: any MinibatchProblem
    /// Whether to hide the rows, too. Otherwise single rows, and steps that spread a penalty, stay sparse.
    private let hidesRows: Bool

    init(_ problem: any MinibatchProblem, hidesRows: Bool = true) {
        self.problem = problem
        self.hidesRows = hidesRows
    }

    var capabilities: ProblemCapabilities {
        var own = problem.capabilities
        own.inPlace = GradientProblem(problem)
        own.linear = nil
        if hidesRows { own.sparseRows = nil }
        own.listedRows = own.listedRows.map(LongRows.init)
        return own
    }

    var parameterCount: Int { problem.parameterCount }
    var rowCount: Int { problem.rowCount }
    var hasSparseGradients: Bool { problem.hasSparseGradients }
    var hasPenalty: Bool { problem.hasPenalty }
    var automaticStepSize: Double { problem.automaticStepSize }
    var summary: ProblemSummary { problem.summary }
    func initialParameters(seed: UInt64) -> [Float] { problem.initialParameters(seed: seed) }

    func makeGradients(batchSize: Int) throws(InputError) -> any MinibatchGradients {
        try problem.makeGradients(batchSize: batchSize)
    }

    func makeEvaluator(team: WorkerTeam) throws(InputError) -> any ProblemEvaluator {
        try problem.makeEvaluator(team: team)
    }
}

/// Sparse steps give the model of dense steps.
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

    private func expectClose(_ a: [Float], _ b: [Float], _ note: Comment) {
        let largest = b.map(abs).max() ?? 0
        #expect(largest > 0.01 && zip(a, b).allSatisfy { abs($0 - $1) <= 2e-5 * largest }, note)
    }

    /// Trains both ways and compares. Returns the models of the ranks that took sparse steps.
    @discardableResult private func compare(_ problem: any MinibatchProblem, workers: Int, _ options: TrainingOptions)
        throws -> [[Float]]
    {
        let facts = options.algorithm.facts
        let dense = WithDenseSteps(problem, hidesRows: !facts.stepsAlongSum && !facts.canUse(.codec))
        let runs = try [problem, dense].map { try trainingRun($0, workers: workers, options) }
        let results = try runs.map { try $0.run() }
        let note: Comment = "\(options.algorithm), N = \(workers)"
        #expect(runs.map(\.computesSparseGradients) == [true, false], note)
        expectClose(results[0].parameters, results[1].parameters, note)
        // With importance sampling, the dense run also sends dense messages.
        if case .importance = options.orderVariant { return Array(runs[0].replicas.prefix(workers)) }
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
        for workers in [2, 5] {
            try compare(LinearProblem(objective: LinearObjective(l2: 4), train: Self.rows), workers: workers, options)
        }
        options.epochs = 8
        try compare(SoftmaxProblem(l2: 4, train: skewedRows(96, features: 3_000, classes: 3)), workers: 5, options)
    }

    @Test(arguments: [("dsgd:order=mix-step", 3), ("local-sgd:period=2", 5), ("backup-workers:take=2", 5)])
    func `a penalty that would not shrink all models alike takes dense steps`(algorithm: String, workers: Int) throws {
        let options = try options(algorithm, clock: "virtual")
        let models = try [problem("penalty"), WithDenseSteps(problem("penalty"))].map {
            try trainingRun($0, workers: workers, options).run()
        }
        expectClose(models[0].parameters, models[1].parameters, "\(algorithm)")
    }

    @Test func `lists travel between processes`() throws {
        let options = try options("gradient-aggregation", clock: "native", collective: "ring-allreduce")
        let result = try ProcessRunTests.result(options, problem: { _ in try problem("penalty") })
        let expected = try trainingRun(WithDenseSteps(problem("penalty")), workers: 4, options).run()
        expectClose(result.parameters, expected.parameters, "processes")
        var simulated = options
        simulated.clock = clockOptions("virtual")
        #expect(try trainingRun(problem("penalty"), workers: 4, simulated).run().parameters == result.parameters)
    }

    @Test(arguments: ["linear", "penalty", "softmax", "ratings"], [1, 2, 3, 8, 33])
    func `owners of one model give the model of the ring, and repeat their bits`(kind: String, workers: Int) throws {
        let problem = try problem(kind)
        func run(_ clock: String, _ collective: String?) throws -> (x: [Float], isShared: Bool) {
            var options = try options("gradient-aggregation", clock: clock, collective: collective)
            options.epochs = 3
            options.evaluationsPerEpoch = 1
            let run = try trainingRun(problem, workers: workers, options)
            return (try run.run().parameters, workers > 1 && run.ranks.allSatisfy { $0.x === run.ranks[0].x })
        }
        let owned = try run("native", nil)
        #expect(owned.isShared == (workers >= 4))
        #expect(try run("native", nil).x == owned.x)
        expectClose(owned.x, try run("native", "ring-allreduce").x, "ring")
        expectClose(owned.x, try run("virtual", nil).x, "virtual")
    }

    @Test(arguments: ["weight decay", "clipping", "importance", "large batch"], ["linear", "softmax"])
    func `ordinary options keep the steps sparse`(option: String, kind: String) throws {
        let isLarge = option == "large batch"
        let rows = try skewedRows(
            isLarge ? 2_200 : 96, features: isLarge ? 150_000 : 6_000, classes: kind == "linear" ? 2 : 3)
        let problem: any MinibatchProblem =
            kind == "linear"
            ? LinearProblem(objective: LinearObjective(), train: rows) : try SoftmaxProblem(l2: 0, train: rows)
        let runs = [
            ("gradient-aggregation", "native"), ("gradient-aggregation", "virtual"), ("local-sgd:period=2", "native"),
        ]
        for (algorithm, clock) in runs.prefix(isLarge ? 1 : 3) {
            var options = try options(algorithm, clock: clock)
            switch option {
            case "weight decay": options.stepRule.weightDecay = 0.05
            case "clipping": options.stepRule.clipNorm = 0.5
            case "importance":
                options.order = .withReplacement
                options.orderVariant = .importance
            default:
                options.batchSize = 1_025
                options.epochs = 4
            }
            try compare(problem, workers: isLarge ? 2 : 4, options)
        }
    }

    @Test(arguments: ["asgd", "dc-asgd", "rennala-sgd", "ringmaster-asgd", "delayed-sgd"], [2, 3])
    func `servers give the model and modelled times of dense gradients`(algorithm: String, classes: Int) throws {
        let rows = try skewedRows(96, features: 3_000, classes: classes)
        let problem: any MinibatchProblem =
            classes == 2
            ? LinearProblem(objective: LinearObjective(), train: rows) : try SoftmaxProblem(l2: 0, train: rows)
        for batchSize in [1, 3] {
            var options = try options(algorithm, clock: "virtual")
            options.batchSize = batchSize
            let workers = algorithm == "delayed-sgd" ? 1 : 3
            try compare(problem, workers: workers, options)
        }
    }

    @Test(
        arguments: ["fedavg:period=2", "fedavg:local-epochs=1,participants=0.5,outer-step=0.7"], ["native", "virtual"])
    func `federated rounds of lists give the dense model`(algorithm: String, clock: String) throws {
        let rows = try skewedRows(97, features: 1 << 18)
        var options = try options(algorithm, clock: clock)
        options.epochs = 2
        // The largest penalty shrinks the model so fast that its factor must be multiplied in.
        for l2 in [0, 1e-2, 2] {
            try compare(LinearProblem(objective: LinearObjective(l2: l2), train: rows), workers: 4, options)
        }
    }

    /// On the virtual clock, all clients train in one copy of the model. Threads have one copy for each core.
    @Test(arguments: [0, 2.0])
    func `many clients share a few copies of the model, which changes no bit`(l2: Double) throws {
        let problem = LinearProblem(objective: LinearObjective(l2: l2), train: try skewedRows(400, features: 1 << 16))
        let algorithm = "fedavg:period=8,participants=0.8"
        var simulated = try options(algorithm, clock: "virtual")
        simulated.epochs = 12
        try compare(problem, workers: 50, simulated)
        var native = simulated
        native.clock = clockOptions("native")
        let models = try [simulated, native].map { try trainingRun(problem, workers: 50, $0).run().parameters }
        #expect(models[0] == models[1])
    }

    @Test(arguments: ["weight decay", "importance"]) func `delayed lists give the dense model`(option: String) throws {
        var options = try options("delayed-sgd:law=uniform:0-3", clock: "native")
        if option == "weight decay" {
            options.stepRule.weightDecay = 0.05
        } else {
            options.order = .withReplacement
            options.orderVariant = .importance
        }
        try compare(problem(), workers: 1, options)
    }

    @Test(
        arguments: ["nonzeros", "top-k:k=5", "top-k:k=400", "nonzeros+bf16", "top-k:k=9+bf16"],
        ["multi-server", "parameter-server", "ring-allreduce", "natural"])
    func `codecs that read lists send the messages of dense vectors`(codec: String, collective: String) throws {
        for (kind, workers, hasFeedback) in [("linear", 1, true), ("linear", 3, false), ("wide", 3, true)] {
            let rows = try skewedRows(96, features: 60_000, classes: kind == "linear" ? 2 : 3)
            let problem: any MinibatchProblem =
                kind == "linear"
                ? LinearProblem(objective: LinearObjective(), train: rows) : try SoftmaxProblem(train: rows)
            var options = try options("csgd", clock: "virtual", collective: collective)
            options.batchSize = 1
            options.stepSize = StepSize(0.25, decay: 0.5)
            options.epochs = 2
            options.exchange.codec = try CodecConfiguration(parsing: codec)
            options.exchange.hasErrorFeedback = hasFeedback
            options.exchange.allowsBias = !hasFeedback
            let runs = try [problem, WithDenseSteps(problem)].map { try trainingRun($0, workers: workers, options) }
            let results = try runs.map { try $0.run() }
            #expect(runs.map(\.computesSparseGradients) == [true, false])
            let losses = results.map { $0.record.points.last!.loss }
            #expect(abs(losses[0] - losses[1]) < 0.01 && losses[0] < results[0].record.points[0].loss)
            // Ties and coarse rounding would turn a difference in the last bit of a gradient into a large one.
            if codec == "nonzeros" { expectClose(results[0].parameters, results[1].parameters, "\(kind)") }
            if codec.hasPrefix("top-k") {
                #expect(results[0].record.points.last?.seconds == results[1].record.points.last?.seconds)
            }
        }
    }

    @Test(arguments: [nil, "ring-allreduce", "recursive-doubling", "halving-doubling", "tree-allreduce"] as [String?])
    func `a penalty, an optimizer and unused features do not change what is sent`(collective: String?) throws {
        func bytes(features: Int = 6_000, l2: Double = 0, _ change: (inout TrainingOptions) -> Void = { _ in }) throws
            -> Double
        {
            let rows = try SparseDataset(
                featureCount: features,
                rows: (0..<96).map { (row: Int) -> (Float, [(UInt32, Float)]) in
                    // Terms of equal size, such as those of an intercept, could cancel. A sum of 0 is not sent.
                    let value = Float(Double(row) + 0.137).squareRoot() / 10
                    let features = (0..<20).map { (k: Int) in UInt32(300 * k + row * (k + 1) % 300) }
                    return (row % 3 == 0 ? 1 : -1, features.map { ($0, value) })
                })
            var options = try options("gradient-aggregation", clock: "virtual", collective: collective)
            options.batchSize = 6
            change(&options)
            let problem = LinearProblem(objective: LinearObjective(l2: l2, intercept: false), train: rows)
            return try #require(trainingRun(problem, workers: 8, options).run().record.exchange?.bytesPerIteration)
        }
        let plain = try bytes()
        #expect(try bytes(l2: 0.01) == plain)
        #expect(try bytes(l2: 0.01) { $0.stepRule.momentum = 0.9 } == plain)
        // The larger model takes sparse steps. Its chunks divide the rows differently.
        if collective == "recursive-doubling" { #expect(try bytes(features: 60_000) == plain) }
        #expect(try bytes { $0.exchange.sendsZeros = true } > 2 * plain)
    }

    @Test(arguments: ["gradient-aggregation", "global-replica"], ["penalty", "softmax", "network"])
    func `a penalty after the sum gives the model of a penalty in each gradient`(algorithm: String, kind: String) throws
    {
        let problem =
            kind == "network" ? try sparseNetwork(rows: 96, features: 3_000, hidden: [4], l2: 0.05) : try problem(kind)
        var options = try options(algorithm, clock: "virtual")
        options.stepRule.momentum = 0.5
        let runs = try [problem, WithDenseSteps(problem)].map { try trainingRun($0, workers: 3, options) }
        let penalties = runs.map { ($0.runner as! RankRunner).group.local.plan.penaltyAfterSum }
        #expect(penalties == [0.05, 0])
        expectClose(try runs[0].run().parameters, try runs[1].run().parameters, "\(kind)")
    }
}

extension TrainingRun {
    /// Whether no rank has computed a dense gradient, or would do so.
    var computesSparseGradients: Bool {
        let plan = (runner as! RankRunner).group.local.plan
        return plan.takesSparseSteps
    }
}
