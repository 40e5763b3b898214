import Datasets
import Kernels
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

/// The count of the writes that workers of hogwild lose.
@Suite struct LostWritesConcurrencyTests {
    /// Hinge loss with equal rows: each row adds exactly 1 to the weight, as long as the weight is below 2^20.
    private func countingRun(_ name: String, workers: Int, rows: Int, batch: Int = 1) throws -> LinearRun {
        let data = try SparseDataset(featureCount: 1, rows: Array(repeating: (1, [(0, 0x1p-20)]), count: rows))
        let algorithm = try Algorithm(parsing: name)
        return try linearRun(data, workers: workers) {
            $0.objective = LinearObjective(loss: .hinge, l2: 0, intercept: false)
            $0.algorithm = algorithm
            $0.stepSize = StepSize(0x1p20)
            $0.batchSize = batch
            $0.needsStaleness = true
            $0.epochs = 1
        }
    }

    @Test(arguments: [2, 4], [1, 3]) func `each pass counts its own writes, and loses a whole number of them`(
        workers: Int, batch: Int
    ) throws {
        let run = try countingRun("hogwild", workers: workers, rows: 2_000, batch: batch)
        let engine = run.engine
        _ = try run.train()
        for rows in [4_000.0, 2_000] {
            let count = try #require(try engine.countWrites(rows: rows, deadline: nil))
            // A minibatch writes the weight once.
            let minibatches = workers * ((2_000 / workers + batch - 1) / batch)
            #expect(count.written == UInt64(Int(rows) / 2_000 * minibatches))
            #expect((0..<Double(count.written)).contains(count.lost) && count.lost == count.lost.rounded())
            #expect((0...Double(workers - 1)).contains(count.overlap))
        }
    }

    @Test(arguments: [3, 8, 29]) func `a gradient's counted writes are its nonzeros`(count: Int) throws {
        let values: [Float] = [0, -2, -0.0, .leastNonzeroMagnitude, 7]
        let gradient = (0..<count).map { (8..<16).contains($0) ? 0 : values[$0 % values.count] }
        let model = try SharedParameters(count: count)
        model.load(gradient.indices.map { Float($0) })
        #expect(addWhereNonzero(gradient, amount: 0.5, to: model.pointer, count: count) == gradient.count { $0 != 0 })
        let expected: [Float] = gradient.indices.map { Float($0) + (gradient[$0] == 0 ? 0 : 0.5) }
        #expect(model.values == expected)
    }

    @Test(arguments: [2, 4]) func `atomic hogwild loses no write`(workers: Int) throws {
        let result = try countingRun("hogwild:atomic=yes", workers: workers, rows: 20_000).train()
        #expect(result.model.weights == [20_000] && result.record.staleness.lostUpdateRate ?? 0 == 0)
    }

    @Test(
        arguments: [
            (0.6, [0.55, 0.6], 0.55), (0.6, [0, 0.3, 0.7], 0.7), (0.3, [0.6, 0, 0.6, 0.3], nil),
            (0, [0.6, 0.005], 0.005),
            (0.6, [], nil),
        ] as [(Double, [Double], Double?)])
    func `only a pass that overlaps like the run counts`(run: Double, passes: [Double], chosen: Double?) throws {
        var counts = passes.map { WriteCount(written: 100, lost: 3, overlap: $0) }.makeIterator()
        #expect(try WriteCount.first(withOverlap: run) { counts.next() }?.overlap == chosen)
    }
}
