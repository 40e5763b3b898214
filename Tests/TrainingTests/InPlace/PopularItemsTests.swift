import Datasets
import Foundation
import Kernels
import Objectives
import RatingFixtures
import Testing

@testable import Training

/// Many workers with copies of the frequent features, on rows that each have one of some unequally popular items.
@Suite struct PopularItemsTests {
    private func expectGainOfOneWorker(_ problem: any InPlaceProblem, step: Double) throws {
        func loss(_ workers: Int, epochs: Int = 2) throws -> Double {
            try takingTurns(
                problem, workers: workers, workers > 1 ? "layout=frequent" : "", epochs: epochs,
                stepSize: StepSize(step, decay: 0.5)
            ).loss
        }
        let (start, alone) = (try loss(1, epochs: 0), try loss(1))
        #expect(start - (try loss(32)) > 0.85 * (start - alone))
    }

    @Test(arguments: [1, 3]) func `ratings converge`(rank: Int) throws {
        let ratings = MadeUpRatings(users: 200, items: 200, rank: rank, ratings: 40_000, noise: 0.3, popularity: 1)
        try expectGainOfOneWorker(RatingsProblem(factors: 8, l2: 0.1, train: ratings.sets(seed: 2).train), step: 0.1)
    }

    @Test(arguments: [1, 2, 3] as [UInt64]) func `no item is much more popular than its damping assumes`(seed: UInt64)
        throws
    {
        let data = try MadeUpRatings(users: 9_000, items: 300, rank: 1, ratings: 40_000, noise: 0.3, popularity: 1)
            .sets(seed: seed).train
        let features = RatingFeatures(shape: try MatrixFactorisation(factors: 8, fitting: data), data: data)
        let frequent = FeatureSample(features, rows: data.rowCount, entriesPerRow: 2).frequent(period: 512)
        var shares = [Float](repeating: 0, count: features.tables.features)
        for row in 0..<data.rowCount { shares[data.users.count + Int(data[row].item)] += 1 / Float(data.rowCount) }
        #expect(frequent.features.count > 50)
        #expect(zip(frequent.features, frequent.weights).allSatisfy { shares[Int($0)] < 1.2 * $1 })
    }

    @Test func `a regression without an intercept converges`() throws {
        var stream = RandomStream(seed: 4)
        let rows = try SparseDataset(
            featureCount: 200,
            rows: (0..<40_000).map { _ in
                let item = Int(pow(200, stream.nextUnitDouble())) - 1
                return (Float(item % 5) + stream.nextUnitFloat(), [(UInt32(item), 1)])
            })
        try expectGainOfOneWorker(
            LinearProblem(objective: LinearObjective(loss: .squared, intercept: false), train: rows), step: 0.2)
    }
}
