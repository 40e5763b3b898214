import Datasets
import Measurement
import Objectives
import Platform
import Testing

@testable import Training

/// Workers on a low-precision model. These tests also run under ThreadSanitizer.
@Suite struct BuckwildConcurrencyTests {
    private func train(
        _ algorithm: Algorithm, _ data: SparseDataset, workers: Int, _ change: (inout RunSetup) -> Void = { _ in }
    ) throws -> LinearResult {
        try linearRun(data, workers: workers) {
            $0.algorithm = algorithm
            // The final step size is so small that the order in which workers reach their rows does not matter.
            $0.stepSize = StepSize(0.5, decay: 0.4)
            $0.epochs = 6
            $0.trainLoss = .every
            change(&$0)
        }.train()
    }

    private func buckwild(_ settings: String) -> Algorithm { Algorithm(Buckwild.self, settings: settings) }

    @Test func `low-precision models reach the same loss as float models`() throws {
        let data = try classificationRows(4_000)
        let floats = try train(.sgd, data, workers: 1).record.points.last!.loss
        for (settings, tolerance) in [("bits=16", 0.001), ("bits=8", 0.002), ("bits=16,rounding=carried", 0.001)] {
            for workers in [1, 4] {
                let record = try train(buckwild(settings), data, workers: workers).record
                #expect(abs(record.points.last!.loss - floats) < tolerance, "\(settings), \(workers) workers")
                let model = try #require(record.figures["lowPrecision"] as RunRecord.LowPrecision?)
                #expect(record.updates == 24_000 && model.unitChanges > 0, "\(settings), \(workers) workers")
            }
        }
    }

    @Test(arguments: [24, 400])
    func `with few rows, low-precision models also end where float models do`(rows: Int) throws {
        let data = try classificationRows(rows)
        for size in [0.001, 0.01, 0.1, 0.3] {
            func loss(_ algorithm: Algorithm) throws -> Double {
                let losses = try (1...5).map { seed in
                    try train(algorithm, data, workers: 1) {
                        $0.stepSize = StepSize(size)
                        $0.epochs = 5
                        $0.order = .blocks
                        $0.seed = UInt64(seed)
                    }.record.points.last!.loss
                }
                return losses.reduce(0, +) / 5
            }
            let floats = try loss(.sgd)
            for (settings, tolerance) in [("bits=16", 0.002), ("bits=8", 0.01)] {
                let difference = try loss(buckwild(settings)) - floats
                #expect(abs(difference) < tolerance, "\(settings), step size \(size): \(difference)")
            }
        }
    }

    @Test func `parameters are integer multiples of the unit in the record`() throws {
        let result = try train(buckwild("bits=8"), classificationRows(1_000), workers: 2)
        let unit = try #require(result.record.figures["lowPrecision"] as RunRecord.LowPrecision?).unit
        for weight in result.model.weights {
            #expect((weight / unit).rounded() * unit == weight && abs(weight) <= 127 * unit)
        }
        #expect(result.model.weights.contains { abs($0) > 60 * unit })
    }

    @Test func `one worker is deterministic and has no staleness`() throws {
        let data = try classificationRows(1_000)
        let runs = try (0..<2).map { _ in try train(buckwild("bits=8,rounding=drawn"), data, workers: 1) }
        #expect(runs[0].model == runs[1].model && runs[0].record.deterministic)
        #expect(runs[0].record.staleness.all.max == 0)
    }

    @Test func `unsupported widths and roundings are refused`() throws {
        let data = try classificationRows(100)
        for settings in ["bits=4", "bits=12", "rounding=up"] {
            #expect(throws: InputError.self) { try train(buckwild(settings), data, workers: 1) }
        }
    }
}
