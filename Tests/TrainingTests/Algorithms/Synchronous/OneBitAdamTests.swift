import Datasets
import Measurement
import Objectives
import Testing

@testable import Training

@Suite struct OneBitAdamTests {
    /// Returns the signs of v + error, times their mean magnitude, and keeps the new error.
    private func signs(of v: [Double], _ error: inout [Double]) -> [Double] {
        let sum = v.plus(1, error)
        let scale = sum.reduce(0) { $0 + abs($1) } / Double(sum.count)
        let sent = sum.map { $0 < 0 ? -scale : scale }
        error = sum.plus(-1, sent)
        return sent
    }

    @Test(arguments: [PlainLinearModel.Kind.squared, .denseSoftmax], ["native", "wall", "virtual"])
    func `the warm-up and the compressed steps equal a plain loop`(kind: PlainLinearModel.Kind, clock: String) throws {
        try expectPlainLoop(kind, clock: clock, floor: nil)
    }

    @Test(arguments: [0.0, 0.9]) func `the floor is the given share of the mean`(floor: Double) throws {
        try expectPlainLoop(.squared, clock: "virtual", floor: floor)
    }

    @Test func `unused features do not make a run diverge`() throws {
        let narrow = try classificationRows(240)
        let rows = (0..<240).map { (narrow.label(ofRow: $0), narrow.features(ofRow: $0).map { ($0.index, $0.value) }) }
        let wide = try SparseDataset(featureCount: 50_000, rows: rows)
        var options = TrainingOptions(try Algorithm(parsing: "one-bit-adam"))
        (options.batchSize, options.epochs, options.stepSize) = (4, 3, StepSize(0.05))
        let problem = LinearProblem(objective: LinearObjective(l2: 0.1), train: wide)
        let losses = try trainingRun(problem, workers: 4, options).run().record.points.map(\.loss)
        #expect(losses[losses.count - 1] < losses[0])
    }

    private func expectPlainLoop(_ kind: PlainLinearModel.Kind, clock: String, floor: Double?) throws {

        let model = try PlainLinearModel(kind)
        let samplers = try model.samplers(workers: 3, batchSize: 2)
        var (x, adam) = (model.zeros, PlainAdam(model.zeros))
        adam.epsilon = 0.001
        var errors = [[Double]](repeating: x, count: 4)
        for t in 0..<8 {
            for sampler in samplers { sampler.advance() }
            if t < 4 {
                adam.descend(&x, along: model.gradient(x, of: samplers.flatMap(\.chosen)), 0.1)
                continue
            }
            var mean = model.zeros
            for (n, sampler) in samplers.enumerated() {
                let own = adam.m.plus(-0.1, adam.m).plus(0.1, model.gradient(x, of: sampler.chosen))
                mean = mean.plus(1.0 / 3, signs(of: own, &errors[n]))
            }
            adam.m = signs(of: mean, &errors[3])
            let least = (floor ?? 0.1) * adam.roots.reduce(0, +) / Double(adam.roots.count { $0 > 0 })
            x = x.plus(-0.1, zip(adam.m, adam.roots).map { $0 / (max($1, least) + 0.001) })
        }
        let algorithm = "one-bit-adam:warm-up=0.5,epsilon=0.001" + (floor.map { ",floor=\($0)" } ?? "")
        let result = try model.run(algorithm, workers: 3, batchSize: 2, clock: clock) {
            $0.exchange.collective = "parameter-server"
        }
        #expect(x.distance(to: result.parameters) < 1e-4)
    }

    @Test func `unused features do not diverge, and the figure has the bytes that are saved`() throws {
        let problem = LinearProblem(objective: LinearObjective(), train: try fewRows(40, features: 1_023))
        var options = TrainingOptions(Algorithm(OneBitAdam.self))
        options.batchSize = 4
        let result = try trainingRun(problem, workers: 2, options).run()
        #expect(result.record.status == .completed && result.parameters.allSatisfy { abs($0) < 1 })
        // A chunk of 512 floats becomes a header, a scale and 64 bytes of signs.
        let ratio: Double? = result.record.figures["bytesRatioAfterWarmUp"]
        #expect(abs(try #require(ratio) - 2_048.0 / 76) < 1e-9)
    }
}
