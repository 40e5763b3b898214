import Datasets
import Measurement
import Messaging
import Objectives
import Platform
import TestSupport
import Testing

@testable import Training

/// Tests runs whose ranks are spread over processes. Threads with their own links stand in for the processes.
@Suite struct ProcessRunTests {
    /// Trains with 4 workers in 3 processes of 2 ranks. Each process makes its own problem. Process `stopping` has had a signal.
    static func result(
        _ options: TrainingOptions, stopping: Int? = nil, checkpoint: (@Sendable (RunRecord) -> Void)? = nil,
        problem: @escaping @Sendable (_ process: Int) throws -> any MinibatchProblem = { _ in try problem() }
    ) throws -> TrainingResult {
        let results = try onProcesses(3, ranksEach: 2) { layout -> TrainingResult? in
            var options = options
            options.clock.processes = layout
            let stop = StopRequest()
            if layout.group.process == stopping { stop.request() }
            let run = try TrainingRun(
                problem: problem(layout.group.process), workers: 4, team: team(1), options: options, stop: stop)
            run.checkpoint = checkpoint
            if layout.group.isLeader { return try run.run() }
            try run.follow()
            return nil
        }
        return try #require(try results.map { try $0.get() }[0])
    }

    static func problem() throws -> LinearProblem {
        LinearProblem(objective: LinearObjective(), train: try classificationRows(512))
    }

    static func options(_ algorithm: String) throws -> TrainingOptions {
        var options = TrainingOptions(try Algorithm.list(parsing: algorithm)[0])
        options.epochs = 2
        options.batchSize = 16
        options.stepSize = StepSize(0.05)
        return options
    }

    private static let messageAlgorithms = Algorithm.builtIn.map { $0.facts }.filter {
        $0.options.contains(.clock) && $0.name != "lars"
    }

    @Test(arguments: messageAlgorithms.map(\.name))
    func `every algorithm learns, and the deterministic ones give the results of one process`(name: String) throws {
        var options = try Self.options(name)
        let found = try Self.result(options)
        #expect(found.record.status == .completed)
        #expect(found.record.points.last!.loss < found.record.points[0].loss)
        // Skip the comparison for these algorithms. In one process they update a shared model, which rounds
        // differently.
        let stepsInPlace = ["sgd", "minibatch-sgd", "delayed-sgd"].contains(name)
        if options.algorithm.facts.isRacing || stepsInPlace { return }
        if found.record.exchange?.collective == "ring-allreduce" { options.exchange.collective = "ring-allreduce" }
        #expect(found.record.exchange?.collective != "direct")
        let native = try TrainingRun(problem: Self.problem(), workers: 4, options: options).run()
        #expect(found.parameters == native.parameters)
        #expect(found.record.points.map(\.loss) == native.record.points.map(\.loss))
        #expect(found.record.points.map(\.consensusDistance) == native.record.points.map(\.consensusDistance))
        // Only messages between processes leave out their zeros.
        if found.record.exchange?.codec != "nonzeros" {
            #expect(found.record.exchange?.compressionRatio == native.record.exchange?.compressionRatio)
        }
        for name in ["omegaNormSquared", "mixingToSteps"] {
            let (own, other): (Double?, Double?) = (
                found.record.exchange?.figures[name], native.record.exchange?.figures[name]
            )
            #expect(abs((own ?? 0) - (other ?? 0)) <= 1e-12 * (other ?? 0))
        }
    }

    @Test func `fragments of diloco give the results of one process`() throws {
        var options = try Self.options("diloco:fragments=3,delay=2")
        options.exchange.collective = "direct"
        let native = try TrainingRun(problem: Self.problem(), workers: 4, options: options).run()
        #expect(try Self.result(options).parameters == native.parameters)
    }

    @Test func `evaluations change nothing, and each is saved`() throws {
        var options = try Self.options("dsgd")
        options.evaluationsPerEpoch = 0
        let plain = try Self.result(options)
        options.evaluationsPerEpoch = 4
        let saved = Locked<[Int]>([])
        let evaluated = try Self.result(
            options, checkpoint: { record in saved.withLock { $0.append(record.points.count) } })
        #expect(evaluated.parameters == plain.parameters)
        #expect(evaluated.record.exchange?.bytesPerIteration == plain.record.exchange?.bytesPerIteration)
        #expect(saved.withLock { $0 } == Array(1...9))
    }

    @Test(arguments: [RowOrder.shuffled, .shuffleOnce, .withReplacement])
    func `a process frees only rows that it does not visit`(order: RowOrder) throws {
        // Each worker's chunks of 256 rows fill several pages.
        @Sendable func wide() throws -> LinearProblem {
            LinearProblem(objective: LinearObjective(loss: .squared), train: try regressionRows(2_048, features: 200))
        }
        var options = try Self.options("gradient-aggregation")
        options.order = order
        options.batchSize = 128
        options.stepSize = StepSize(0.005)
        options.exchange.collective = "direct"
        let native = try TrainingRun(problem: wide(), workers: 4, options: options).run()
        options.attached.isOnlyRun = true
        let problems = try (0..<3).map { _ in try wide() }
        #expect(try Self.result(options, problem: { problems[$0] }).parameters == native.parameters)
        let kept = problems.map { problem in
            (0..<2_048).count { problem.train.features(ofRow: $0).contains { $0.value != 0 } }
        }
        // Process 0 evaluates, and process 2 runs no rank.
        #expect(kept[0] == 2_048 && kept[2] < 50)
        if order != .shuffled { #expect(order == .shuffleOnce ? kept[1] < 50 : kept[1] == 2_048) }
    }

    @Test func `files of different sizes count by their rows`() throws {
        let (all, cuts) = (try classificationRows(96), [0..<32, 32..<96, 0..<7])
        let files = try cuts.map { rows in
            try SparseDataset(
                featureCount: all.featureCount,
                rows: rows.map { (all.label(ofRow: $0), all.features(ofRow: $0).map { ($0.index, $0.value) }) })
        }
        // A minibatch has all rows of its worker, once or twice. So each step is one of gradient descent.
        var options = try Self.options("gradient-aggregation")
        options.batchSize = 32
        options.order = .sequential
        options.epochs = 3
        options.gradientNorm = .every
        options.attached.files = files.map(\.recordSummary)
        let found = try Self.result(options, problem: { LinearProblem(objective: LinearObjective(), train: files[$0]) })
        let descent = try train(all) {
            $0.algorithm = .gd
            $0.epochs = 3
            $0.stepSize = StepSize(0.05)
            $0.gradientNorm = .every
        }
        #expect(found.record.train.rows == 96)
        #expect(found.record.points.count == descent.record.points.count)
        for (own, other) in zip(found.record.points, descent.record.points) {
            #expect(abs(own.loss - other.loss) < 1e-6)
            #expect(abs(own.gradientNormSquared! - other.gradientNormSquared!) < 1e-7)
        }
    }

    @Test func `processes that start from different models do not train`() throws {
        let results = try onProcesses(2) { layout in
            var options = try Self.options("dsgd")
            options.clock.processes = layout
            options.startParameters = Array(repeating: Float(layout.group.process), count: 41)
            _ = try TrainingRun(problem: Self.problem(), workers: 2, team: team(1), options: options)
        }
        for result in results { #expect(#expect(throws: InputError.self) { try result.get() }?.place == "process 1") }
    }

    @Test func `a run with more ranks than the processes hold is refused`() throws {
        let error = #expect(throws: InputError.self) { try Self.result(Self.options("asgd:servers=3")) }
        #expect(error?.found.hasPrefix("needs 7 ranks for 4 workers, but the processes have only 6") == true)
    }

    /// Rows with the single feature 1, and the same target.
    private static func rows(_ count: Int, target: Float) throws -> LinearProblem {
        let rows: [(label: Float, features: [(UInt32, Float)])] = Array(repeating: (target, [(0, 1)]), count: count)
        return LinearProblem(
            objective: LinearObjective(loss: .squared, intercept: false),
            train: try SparseDataset(featureCount: 1, rows: rows))
    }

    @Test(arguments: [
        "local-sgd", "slow-momentum:beta=0.2", "diloco:momentum=0.2", "local-sgd:period=adaptive,first=8",
        "local-sgd:period=1000", "local-sgd:participants=0.99",
    ])
    func `models of unequal files are averaged by rows`(algorithm: String) throws {
        var options = try Self.options(algorithm)
        options.epochs = 12
        options.batchSize = 2
        options.stepSize = StepSize(0.5)
        let files = try [Self.rows(90, target: 0), Self.rows(10, target: 10), Self.rows(2, target: 99)]
        options.attached.files = files.map(\.summary.train)
        let found = try Self.result(options, problem: { files[$0] })
        #expect(abs(found.parameters[0] - 1) < 1e-3)
    }

    @Test func `a stopped worker of another process is not in the kept model`() throws {
        var options = try Self.options("dsgd")
        options.faults = try Faults(parsing: "stop:3:0:100000", ranks: 4, seed: 1)
        let native = try TrainingRun(problem: Self.problem(), workers: 4, options: options).run()
        #expect(try Self.result(options).parameters == native.parameters)
    }

    @Test func `all processes learn of the machine with the most workers for each CPU`() throws {
        // Each process is a machine. The last one has only a server.
        let cpus = [[0, 1, 2, 3], [4, 5], [0]]
        let found = try onProcesses(3, ranksEach: 3) { try $0.workersPerCPU(among: 6, on: cpus[$0.group.process]) }
        #expect(try found.map { try $0.get() } == [1.5, 1.5, 1.5])
    }
}
