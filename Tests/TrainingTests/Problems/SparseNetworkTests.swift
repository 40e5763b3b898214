import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import Testing

@testable import Training

/// A network on sparse rows is the same as on dense rows, and its steps cost their nonzeros.
@Suite struct SparseNetworkTests {
    private func largestDifference(_ a: [Float], _ b: [Float]) -> Float {
        a.count == b.count ? zip(a, b).map { abs($0 - $1) }.max() ?? 0 : .infinity
    }

    private func options(_ algorithm: String, batchSize: Int = 2) throws -> TrainingOptions {
        var options = TrainingOptions(try Algorithm.list(parsing: algorithm)[0])
        options.batchSize = options.algorithm.facts.canUse(.batchSize) ? batchSize : 1
        options.order = .shuffled
        options.stepSize = StepSize(0.02)
        options.epochs = 2
        options.evaluationsPerEpoch = 0
        if options.algorithm.facts.canUse(.clock) { options.clock = clockOptions("virtual") }
        return options
    }

    private func parameters(_ problem: any MinibatchProblem, _ options: TrainingOptions) throws -> [Float] {
        let workers = options.clock.kind.isVirtual && !options.algorithm.facts.isSerial ? 4 : 1
        return try trainingRun(problem, workers: workers, options).run().parameters
    }

    @Test(arguments: [[16], [5], [33, 7], [8, 16, 3]], Activation.allCases)
    func `losses and gradients are those of dense rows`(hidden: [Int], activation: Activation) throws {
        for classes in [1, 2, 9] {
            let sparse = try sparseNetwork(
                rows: 300, classes: classes, hidden: hidden, activation: activation, l2: 0.01)
            let dense = try sparse.onDenseRows()
            let network = sparse.network
            #expect(
                network.denseParameters(from: sparse.initialParameters(seed: 3)) == dense.initialParameters(seed: 3))
            // Biases of 0 would hide a wrong place.
            let x = dense.initialParameters(seed: 3).enumerated().map { $1 + Float($0 % 7) / 50 }
            func figures(_ problem: any MinibatchProblem, _ x: [Float]) throws -> (Evaluation, Double, [Float], [Float])
            {
                var whole = [Double](repeating: 0, count: x.count)
                let found = try problem.makeEvaluator(team: team(2))
                    .evaluate(x.span, [.training, .gradient, .auc], gradient: &whole)
                var ofRows = x
                var span = ofRows.mutableSpan
                let chosen = [4, 9, 9, 250]
                let isFinite = try problem.makeGradients(batchSize: 4).gradient(
                    at: x.span, chosen: chosen.span, into: &span)
                #expect(isFinite)
                return (found.train!, found.penalty, whole.map(Float.init), ofRows)
            }
            let own = try figures(sparse, network.parameters(fromDense: x))
            let expected = try figures(dense, x)
            #expect(abs(own.0.loss / expected.0.loss - 1) < 1e-5 && abs(own.1 / expected.1 - 1) < 1e-6)
            #expect(own.0.accuracy == expected.0.accuracy)
            #expect(
                abs((own.0.auc ?? 9) - (expected.0.auc ?? 9)) < 1e-3
                    && abs((own.0.r2 ?? 9) - (expected.0.r2 ?? 9)) < 1e-3)
            let size = max(1, expected.3.map(abs).max() ?? 0)
            #expect(largestDifference(network.denseParameters(from: own.2), expected.2) < 1e-4 * size)
            #expect(largestDifference(network.denseParameters(from: own.3), expected.3) < 1e-4 * size)
        }
    }

    /// These quantise or select the coordinates of a message in groups, which depend on the order of the parameters.
    private static let withCodecs: Set = [
        "csgd", "ec-sgd", "ef21", "one-bit-adam", "choco-sgd", "deep-squeeze", "dcd-psgd", "ecd-psgd", "moniqua",
    ]
    /// These need a linear model.
    private static let linear: Set = ["saga", "coordinate-descent", "buckwild", "cyclades"]

    /// With 4,000 features, ranks use lists and coordinates. With 60, they use whole vectors.
    @Test(arguments: [60, 4_000]) func `every algorithm trains the network of dense rows`(features: Int) throws {
        let sparse = try sparseNetwork(features: features, hidden: [8])
        let dense = try sparse.onDenseRows()
        var compared = 0
        for name in Algorithm.builtIn.map({ $0.facts.name }) where !Self.withCodecs.contains(name) {
            var options = try options(name)
            // The steps of lars are a thousandth of the weights, times the step size.
            if name == "lars" { options.stepSize = StepSize(30) }
            if Self.linear.contains(name) {
                #expect(throws: InputError.self, "\(name)") { try parameters(sparse, options) }
                continue
            }
            let own = sparse.network.denseParameters(from: try parameters(sparse, options))
            // On dense rows, a network has no steps in place. One worker of hogwild makes the same ones.
            if name == "sgd" { options.algorithm = .hogwild }
            #expect(largestDifference(own, try parameters(dense, options)) < 2e-4, "\(name)")
            #expect(largestDifference(own, dense.initialParameters(seed: 1)) > 5e-3, "\(name)")
            compared += 1
        }
        #expect(compared == Algorithm.builtIn.count - Self.withCodecs.count - Self.linear.count)
    }

    /// Two classes and ReLUs have kernels of their own.
    @Test(arguments: [8, 24, 64]) func `a network of two classes takes the steps of dense rows`(width: Int) throws {
        let sparse = try sparseNetwork(classes: 2, hidden: [width], activation: .relu)
        let dense = try sparse.onDenseRows()
        let options = try options("hogwild", batchSize: 1)
        let own = sparse.network.denseParameters(from: try parameters(sparse, options))
        #expect(largestDifference(own, try parameters(dense, options)) < 2e-4)
        #expect(largestDifference(own, dense.initialParameters(seed: 1)) > 5e-3)
    }

    /// One step of a small size shows the gradient, whichever way an algorithm stores it.
    @Test(arguments: ["gradient-aggregation", "local-sgd", "asgd", "delayed-sgd", "minibatch-sgd"], [0, 0.1])
    func `the dense share scales the steps of the dense part alone`(algorithm: String, l2: Double) throws {
        let problem = try sparseNetwork(features: 9_000, hidden: [8], l2: l2)
        var options = try options(algorithm, batchSize: algorithm == "asgd" ? 1 : 2)
        options.steps = 1
        let start = problem.initialParameters(seed: 1)
        func change(share: Double?) throws -> [Float] {
            options.stepRule.denseShare = share
            return zip(try trainingRun(problem, workers: 1, options).run().parameters, start).map { $0 - $1 }
        }
        let table = problem.network.tableCount
        let whole = try change(share: nil)
        let expected = whole.enumerated().map { $0 < table ? $1 : $1 / 4 }
        #expect(largestDifference(try change(share: 0.25), expected) < 3e-7)
        #expect(whole[table...].contains { abs($0) > 1e-3 } && whole[..<table].contains { abs($0) > 1e-3 })
    }

    @Test func `lists apply a penalty as whole vectors do`() throws {
        let sparse = try sparseNetwork(features: 4_000, hidden: [8, 5], l2: 0.5)
        let options = try options("gradient-aggregation")
        let run = try trainingRun(sparse, workers: 4, options)
        let own = sparse.network.denseParameters(from: try run.run().parameters)
        #expect(run.ranks.allSatisfy { $0.sparse != nil })
        #expect(largestDifference(own, try parameters(sparse.onDenseRows(), options)) < 1e-5)
    }

    @Test(arguments: ["hogwild", "hogwild:atomic=yes", "minibatch-sgd"])
    func `steps in place approach the optimum with a penalty`(algorithm: String) throws {
        let problem = try sparseNetwork(rows: 200, features: 30, l2: 0.02)
        var options = try options(algorithm, batchSize: 1)
        options.clock = ClockOptions()
        options.stepSize = StepSize(0.1, decay: 0.9)
        options.stepRule.denseShare = 0.5
        options.epochs = 60
        options.gradientNorm = .ends
        let points = try trainingRun(problem, workers: 1, options).run().record.points
        #expect(points.last!.gradientNormSquared! < 1e-3 * points[0].gradientNormSquared!)
    }

    @Test func `an atomic step changes the model like any other, and a counted step counts its writes`() throws {
        let problem = try sparseNetwork(hidden: [9, 4])
        let start = problem.initialParameters(seed: 1).map { ($0 * 64).rounded() / 64 }
        func model(after body: (NetworkStep, [Float]) -> Void) -> [Float] {
            var model = start
            var trace = [Float](repeating: 0, count: problem.outputCount)
            model.withUnsafeMutableBufferPointer { memory in
                let step = NetworkStep(problem, on: atomics(memory.baseAddress!))
                let isFinite = step.read(5, into: &trace)
                #expect(isFinite)
                body(step, trace)
            }
            return model
        }
        let plain = model { $0.apply(5, $1, stepSize: 0.5) }
        #expect(plain != start && largestDifference(plain, model { $0.applyAtomically(5, $1, stepSize: 0.5) }) < 1e-6)
        var writes = 0
        let counted = model { step, _ in writes = step.addCountedWrites(5, ones: start.map { _ in 1 }) }
        #expect(writes == problem.train.features(ofRow: 5).count * 9 + 9 + 10 * 4 + 5 * 3)
        #expect(zip(counted, start).reduce(0) { $0 + ($1.0 - $1.1) } == Float(writes) * countedWrite)
    }

    @Test(arguments: [1, 2, 9]) func `a gradient says that it is not finite`(classes: Int) throws {
        let problem = try sparseNetwork(classes: classes, activation: .relu)
        var x = problem.initialParameters(seed: 1)
        x[problem.network.tableCount] = .infinity
        var gradient = x
        var span = gradient.mutableSpan
        let chosen = [3]
        let isFinite = try problem.makeGradients(batchSize: 1).gradient(at: x.span, chosen: chosen.span, into: &span)
        #expect(!isFinite)
    }

    @Test func `replicas and a dense share without a network are refused`() throws {
        let network = try sparseNetwork()
        let withReplicas = try self.options("hogwild:layout=per-core")
        #expect(throws: InputError.self) { try trainingRun(network, workers: 2, withReplicas) }
        var options = try options("hogwild")
        options.stepRule.denseShare = 0.5
        #expect(throws: InputError.self) { try trainingRun(network.onDenseRows(), workers: 1, options) }
    }
}
