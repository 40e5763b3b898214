import Datasets
import Kernels
import Measurement
import Objectives
import Platform
import RatingFixtures
import Testing

@testable import Training

/// Factor models that more workers than cores change. These tests also run under ThreadSanitizer.
@Suite struct RatingsProblemConcurrencyTests {
    @Test func `eight workers learn as well as one`() throws {
        let sets = try MadeUpRatings(users: 200, items: 100, rank: 2, ratings: 8_000, noise: 0.3).sets(seed: 5)
        let problem = try RatingsProblem(factors: 2, l2: 0.02, train: sets.train, test: sets.test)
        func run(_ algorithm: Algorithm, workers: Int) throws -> RunRecord {
            var options = TrainingOptions(algorithm)
            options.epochs = 15
            options.order = .shuffled
            options.stepSize = StepSize(nil, decay: 0.85)
            options.staleness = .exact
            return try trainingRun(problem, workers: workers, options).run().record
        }
        let alone = try run(.sgd, workers: 1).points
        let (start, error) = (try #require(alone[0].rmse), try #require(alone.last?.rmse))
        #expect(error < 0.5 * start)
        for layout in ["shared", "per-core"] {
            let record = try run(Algorithm(Hogwild.self, settings: "layout=\(layout)"), workers: 8)
            #expect(record.updates == 96_000 && record.staleness.all.count == 96_000, "\(layout)")
            #expect(abs(try #require(record.points.last?.rmse) - error) < 0.03 * start, "\(layout)")
        }
    }

    @Test(arguments: [true, false])
    func `an atomic step changes the model like any other, and a counted step counts its writes`(keepsRows: Bool) throws
    {
        let data = try MadeUpRatings(users: 4, items: 5, rank: 2, ratings: 20, noise: 0.3).sets(seed: 5).train
        let shape = try MatrixFactorisation(factors: 9, l2: 0.1, fitting: data)
        let start = (0..<shape.parameterCount).map { Float($0 % 9) / 8 - 0.5 }
        func step(_ body: (RatingRowStep, UnsafeMutablePointer<Float>) -> Void) -> [Float] {
            var model = start
            var outputs = [Float](repeating: 0, count: RatingRowStep.outputCount(factors: 9))
            model.withUnsafeMutableBufferPointer { memory in
                let step = RatingRowStep(
                    shape, data.rows, count: data.rowCount, on: atomics(memory.baseAddress!), keepsRows: keepsRows)
                outputs.withUnsafeMutableBufferPointer { outputs in
                    #expect(step.read(5, into: outputs.baseAddress!))
                    body(step, outputs.baseAddress!)
                }
            }
            return model
        }
        let moved = step { $0.apply(5, $1, stepSize: 0.5) }
        #expect(moved != start)
        let atomic = step { $0.applyAtomically(5, $1, stepSize: 0.5) }
        #expect(zip(atomic, moved).allSatisfy { abs($0 - $1) < 1e-6 })
        var writes = 0
        let counted = step { step, _ in writes = step.addCountedWrites(5, ones: [Float](repeating: 1, count: 64)) }
        #expect(writes == zip(start, counted).count { $0 != $1 } && writes >= 18)
    }
}
