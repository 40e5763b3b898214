import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import Testing

@testable import Training

/// signed-momentum matches a plain loop, in place and by messages.
@Suite struct SignedMomentumTests {
    private func makeRun(_ data: SparseDataset, workers: Int, clock: String, beta: Double) throws -> TrainingRun {
        var options = TrainingOptions(try Algorithm(parsing: "signed-momentum:beta=\(beta)"))
        options.epochs = 2
        options.evaluationsPerEpoch = 3
        options.batchSize = 4
        options.seed = 7
        options.stepSize = StepSize(0.125, decay: 0.5)
        if clock != "native" {
            let network = try NetworkCost(latencySeconds: 1e-5, secondsPerMegabyte: 1e-3)
            options.clock.kind = clock == "wall" ? .wall(network) : .virtual(network)
            options.clock.computeSeconds = 1e-4
        }
        let objective = LinearObjective(loss: .squared, l2: 0.05, intercept: true)
        return try trainingRun(LinearProblem(objective: objective, train: data), workers: workers, options)
    }

    /// The model and the momentum of the same run in double precision, with the intercept last.
    private func plainLoop(_ data: SparseDataset, workers: Int, beta: Double) throws -> (x: [Double], m: [Double]) {
        let samplers = try (0..<workers).map {
            try RowSampler(
                .shuffled, rowCount: data.rowCount, rank: $0, workers: workers, seed: 7, batchSize: 4, name: "rows")
        }
        let d = data.featureCount
        var x = [Double](repeating: 0, count: d + 1)
        var m = x
        for gamma in [0.125, 0.0625] {
            for _ in 0..<data.rowCount / (4 * workers) {
                var g = x.map { 0.05 * $0 }
                g[d] = 0
                for sampler in samplers {
                    sampler.advance()
                    let share = sampler.weight / Double(4 * workers)
                    for row in sampler.chosen {
                        let features = data.features(ofRow: row)
                        var error = x[d] - Double(data.label(ofRow: row))
                        for (j, value) in features { error += x[Int(j)] * Double(value) }
                        for (j, value) in features { g[Int(j)] += share * error * Double(value) }
                        g[d] += share * error
                    }
                }
                for j in x.indices {
                    m[j] = beta * m[j] + (1 - beta) * g[j]
                    if m[j] != 0 { x[j] -= m[j] > 0 ? gamma : -gamma }
                }
            }
        }
        return (x, m)
    }

    @Test(arguments: [1, 3], ["native", "wall", "virtual"])
    func `the model and the figure match a plain loop`(workers: Int, clock: String) throws {
        let data = try regressionRows(48)
        for beta in [0, 0.75] {
            let run = try makeRun(data, workers: workers, clock: clock, beta: beta)
            let isInPlace = run.runner is InPlaceRunner
            #expect(isInPlace == (workers == 1 && clock == "native"))
            let result = try run.run()
            let (x, m) = try plainLoop(data, workers: workers, beta: beta)
            // The step sizes are powers of two, so equal signs give equal models.
            let expected = x.map { Float($0) }
            #expect(result.parameters == expected)
            let share: Double? = result.record.figures["movingShare"]
            let moving = Double(m.filter { $0 != 0 }.count) / Double(m.count)
            #expect(share == moving)
        }
    }

    @Test func `the default step size learns, and unused features stay at zero`() throws {
        let rows = try SparseDataset(featureCount: 7, rows: (0..<640).map { (1, [(UInt32($0 % 3), Float(1))]) })
        let problem = LinearProblem(objective: LinearObjective(loss: .logistic, l2: 0, intercept: true), train: rows)
        let result = try trainingRun(problem, workers: 1, TrainingOptions(Algorithm(SignedMomentum.self))).run()
        #expect((result.record.points.last?.loss ?? 1) < 0.65)
        #expect(Array(result.parameters[3..<7]) == [0, 0, 0, 0])
        let share: Double? = result.record.figures["movingShare"]
        #expect(share == 0.5)
    }

    @Test(arguments: [DataFormat.libsvm, .csv, .ratings])
    func `no data format replaces the default step size`(format: DataFormat) {
        #expect(SignedMomentum.facts.stepSize(on: format) == SignedMomentum.facts.stepSize)
    }

    @Test(arguments: [-0.1, 1.0]) func `a beta outside its range is refused`(beta: Double) throws {
        let data = try regressionRows(48)
        #expect(throws: InputError.self) { _ = try makeRun(data, workers: 1, clock: "native", beta: beta) }
    }
}
