import Datasets
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

/// Tests the probe that measures both sides of Lemma 4.2.1 of the book.
@Suite struct DelayProbeTests {
    private func run(
        _ problem: any MinibatchProblem, probes: Int, batch: Int = 1, clock: String = "native"
    ) throws -> TrainingResult {
        try dataParallelRun(
            problem, Algorithm(DelayedSGD.self, settings: "law=constant:3,probes=\(probes)"), workers: 1
        ) {
            $0.batchSize = batch
            $0.stepSize = StepSize(0.1)
            $0.clock = clockOptions(clock)
        }.run()
    }

    private func sides(_ result: TrainingResult) throws -> (error: Double, bound: Double) {
        let figures = result.record.figures
        return (try #require(figures["delayError"] as Double?), try #require(figures["delayErrorBound"] as Double?))
    }

    @Test func `both sides equal their definitions on a quadratic`() throws {
        let problem = TargetProblem(rows: 30, width: 3)
        let observed = ObservedProblem(problem, keepsAll: true)
        _ = try run(observed, probes: 0)
        let g = observed.observers[0].gradients.map { $0.map(Double.init) }
        var x = [problem.start.map(Double.init)]
        for t in 0..<30 { x.append(zip(x[t], g[t]).map { $0 - 0.1 * $1 }) }
        func full(_ x: [Double]) -> [Double] {
            (0..<3).map { i in (0..<30).map { problem.gradient(of: $0, at: x, i) }.reduce(0, +) / 30 }
        }
        func squares(_ a: [Double], _ b: [Double]) -> Double { zip(a, b).map { $0 - $1 }.reduce(0) { $0 + $1 * $1 } }
        let lipschitz = zip(full([1, 1, 1]), full([0, 0, 0])).map { $0 - $1 }.max()!
        var (error, sum) = (0.0, 0.0)
        for t in [9, 19, 29] {
            error += squares(full(x[t]), full(x[t - 3])) / 3
            for s in t - 3..<t {
                let exact = full(x[s - 3])
                sum += (squares(g[s], exact) + 3 * squares(exact, [0, 0, 0])) / 3
            }
        }
        let found = try sides(run(problem, probes: 3))
        #expect(abs(found.error / error - 1) < 1e-3)
        #expect(abs(found.bound / (0.02 * lipschitz * lipschitz * sum) - 1) < 0.02)
    }

    @Test(arguments: [1, 2]) func `probes change no bit, and sparse steps give the figures of dense ones`(batch: Int)
        throws
    {
        let problem = LinearProblem(objective: LinearObjective(), train: try classificationRows(80))
        let sparse = try run(problem, probes: 5, batch: batch)
        #expect(try sparse.parameters == run(problem, probes: 0, batch: batch).parameters)
        let (found, dense) = (try sides(sparse), try sides(run(problem, probes: 5, batch: batch, clock: "virtual")))
        #expect(abs(found.error / dense.error - 1) < 1e-3 && abs(found.bound / dense.bound - 1) < 1e-3)
        #expect(found.error > 0 && found.error < found.bound)
    }
}
