import RelaxedSGD
import Testing

@testable import Own

/// An averaging algorithm that consists of the library's parts only.
private struct OuterSGD: StatefulAlgorithm {
    static let facts = AlgorithmFacts(
        name: "outer-sgd", summary: "local steps and an outer step", section: "this test",
        settings: [PeriodicAverage.setting] + OuterStep.settings, options: .steps, evaluates: .mean
    ).averagingModels()

    private let average: PeriodicAverage
    private let outer: OuterStep

    init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        (average, outer) = try (PeriodicAverage(&settings, for: run), OuterStep(&settings, for: run))
    }

    var stopLatency: UInt64? { average.stopLatency }
    var exchange: ExchangeShape { average.exchange }
    func ranks(workers: Int) -> Int { average.ranks(workers: workers) }

    func makeState(for worker: RankWorker) throws(InputError) -> PeriodicAverage.State {
        try average.makeState(for: worker, outer: outer)
    }

    func run(_ worker: RankWorker, _ state: inout PeriodicAverage.State, over communicator: Communicator) throws {
        try average.run(worker, state, over: communicator)
    }
}

/// An optimizer, a federated algorithm and an averaging algorithm of another package.
@Suite struct OwnPartsTests {
    private let problem = HuberProblem(rows: 240, features: 7, seed: 3)
    private let kinds = OptimizerKind.builtIn + [Lion.kind]

    /// Makes 12 steps for each worker.
    private func trained(
        _ algorithm: String, workers: Int, _ change: (inout TrainingOptions) throws -> Void = { _ in }
    ) throws -> [Float] {
        var options = TrainingOptions(
            try Algorithm(parsing: algorithm, among: Algorithm.builtIn + [ClippedFedAvg.self, OuterSGD.self]))
        options.batchSize = 4
        options.steps = 12
        options.order = .shuffled
        options.stepSize = StepSize(0.05)
        options.optimizerKinds = kinds
        try change(&options)
        return try TrainingRun(problem: problem, workers: workers, options: options).run().parameters
    }

    /// Lion with beta1 = 0.8, as a plain loop. With a `period`, it steps along the change of as many steps of SGD.
    private func plainLion(stepSize: Float, decay: Float = 0, period: Int? = nil) throws -> [Float] {
        var x = [Float](repeating: 0, count: problem.parameterCount)
        var m = x
        let sampler = try RowSampler(.shuffled, rowCount: 240, rank: 0, workers: 1, seed: 1, batchSize: 4, name: "rows")
        func gradient(at here: [Float]) -> [Float] {
            sampler.advance()
            var g = [Float](repeating: 0, count: here.count)
            var target = g.mutableSpan
            let rows = sampler.chosen
            _ = HuberGradients(problem: problem).gradient(at: here.span, chosen: rows.span, into: &target)
            return g
        }
        for _ in 0..<12 / (period ?? 1) {
            var y = x
            for _ in 0..<(period ?? 0) { y = zip(y, gradient(at: y)).map { $0 - 0.05 * $1 } }
            let g = period == nil ? gradient(at: x) : zip(x, y).map(-)
            for j in x.indices {
                let direction: Float = 0.8 * m[j] + 0.2 * g[j]
                x[j] -= stepSize * (direction / abs(direction) + decay * x[j])
                m[j] = 0.99 * m[j] + 0.01 * g[j]
            }
        }
        return x
    }

    @Test(arguments: ["gradient-aggregation", "asgd", "asgd:servers=2"])
    func `an own optimizer makes the steps of workers and of servers`(algorithm: String) throws {
        let found = try trained(algorithm, workers: 1) { options in
            options.stepRule.optimizer = try OptimizerConfiguration(parsing: "lion:beta1=0.8", of: kinds)
            options.stepRule.weightDecay = 0.5
        }
        for (a, b) in zip(found, try plainLion(stepSize: 0.05, decay: 0.5)) { #expect(abs(a - b) < 1e-6) }
    }

    @Test(arguments: ["diloco", "fedavg", "outer-sgd", "clipped-fedavg"])
    func `an own optimizer makes outer steps`(name: String) throws {
        let found = try trained("\(name):period=3,outer=lion:beta2=0.99,beta1=0.8,outer-step=0.2", workers: 1)
        for (a, b) in zip(found, try plainLion(stepSize: 0.2, period: 3)) { #expect(abs(a - b) < 1e-6) }
    }

    @Test func `own algorithms from the library's parts equal the library's`() throws {
        #expect(try trained("clipped-fedavg:period=3,clip=1e9", workers: 3) == trained("fedavg:period=3", workers: 3))
        #expect(
            try trained("outer-sgd:period=3,outer=nesterov,outer-step=0.7", workers: 3)
                == trained("diloco:period=3", workers: 3))
        // Four rounds each move the model by at most the clip.
        let clipped = try trained("clipped-fedavg:period=3,clip=0.01", workers: 3)
        #expect((0.01...0.04).contains(clipped.reduce(0) { $0 + $1 * $1 }.squareRoot()))
    }
}
