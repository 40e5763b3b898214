import Datasets
import Kernels
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

/// Copies of the frequent features on real threads. These tests also run under ThreadSanitizer.
@Suite struct FrequentFeaturesConcurrencyTests {
    @Test(arguments: [RowOrder.shuffleOnce, .shuffled, .sequential], [1, 3])
    func `changes that were not merged during a segment are all added at its end`(order: RowOrder, batchSize: Int)
        throws
    {
        // Each row has one of 20 frequent features, and one of its own. A step of the hinge loss adds exactly 1 to both.
        let rows = 1_536
        let value: Float = 0x1p-20
        let data = try SparseDataset(
            rows: (0..<UInt32(rows)).map { (row: UInt32) in (1, [(row % 20, value), (20 + row, value)]) })
        let result = try train(data, workers: 8) {
            $0.algorithm = Algorithm(Hogwild.self, settings: "layout=frequent,merge=1000000")
            $0.objective = LinearObjective(loss: .hinge, l2: 0, intercept: false)
            ($0.stepSize, $0.batchSize) = (StepSize(0x1p20 * Double(batchSize)), batchSize)
            ($0.order, $0.evaluationsPerEpoch) = (order, 3)
        }
        let frequent = (0..<20).map { feature in Float(2 * (0..<rows).count { $0 % 20 == feature }) }
        #expect(result.model.weights == frequent + [Float](repeating: 2, count: rows))
        let layout = try #require(result.record.figures["layout"] as RunRecord.Layout?)
        #expect(layout.name == "frequent" && layout.frequentFeatures == 20 && layout.replicas == 8)
    }

    @Test func `workers that merge at the same time learn, and record the delay of every update`() throws {
        let record = try train(skewedRows(4_000), workers: 8) {
            $0.algorithm = Algorithm(Hogwild.self, settings: "layout=frequent")
            $0.stepSize = StepSize(0.05)
        }.record
        #expect(record.points.last!.loss < 0.9 * record.points[0].loss)
        #expect(record.staleness.counts == .mergeDelay && record.staleness.all.count == 8_000)
    }

    @Test(arguments: [1_000, (1 << 18) + 5])
    func `a team copies and checks every coordinate of a model`(count: Int) throws {
        let team = try team(3)
        let model = try SharedParameters(count: count)
        let copy = try SharedParameters(count: count)
        #expect(model.isFinite(team: team))
        for place in [0, count / 2, count - 1] {
            model[place] = .infinity
            copy.copy(from: model, team: team)
            #expect(copy[place] == .infinity && !copy.isFinite(team: team))
            model[place] = 1
        }
    }
}
