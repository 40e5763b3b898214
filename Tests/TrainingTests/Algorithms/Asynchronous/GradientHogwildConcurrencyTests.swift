import Datasets
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

/// hogwild on networks and on problems that offer only gradients.
@Suite struct GradientHogwildConcurrencyTests {
    private func network(rows: Int = 50) throws -> DenseProblem {
        try DenseProblem(
            network: MultilayerPerceptron(inputs: 3, hidden: [5], outputs: 3, loss: .softmax, l2: 0.01),
            train: denseRows(rows))
    }

    private func run(
        _ problem: any MinibatchProblem, _ name: String = "hogwild", workers: Int, stop: StopRequest = StopRequest(),
        _ change: (inout TrainingOptions) -> Void = { _ in }
    ) throws -> TrainingResult {
        var options = TrainingOptions(try Algorithm(parsing: name))
        (options.epochs, options.order) = (2, .shuffled)
        change(&options)
        return try trainingRun(problem, workers: workers, options, stop: stop).run()
    }

    /// With 7 rows in a minibatch, one row is left at the end of an epoch.
    @Test(arguments: [1, 7, 16]) func `one worker descends along the gradients of its minibatches`(batch: Int) throws {
        let problem = try network()
        let result = try run(problem, workers: 1) {
            $0.order = .sequential
            $0.batchSize = batch
            $0.stepSize = StepSize(0.1)
            $0.evaluationsPerEpoch = 3
        }
        var x = problem.initialParameters(seed: TrainingOptions().seed)
        let source = try problem.makeGradients(batchSize: batch)
        for _ in 0..<2 {
            for first in stride(from: 0, to: 50, by: batch) {
                let rows = Array(first..<min(50, first + batch))
                var gradient = x
                var span = gradient.mutableSpan
                _ = source.gradient(at: x.span, chosen: rows.span, into: &span)
                for j in x.indices { x[j] -= 0.1 * Float(rows.count) / Float(batch) * gradient[j] }
            }
        }
        #expect(zip(x, result.parameters).allSatisfy { abs($0 - $1) < 1e-5 })
        #expect(result.record.samples == 100 && result.record.staleness.all.max == 0)
    }

    @Test(arguments: [3, 50]) func `the default step lowers the loss, and every update has a tau`(workers: Int) throws {
        let record = try run(network(rows: 600), workers: workers).record
        #expect(record.status == .completed && record.updates == 1_200 && record.staleness.all.count == 1_200)
        #expect(try #require(record.points.last?.loss) < #require(record.points.first?.loss))
    }

    /// No gradient ends before all have begun, which a lock around the computation would prevent.
    @Test func `workers compute at the same time, and miss each other's updates`() throws {
        let barrier = Barrier(count: 4)
        let result = try run(Rows(count: 4) { barrier.wait(rank: $0) }, workers: 4) {
            ($0.epochs, $0.stepSize) = (1, StepSize(0.5))
        }
        // Each row has its own group of coordinates, so no update is lost.
        let expected: [Float] = [-0.5, -1, -1.5, -2].flatMap { [Float](repeating: $0, count: 8) }
        #expect(result.parameters == expected)
        #expect(result.record.staleness.all.count == 4 && result.record.staleness.all.max <= 3)
    }

    @Test func `an update that waits for the others of its epoch has their number as its tau`() throws {
        let hasRead = Barrier(count: 2)
        let others = Barrier(count: 2)
        // Worker 0 has rows 0 to 2. It reads before worker 1 makes an update, and writes after the first two of them.
        let problem = Rows(count: 6) { row in
            if row == 0 || row == 3 { hasRead.wait(rank: row / 3) }
            if row == 0 || row == 5 { others.wait(rank: row / 3) }
        }
        let record = try run(problem, workers: 2) { ($0.epochs, $0.order) = (1, .sequential) }.record
        #expect((2...3).contains(record.staleness.all.max))
    }

    @Test func `a stop request ends the run after the current gradient`() throws {
        let stop = StopRequest()
        let result = try run(Rows(count: 40) { if $0 == 4 { stop.request() } }, workers: 1, stop: stop) {
            $0.order = .sequential
        }
        #expect(result.record.status == .interrupted && result.record.updates == 5)
    }

    @Test(arguments: ["hogwild", "asgd"], [(1, 0.0016), (16, 0.025), (128, 0.1)])
    func `the default step grows with the minibatch, up to 64 rows`(name: String, pair: (Int, Double)) throws {
        var options = TrainingOptions(try Algorithm(parsing: name))
        options.batchSize = pair.0
        let step = try #require(try RunParts.resolve(network(), workers: 1, options).step.size.start)
        #expect(abs(step / pair.1 - 1) < 0.05)
    }

    @Test func `a step size that is too large ends as diverged`() throws {
        #expect(try run(network(), workers: 2) { $0.stepSize = StepSize(1e30) }.record.status == .diverged)
    }

    @Test(arguments: ["layout=per-core", "merge=10"]) func `replicas are refused`(setting: String) throws {
        let error = #expect(throws: InputError.self) { try run(network(), "hogwild:\(setting)", workers: 2) }
        #expect(error?.found == "\(setting) for softmax 3-5-3 relu")
    }
}

/// A problem of a user's own. Row i has the gradient i + 1 in its own 8 coordinates.
///
/// It calls `visit` only before the first gradient of each row. After a run, a pass that counts lost writes repeats as
/// many rows as its time allows. A worker that waited in that pass for another row might wait forever.
private final class Rows: MinibatchProblem, MinibatchGradients, ProblemEvaluator {
    let rowCount: Int
    private let visit: @Sendable (_ row: Int) -> Void
    private let visited = Locked<Set<Int>>([])

    init(count: Int, visit: @escaping @Sendable (_ row: Int) -> Void) { (rowCount, self.visit) = (count, visit) }

    var parameterCount: Int { 8 * rowCount }
    var automaticStepSize: Double { 0.1 }
    var summary: ProblemSummary {
        let rows = ProblemSummary.Rows(name: "rows", rows: rowCount, features: 1, nonzeros: rowCount)
        return ProblemSummary(objective: "own", l2: 0, intercept: false, train: rows)
    }

    func makeGradients(batchSize: Int) -> any MinibatchGradients { self }
    func makeEvaluator(team: WorkerTeam) -> any ProblemEvaluator { self }

    func gradient(at parameters: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
        let row = chosen[0]
        if visited.withLock({ $0.insert(row).inserted }) { visit(row) }
        for j in gradient.indices { gradient[j] = j / 8 == row ? Float(1 + row) : 0 }
        return true
    }

    func evaluate(
        _ parameters: Span<Float>, _ figures: EvaluationFigures, gradient: inout [Double]
    ) -> (train: Evaluation?, test: Evaluation?, penalty: Double) { (Evaluation(loss: 1), nil, 0) }
}
