// Checks the options of `relaxed bench codecs` that apply to every input. The main thread uses this code.

import Benchmarks
import CommandOptions
import Compression
import Platform
import Reporting
import Training

/// The codecs to measure, and how to measure them.
struct CodecPlan {
    let given: GivenOptions
    let configurations: [CodecConfiguration]
    let workers: Int

    var seed: UInt64 { given.seed ?? 1 }
    var errorLimit: ErrorLimit { ErrorLimit(given.maxError) }
    var hasSizes: Bool { given.b != nil || given.e != nil }

    init(_ given: GivenOptions) throws(InputError) {
        self.given = given
        configurations = if let listed = try given.codecList() { listed } else { try CodecConfiguration.examples }
        if let draws = given.draws, !draws.isMultiple(of: 2) {
            throw InputError(at: "\(Options.sweep.draws)", found: "\(draws)", expected: "an even number")
        }
        workers = try given.workerCount() ?? 1
        _ = try given.placementPolicy()
    }

    /// The bytes that all workers need for vectors of `count` floats.
    func memory(for count: Int) -> Int { count.multiplied(by: 4 * CodecBench.vectorsPerWorker * workers) }

    /// Throws if a codec cannot encode one of the shapes, or if its messages could be too large. The messages of all
    /// workers together may take a third of the free memory, which leaves room for the codec's buffers.
    func check(_ shapes: [[Int]]) throws(InputError) {
        let most = availableMemoryBytes().map { $0 / 3 / workers } ?? .max
        for configuration in configurations {
            for shape in shapes {
                let message = try configuration.makeCodec(shape: shape).maximumEncodedBytes
                guard message > most else { continue }
                throw InputError(
                    at: "\(Options.exchange.codec)",
                    found: "\(configuration) with messages of up to \(Quantity.bytes(message))",
                    expected: "at most \(Quantity.bytes(most)), a third of the free memory"
                        + (workers > 1 ? " for each worker" : ""))
            }
        }
    }

    /// The measurement of a codec on one shape. Options override the `usual` effort. `share` is the fraction of the
    /// codec's time budget that this measurement gets.
    func sweep(_ configuration: CodecConfiguration, shape: [Int], usual: CodecEffort, share: Double) -> CodecSweep {
        var effort = usual
        // Give the timed rounds a quarter of the time limit. The rest is for warm-ups, error estimates and checks.
        if let limit = given.maxSeconds {
            let quarter = limit * share / Double(4 * configurations.count)
            effort.shorten(to: quarter)
            if given.draws == nil { effort.errorSeconds = quarter / 2 }
        }
        effort.rounds = given.n
        effort.isChecked = given.checksResults
        effort.warmups = given.w ?? usual.warmups
        effort.draws = given.draws ?? usual.draws
        return CodecSweep(configuration: configuration, shape: shape, seed: seed, effort: effort)
    }
}

extension CodecConfiguration {
    /// Runs `body`, which encodes some numbers with this codec. If the codec refuses the numbers, throws a `Refusal`
    /// that explains why. `place` tells the user where the numbers came from.
    func explainingRefusal(at place: String, _ body: () throws -> Void) throws {
        if let error = try refusal(at: place, body) { throw Refusal(error: error) }
    }

    struct Refusal: Error { let error: InputError }

    /// Runs `body`, which encodes some numbers with this codec. If the codec refuses the numbers, returns an error that
    /// explains why; otherwise nil. `place` tells the user where the numbers came from.
    func refusal(at place: String, _ body: () throws -> Void) throws -> InputError? {
        do { try body() } catch CodecError.notFinite(let index, let value) {
            return InputError(
                at: "\(place), element \(index)", found: "\(value) in \(self)",
                expected: "a number that stays finite when the codec scales it")
        } catch CodecError.tooLarge {
            return InputError(
                at: place, found: "elements whose sums overflow in \(self)", expected: "sums that fit into a float")
        }
        return nil
    }
}
