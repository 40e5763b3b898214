import Datasets
import Foundation
import Kernels
import Objectives
import Platform
import Testing

@testable import Training

/// Merges on rows that nearly all have class 0. Workers take turns on one thread.
@Suite struct RareLabelTests {
    /// Rows with 4 fields of Zipf codes. Each other class has odds of 1 in 400, times a factor for each code.
    private func clicks(codes: Int, classes: Int) throws -> any InPlaceProblem {
        var random = RandomStream(seed: 7)
        let weights: [Float] = (0..<4 * codes * classes).map { _ in 2.4 * random.nextUnitFloat() - 1.2 }
        let rows = (0..<30_000).map { _ -> (Float, [(UInt32, Float)]) in
            let own: [Int] = (0..<4).map { $0 * codes + Int(pow(Float(codes), random.nextUnitFloat())) - 1 }
            let label = (1..<classes).first { k in
                let score: Float = own.reduce(0) { $0 + weights[$1 * classes + k] }
                return random.nextUnitFloat() < 0.0025 * exp(score)
            }
            return (Float(label ?? 0), own.map { (UInt32($0), 1) })
        }
        let data = try SparseDataset(rows: rows)
        if classes > 2 { return try SoftmaxProblem(train: data.classified()) }
        return LinearProblem(objective: LinearObjective(), train: try data.binary())
    }

    @Test(arguments: [
        (20, 2, "frequent", 43), (300, 2, "frequent", 31), (20, 3, "frequent", 16), (20, 2, "per-core,merge=25", 16),
    ])
    func `many workers gain as much over the best constant as one`(
        codes: Int, classes: Int, layout: String, workers: Int
    ) throws {
        let problem = try clicks(codes: codes, classes: classes)
        let constant = try #require(problem.capabilities.constantLoss?(false))
        let alone = try constant - takingTurns(problem, workers: 1, "layout=shared").loss
        let many = try constant - takingTurns(problem, workers: workers, "layout=\(layout)").loss
        #expect(alone > 0.03 * constant && many > 0.97 * alone, "\(constant), \(alone), \(many)")
    }

    /// The ratios of several periods, each with these magnitudes of the derivatives.
    private func ratios(_ periods: [[Float]]) throws -> [Float] {
        let problem = LinearProblem(objective: LinearObjective(), train: try skewedRows(10))
        let meter = try #require(try CurvatureMeter(problem.capabilities.linearRows))
        var dither: UInt64 = 0
        let step = problem.step(on: try SharedParameters(count: 1), nil, dither: &dither)
        return periods.map { derivatives in
            for derivative in derivatives { meter.sums.add([derivative], of: step) }
            return meter.take(rows: derivatives.count).ratio
        }
    }

    @Test func `the curvature is the mean of p (1 - p), but a burst of errors restores its bound`() throws {
        let calm = [Float](repeating: 0.01, count: 18)
        let found = try ratios([[0.5, -0.1], calm + [-0.99, -0.99], calm.map { $0 - 1 }, calm])
        for (ratio, expected) in zip(found, [0.68, 0.0396, 1, 0.0396] as [Float]) {
            #expect(abs(ratio - expected) < 1e-5)
        }
    }

    @Test(arguments: ["frequent", "per-core"])
    func `merges stay stable if all clicks come at the end`(layout: String) throws {
        let rows = (0..<12_800).map { (row: UInt32) -> (label: Float, features: [(UInt32, Float)]) in
            (row < 11_200 ? -1 : 1, [(row % 3, 1)])
        }
        let problem = LinearProblem(objective: LinearObjective(), train: try SparseDataset(rows: rows))
        func intercept(_ workers: Int, _ settings: String) throws -> Float {
            try takingTurns(problem, workers: workers, settings, epochs: 1, order: .sequential).model[3]
        }
        let (alone, many) = (try intercept(1, "layout=shared"), try intercept(50, "layout=\(layout),merge=8"))
        #expect(abs(many) < 1.5 * abs(alone), "\(alone), \(many)")
    }
}
