import Compression
import Datasets
import Kernels
import Measurement
import Messaging
import Objectives
import Platform
import SwitchModel
import Testing

@testable import Training

/// The law of defaults for codecs: with its default settings and the step size `auto`, every codec gets most of the
/// gain that it gets with a tuned step size.
@Suite struct LawOfCodecDefaultsTests {
    /// One algorithm for each way in which a codec is used.
    private static let families = [
        "csgd", "ec-sgd", "ef21", "one-bit-adam", "gradient-aggregation", "local-sgd", "fedavg", "scaffold", "fedbuff",
        "choco-sgd",
        "deep-squeeze", "dcd-psgd", "moniqua",
    ]

    /// The other algorithms that are made for codecs, and why they are left out.
    private static let exceptions = [
        "model-aggregation": "it compresses whole models without feedback, to show that no step size repairs that",
        "ecd-psgd": "its rule lets an error that is proportional to the model grow with every step",
    ]

    /// The number of codecs that a family accepts, if it refuses some.
    private static let accepted = ["csgd": 10, "dcd-psgd": 10, "ef21": 4, "moniqua": 9]

    /// A regression whose features are correlated, so that `auto` is close to the largest stable step size.
    private static func rows() throws -> SparseDataset {
        let features = 63
        var stream = RandomStream(seed: 3)
        return try SparseDataset(
            featureCount: features,
            rows: (0..<240).map { _ in
                let common = Float(stream.nextNormal())
                let row = (0..<features).map { (UInt32($0), common + Float(stream.nextNormal())) }
                return (row.reduce(0) { $0 + $1.1 * Float($1.0 % 3) } / Float(features), row)
            })
    }

    /// The share of the loss that a run removes, and the step size that it had.
    private func run(_ family: String, _ codec: CodecConfiguration, on rows: SparseDataset, step: Double?) throws
        -> (gain: Double, step: Double)
    {
        let algorithm = try Algorithm(parsing: family)
        let cost = try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0)
        let record = try train(rows, workers: 3) {
            $0.objective = LinearObjective(loss: .squared)
            $0.algorithm = algorithm
            $0.exchange.codec = codec
            $0.clock.kind = .virtual(cost)
            $0.clock.computeSeconds = 1e-3
            $0.stepSize = StepSize(step)
            $0.batchSize = 4
            $0.epochs = 30
            $0.evaluationsPerEpoch = 0
        }.record
        let gain = record.status == .diverged ? -.infinity : 1 - record.points.last!.loss / record.points[0].loss
        return (gain, try #require(Double(record.settings.stepSize)))
    }

    @Test(arguments: families) func `every codec learns with auto`(family: String) throws {
        let rows = try Self.rows()
        var cases = 0
        for name in CodecFacts.all.map(\.name) {
            let codec = try CodecConfiguration(parsing: name)
            let auto: (gain: Double, step: Double)
            do {
                auto = try run(family, codec, on: rows, step: nil)
            } catch let error as InputError where error.place == "\(Setting.codec)" {
                continue
            }
            cases += 1
            // No step size gains more than all of the loss.
            if auto.gain > 0.6 { continue }
            let tuned = try [0.1, 0.3, 3, 10].map { try run(family, codec, on: rows, step: $0 * auto.step).gain }.max()!
            #expect(auto.gain > 0 && auto.gain > 0.6 * tuned, "\(name): \(auto.gain) with \(auto.step), tuned \(tuned)")
        }
        #expect(cases == Self.accepted[family] ?? CodecFacts.all.count)
    }

    @Test func `every algorithm that is made for codecs is tested, or has a reason`() {
        let names = Algorithm.builtIn.map { $0.facts }.filter { $0.options.contains(.codec) }.map(\.name)
        #expect(Set(names).subtracting(Self.families) == Set(Self.exceptions.keys))
    }
}
