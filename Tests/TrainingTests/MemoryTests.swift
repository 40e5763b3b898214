import Collectives
import Compression
import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import Testing

@testable import Training

/// Tests the memory estimate that a run makes before it allocates.
@Suite struct MemoryTests {
    /// Rows with three features each, far apart.
    private func rows(_ count: Int, features: Int) throws -> SparseDataset {
        try SparseDataset(
            featureCount: features,
            rows: (0..<count).map { row in
                let places = [
                    row * 7 % (features / 3), features / 2 + row * 3 % (features / 3), features - 1 - row % 5,
                ]
                return (row.isMultiple(of: 2) ? 1 : -1, places.map { (UInt32($0), Float(1 + row % 3)) })
            })
    }

    // MARK: Refusals

    /// A problem whose model fits into no machine. Nothing may touch it.
    private final class LargeProblem: MinibatchProblem {
        let parameterCount: Int
        init(_ parameterCount: Int) { self.parameterCount = parameterCount }

        var rowCount: Int { 100_000 }
        var automaticStepSize: Double { 1 }
        var summary: ProblemSummary {
            let size = ProblemSummary.Rows(name: "large", rows: rowCount, features: 1, nonzeros: rowCount)
            return ProblemSummary(objective: "none", l2: 0, intercept: false, train: size)
        }
        func initialParameters(seed: UInt64) -> [Float] { fatalError("x_0 was requested") }
        func makeGradients(batchSize: Int) -> any MinibatchGradients { None() }
        func makeEvaluator(team: WorkerTeam) -> any ProblemEvaluator { None() }

        private final class None: MinibatchGradients, ProblemEvaluator {
            func gradient(at x: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
                fatalError("a gradient was computed")
            }
            func evaluate(
                _ x: Span<Float>, _ figures: EvaluationFigures, gradient: inout [Double]
            ) -> (train: Evaluation?, test: Evaluation?, penalty: Double) { fatalError("x was evaluated") }
        }
    }

    @Test(arguments: [
        "gradient-aggregation", "csgd", "dsgd", "choco-sgd", "local-sgd", "asgd", "asgd:servers=3,pipelined=2",
        "ad-psgd", "backup-workers",
    ])
    func `a run that does not fit is refused before it takes memory, on every clock`(name: String) throws {
        let cost = try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0)
        let resident = residentMemoryBytes()
        // 2^38 floats are a terabyte. 10,000 workers have five terabytes in vectors of 2^27 floats.
        for (clock, workers, parameters) in [
            (FabricClock.native, 4, 1 << 38), (.wall(cost), 4, 1 << 38), (.virtual(cost), 4, 1 << 38),
            (.virtual(cost), 10_000, 1 << 27),
        ] where parameters < 1 << 32 || !name.hasPrefix("c") {  // codecs take fewer than 2^32 floats
            var options = TrainingOptions(try Algorithm(parsing: name))
            options.clock.kind = clock
            options.batchSize = 1
            let error = #expect(throws: InputError.self) {
                try TrainingRun.check(
                    problem: LargeProblem(parameters), workers: workers, evaluators: 1, options: options)
            }
            #expect(error?.place == "large" && error?.found.hasPrefix("a model of \(parameters) parameters") == true)
            #expect(error?.expected.contains("free memory") == true)
            let team = try team(clock.isVirtual ? 1 : workers)
            #expect(throws: InputError.self) {
                try TrainingRun(problem: LargeProblem(parameters), workers: workers, team: team, options: options)
            }
        }
        // The limit is generous because other tests allocate memory at the same time.
        #expect(residentMemoryBytes() - resident < 4 << 30)
    }

    @Test func `a recorded order that does not fit into memory is refused with the name of its option`() throws {
        let problem = LinearProblem(objective: LinearObjective(), train: try rows(300, features: 20))
        var options = TrainingOptions(Algorithm(ASGD.self))
        options.epochs = 1_000_000_000
        try TrainingRun.check(problem: problem, workers: 2, evaluators: 1, options: options)
        options.recordsOrder = true
        let error = #expect(throws: InputError.self) {
            try TrainingRun.check(problem: problem, workers: 2, evaluators: 1, options: options)
        }
        #expect(error?.place == "--record-order" && error?.found.hasPrefix("300000000000 updates") == true)
    }

    // MARK: What is counted

    @Test(arguments: [
        "dsgd", "push-sum", "relay-sum:topology=path", "d2", "gradient-tracking", "exact-diffusion",
        "quasi-global-momentum", "choco-sgd", "choco-sgd:topology=torus", "dcd-psgd", "ecd-psgd", "deep-squeeze",
        "moniqua", "slow-momentum", "diloco", "easgd", "asgd:servers=2,pipelined=2", "delayed-sgd", "csgd", "ec-sgd",
    ]) func `algorithms allocate their vectors before the run, which counts them`(name: String) throws {
        let problem = ObservedProblem(TargetProblem(rows: 9, width: 9_000))
        var options = TrainingOptions(try Algorithm(parsing: name))
        options.epochs = 1
        options.batchSize = 1
        options.order = .sequential
        let training = try trainingRun(problem, workers: 9, options)
        let largest = Locked(0)
        for observer in problem.observers {
            // Runs on the rank's own thread, which counts what the rank's program has allocated.
            observer.beforeGradient = { if $0 == 0 { largest.withLock { $0 = max($0, MemoryCount.bytes) } } }
        }
        _ = try training.run()
        #expect(largest.withLock { $0 } < 4 * 9_000)
    }

    /// Allocates a vector in `prepare`, and states `stated` bytes.
    private struct StatingAlgorithm: MessageAlgorithm {
        static let facts = AlgorithmFacts(name: "stating", summary: "", section: "", evaluates: .mean)
        var stated = 0
        init(stated: Int) { self.stated = stated }
        init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {}
        func memoryBytes(rank: Int) -> Int { stated }
        func prepare(_ worker: RankWorker) throws(InputError) { try worker.allocate(1) }
        func run(_ worker: RankWorker, over communicator: Communicator) throws {}
    }

    @Test func `what an algorithm states counts only if it is more than it has prepared`() throws {
        let plan = try RunPlan.checked(
            TargetProblem(rows: 9, width: 9_000), workers: 3, TrainingOptions(Algorithm(StatingAlgorithm.self)))
        func bytes(_ stated: Int) throws -> Int {
            let before = MemoryCount.bytes
            let ranks = try RankPlan(plan, StatingAlgorithm(stated: stated), StepSize(1))
            let workers = try RankWorker.all(of: ranks, nil, placement: nil)
            return withExtendedLifetime(workers) { MemoryCount.bytes - before }
        }
        let vector = Vector.byteCount(of: 9_000)
        #expect(try bytes(vector) == bytes(0) && bytes(vector + 1_000) == bytes(0) + 3_000)
    }

    @Test(
        arguments: [("hogwild", 1), ("hogwild:state=own", 2), ("asgd", 1), ("gradient-aggregation", 2)],
        [("adagrad", 1), ("adam:lazy=yes", 2)])
    func `the count includes the optimizer's state`(
        algorithm: (name: String, states: Int), optimizer: (name: String, floats: Int)
    ) throws {
        let features = 1 << 20
        let problem = try SoftmaxProblem(l2: 0, train: skewedRows(48, features: features, classes: 3))
        func bytes(_ options: TrainingOptions) throws -> Int {
            let parts = try RunParts.check(problem, workers: 2, options)
            let evaluators = try team(2)
            let before = MemoryCount.bytes
            let run = try parts.layOut(team: evaluators, ranks: nil, stop: StopRequest())
            return withExtendedLifetime(run) { MemoryCount.bytes - before }
        }
        let plain = try bytes(optimizing(String(algorithm.name.prefix { $0 != ":" }), with: "sgd"))
        let added = try bytes(optimizing(algorithm.name, with: optimizer.name)) - plain
        let vectors = Double(added) / Double(4 * problem.parameterCount)
        #expect(abs(vectors - Double(algorithm.states * optimizer.floats)) < 0.2)
    }

    @Test func `the count includes the records of every update`() throws {
        let problem = TargetProblem(rows: 3_000, width: 640)
        func bytes(
            _ name: String, epochs: Int = 10, _ change: (inout TrainingOptions) -> Void = { _ in }
        ) throws -> Int {
            var options = TrainingOptions(try Algorithm(parsing: name))
            options.epochs = epochs
            options.batchSize = 1
            change(&options)
            let plan = try RunPlan.checked(problem, workers: 4, options)
            let made = try options.algorithm.make(for: plan) as! any MessageAlgorithm
            let before = MemoryCount.bytes
            try MemoryBudget(plan: RankPlan(plan, made, StepSize(1))).count(evaluators: 1) {}
            return MemoryCount.bytes - before
        }
        let entries = 30_000 * MemoryLayout<UpdateLogEntry>.stride
        for (name, windows) in [("asgd", 1), ("asgd:servers=4", 4), ("rennala-sgd:batch=3", 1)] {
            let plain = try bytes(name)
            // At the end, the logs of all workers, the merged log and the sorted log exist at the same time.
            let logged = try bytes(name) { $0.keepsUpdateLog = true } - plain
            #expect((3 * windows * entries...6 * windows * entries).contains(logged), "\(name): \(logged)")
            let traced = try bytes(name) { $0.keepsComputeTrace = true } - plain
            #expect((30_000 * 30...30_000 * 80).contains(traced), "\(name): \(traced)")
        }
        let more = try bytes("asgd", epochs: 20) { $0.recordsOrder = true }
        let fewer = try bytes("asgd") { $0.recordsOrder = true }
        #expect(more - fewer >= 3 * entries)
    }

    @Test func `the peak includes the memory used for reading the data`() {
        // Other tests run meanwhile and can raise the peak, so it is read first. The kernel counts pages only
        // approximately, so a later reading can be a little lower.
        let peak = peakMemoryBytes() / 10 * 9
        #expect(MemoryEstimate().peakBytes >= peak && peakMemoryBytes() >= residentMemoryBytes() / 2)
    }

    @Test func `a linear model, its kept copy and its result take 12 bytes per feature`() throws {
        let features = 3_000_000
        let train = try rows(100, features: features)
        let team = try team(1)
        for algorithm in [Algorithm.sgd, .hogwild] {
            var options = TrainingOptions()
            options.algorithm = algorithm
            options.epochs = 1
            let before = MemoryCount.bytes
            let problem = LinearProblem(objective: LinearObjective(), train: train)
            let run = try TrainingRun(problem: problem, workers: 1, team: team, options: options)
            // The gradient norm temporarily needs 16 MiB more, or 2 bytes per feature for very large models.
            #expect(MemoryCount.bytes - before <= 12 * features + 300_000)
            #expect(
                LinearEvaluator.gradientNormBytes(rowCount: 100, features: 100 * features) <= 2 * 100 * features + 8_192
            )
            withExtendedLifetime(run) {}
        }
    }

    @Test func `the gradient norm matches the gradient, for any number of workers`() throws {
        // The first case has more features than one window.
        for (loss, features) in [(LossKind.logistic, 2_200_000), (.hinge, 3_000), (.squared, 3_000)] {
            let train = try rows(300, features: features)
            let objective = LinearObjective(loss: loss, l2: 0.01)
            let evaluator = try LinearEvaluator(data: train, objective: objective, features: train.featureCount)
            let model = try SharedParameters(count: train.featureCount + 1)
            for j in stride(from: 0, to: model.count, by: 97) { model[j] = Float(j % 7) - 3 }
            var gradient = [Double](repeating: 0, count: model.count)
            try evaluator.gradient(of: model, team: team(1), into: &gradient)
            let expected = gradient.reduce(0) { $0 + $1 * $1 }
            let found = try [1, 3, 20].map { try evaluator.gradientNormSquared(of: model, team: team($0)) }
            #expect(abs(found[0] - expected) <= 1e-12 * expected && found.allSatisfy { $0 == found[0] })
        }
    }

    @Test func `a memory estimate that overflows becomes the largest integer and is refused`() throws {
        var estimate = MemoryEstimate()
        estimate.add(1 << 62, times: 3)
        estimate.add(1)
        #expect(estimate.bytes == .max && estimate.peakBytes == .max)
        #expect(throws: InputError.self) { try estimate.requireFit(at: "x", "much") }
        try MemoryEstimate().requireFit(at: "x", "nothing")
    }
}
