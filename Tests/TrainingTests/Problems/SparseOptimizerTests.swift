import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import Testing

@testable import Training

/// Optimizers on lists of coordinates and in shared memory, compared with their steps on whole vectors.
@Suite struct SparseOptimizerTests {
    private func model(_ problem: any MinibatchProblem, workers: Int = 1, _ options: TrainingOptions) throws -> [Float]
    {
        try trainingRun(problem, workers: workers, options).run().parameters
    }

    /// The model from a problem that hides its sparse rows.
    private func denseModel(_ problem: any MinibatchProblem, workers: Int = 1, _ options: TrainingOptions) throws
        -> [Float]
    {
        var options = options
        options.startParameters = problem.initialParameters(seed: options.seed)
        var dense = problem
        if options.stepRule.optimizer.isLazy, let rows = problem.capabilities.sparseRows {
            dense = WithMarkedGradients(problem: rows)
        }
        return try model(GradientProblem(dense), workers: workers, options)
    }

    private func expectClose(_ found: [Float], _ expected: [Float], _ problem: any MinibatchProblem) {
        let error = expected.map(Double.init).distance(to: found)
        #expect(error < 1e-3, "\(problem.summary.objective)")
    }

    @Test(
        arguments: [
            "asgd", "ssp", "dc-asgd", "rennala-sgd", "ringmaster-asgd", "delayed-sgd", "gradient-aggregation",
            "model-aggregation", "backup-workers", "local-sgd:period=2", "dsgd:period=2",
        ], sparseOptimizers)
    func `ranks get the model of dense steps`(algorithm: String, optimizer: String) throws {
        var options = try optimizing(algorithm, with: optimizer, batchSize: 2)
        try options.useFreeNetwork()
        let workers = options.algorithm.facts.isSerial ? 1 : 3
        for problem in try sparseProblems() {
            try expectClose(
                model(problem, workers: workers, options), denseModel(problem, workers: workers, options), problem)
        }
    }

    @Test(
        arguments: sparseOptimizers + OptimizerKind.builtIn.map(\.facts.name) + [
            "adam:bias-correction=no,epsilon=0.1,weight-decay=0.1", "adamw:weight-decay=0.1",
        ], [nil, 0.3] as [Double?])
    func `one worker in shared memory gets the model of a server`(optimizer: String, clipNorm: Double?) throws {
        for (algorithm, batchSize) in [("sgd", 1), ("hogwild:atomic=yes", 1), ("hogwild", 4)] {
            var options = try optimizing(algorithm, with: optimizer, batchSize: batchSize)
            options.stepRule.clipNorm = clipNorm
            var ofServer = options
            ofServer.algorithm = try Algorithm(parsing: "asgd")
            for problem in try sparseProblems() {
                try expectClose(model(problem, options), denseModel(problem, ofServer), problem)
            }
        }
    }

    @Test(arguments: [1, 4]) func `rows with all features have the whole penalty`(batchSize: Int) throws {
        let rows = try SparseDataset(
            featureCount: 5,
            rows: (0..<12).map { row -> (Float, [(UInt32, Float)]) in
                let values = (0..<5).map { j in (UInt32(j), 1 / Float(1 + j + row)) }
                return (row % 3 == 0 ? -1 : 1, values)
            })
        let classes = try rows.classified(as: nil)
        let perceptron = try MultilayerPerceptron(
            inputs: 5, hidden: [3], outputs: 1, activation: .tanh, loss: .squared, l2: 0.5)
        let problems: [any MinibatchProblem] = [
            LinearProblem(objective: LinearObjective(l2: 0.5), train: rows),
            try SoftmaxProblem(l2: 0.5, train: classes),
            try SparseNetworkProblem(SparseNetwork(perceptron, features: 5), train: rows),
        ]
        let options = try optimizing("hogwild", with: "adagrad:initial-sum=0.1", batchSize: batchSize)
        for problem in problems { try expectClose(model(problem, options), denseModel(problem, options), problem) }
    }

    @Test func `hogwild and asgd spread a penalty alike`() throws {
        for problem in try sparseProblems(l2: 0.1) {
            let expected = try model(problem, optimizing("asgd", with: "adagrad"))
            try expectClose(model(problem, optimizing("hogwild", with: "adagrad")), expected, problem)
        }
    }

    /// The first step moves the weight to 2. The hinge loss then has the derivative 0, and only the velocity moves it.
    @Test(arguments: ["hogwild", "asgd", "asgd:servers=2", "rennala-sgd", "gradient-aggregation"], [2, 500])
    func `a lazy step moves a touched coordinate whose gradient is 0`(algorithm: String, features: Int) throws {
        let rows = try SparseDataset(featureCount: features, rows: [(1, [(0, 1)]), (-1, [(1, 1)])])
        let problem = LinearProblem(objective: LinearObjective(loss: .hinge, intercept: false), train: rows)
        var options = try optimizing(algorithm, with: "momentum:momentum=0.5,lazy=yes")
        options.stepSize = StepSize(2)
        #expect(try model(problem, options).prefix(2) == [3, -3])
    }

    /// Two servers take dense gradients.
    @Test(arguments: ["hogwild", "asgd", "rennala-sgd", "gradient-aggregation"], [1, 4])
    func `lazy steps on inactive units do not depend on the form of the gradient`(algorithm: String, batchSize: Int)
        throws
    {
        let problem = try sparseNetwork(features: 400, hidden: [19], activation: .relu)
        let expected = try model(problem, optimizing("asgd:servers=2", with: "adam:lazy=yes", batchSize: batchSize))
        let found = try model(problem, optimizing(algorithm, with: "adam:lazy=yes", batchSize: batchSize))
        expectClose(found, expected, problem)
    }

    @Test func `plain steps of asgd spread the penalty of a large table like those of hogwild`() throws {
        let problems: [any MinibatchProblem] = [
            try SoftmaxProblem(l2: 0.1, train: skewedRows(48, features: 1 << 15, classes: 3)),
            try sparseNetwork(features: 1 << 13, hidden: [9], l2: 0.1),
        ]
        for problem in problems {
            let expected = try model(problem, optimizing("hogwild", with: "sgd"))
            try expectClose(model(problem, optimizing("asgd", with: "sgd")), expected, problem)
        }
    }

    @Test(arguments: ["asgd", "dc-asgd", "rennala-sgd", "ad-psgd"])
    func `clipped steps on a large model equal dense ones`(algorithm: String) throws {
        let problem = LinearProblem(objective: LinearObjective(), train: try skewedRows(48, features: 1 << 16))
        var options = try optimizing(algorithm, with: "sgd", batchSize: 4)
        options.stepRule.clipNorm = 0.1
        try options.useFreeNetwork()
        try expectClose(model(problem, workers: 2, options), denseModel(problem, workers: 2, options), problem)
    }

    @Test(arguments: ["hogwild", "asgd", "delayed-sgd:law=constant:0"], ["adagrad", "adam:lazy=yes", "momentum"])
    func `a twin follows the optimizer`(algorithm: String, optimizer: String) throws {
        var options = try optimizing(algorithm, with: optimizer)
        options.needsStaleness = true
        let order = AppliedOrder()
        order.extend(to: 96, workers: 1)
        for problem in try sparseProblems() {
            let twin = try RunPlan(problem: problem, workers: 1, options: options)
                .makeTwin(team: team(1), stop: StopRequest()).twin
            #expect(twin.follow(order, stop: StopRequest()))
            #expect(try twin.parameters == model(problem, options))
        }
    }

    @Test(arguments: [
        ("hogwild", "adagrad", true), ("hogwild", "adam", true), ("hogwild", "momentum", false),
        ("hogwild:state=own", "adagrad", false), ("hogwild:state=shared", "momentum", true),
    ]) func `only a shared state can be replayed`(algorithm: String, optimizer: String, isShared: Bool) throws {
        var options = try optimizing(algorithm, with: optimizer)
        options.needsStaleness = true
        let parts = try RunParts.check(sparseProblems()[0], workers: 2, options)
        let made = try InPlaceOptimizers(for: parts.run, workers: 2).builtIn
        let isSame = made[0].state === made[1].state
        #expect(isSame == isShared && parts.isPlainSGDWithDelays == isShared)
    }

    @Test func `a lost write of Adam's v leaves the step bounded`() throws {
        let optimizer = try CoordinateOptimizer(AdamRule(.init(), isLazy: true), OptimizerSetup(parameters: 0..<1))
        optimizer.state[0] = 1
        var direction: Float = 1e-12
        optimizer.beginStep()
        optimizer.convert(&direction, of: ParameterRun(first: 0, count: 1))
        #expect(direction > 0 && direction < 8)
    }
}
