// Checks the settings of a benchmark of codecs that apply to every input. The main thread uses this code.

import Benchmarks
package import Compression
import Datasets
package import Platform
import Reporting
import Training

/// The codecs to measure, and how to measure them.
struct CodecPlan {
    let request: BenchmarkRequest
    let configurations: [CodecConfiguration]
    let workers: Int

    var seed: UInt64 { request.seed ?? 1 }
    var errorLimit: ErrorLimit { ErrorLimit(request.maxError) }

    init(_ request: BenchmarkRequest) throws(InputError) {
        self.request = request
        let examples = CodecKind.builtIn.flatMap(\.facts.examples)
        configurations =
            request.codecs.isEmpty
            ? try examples.map { text throws(InputError) in try CodecConfiguration(parsing: text) } : request.codecs
        if let draws = request.draws, !draws.isMultiple(of: 2) {
            throw InputError(at: "--draws", found: "\(draws)", expected: "an even number")
        }
        workers = request.workers ?? 1
    }

    /// A comparison on vectors, or on the tensors of a file.
    func comparison() throws -> any PlannedBenchmark {
        if let numbers = try request.inputWithoutFile() { return try VectorComparison(self, input: numbers) }
        let name = request.inputNames[0]
        let checkpoint = try BenchmarkRequest.inputFile(name)
        guard let file = checkpoint.vector, file.isRaw || request.hasSizes else {
            return try TensorComparison(self, file: checkpoint, path: name)
        }
        let tensor = try checkpoint.floats(matching: request.tensors).tensors[0]
        return try VectorComparison(self, input: .recorded(file.values(of: tensor), path: name))
    }

    /// The bytes that all workers need for vectors of `count` floats.
    ///
    /// Each worker has an input, a result and a message, and worker 0 has a second result. A codec's buffers take at most
    /// half a vector and half a message. A codec that needs a matrix counts as one with messages of two vectors.
    func memory(for count: Int) -> Int {
        let short = max(1, min(count, 1 << 16))
        let messages = configurations.map { (try? $0.makeCodec(shape: [short]).maximumEncodedBytes) ?? 8 * short }
        let messageBytesPerFloat = min(8, Double(messages.max() ?? 0) / Double(short))
        return count.multiplied(by: 4 + Int((10 + 1.5 * messageBytesPerFloat).rounded(.up)) * workers)
    }

    /// Throws if a codec cannot encode one of the shapes, or if its messages could be too large. The messages of all
    /// workers together may take a third of the free memory, which leaves room for the codec's buffers.
    func check(_ shapes: [[Int]]) throws(InputError) {
        let most = request.freeBytes.map { $0 / 3 / workers } ?? .max
        for configuration in configurations {
            for shape in shapes {
                let message = try configuration.makeCodec(shape: shape).maximumEncodedBytes
                guard message > most else { continue }
                throw InputError(
                    at: "\(Setting.codec)",
                    found: "\(configuration) with messages of up to \(Quantity.bytes(message))",
                    expected: "at most \(Quantity.bytes(most)), a third of the free memory"
                        + (workers > 1 ? " for each worker" : ""))
            }
        }
    }

    /// What a full screen may leave out: first the default codecs with the largest errors, then the remarks on tiny
    /// tensors, and last the codecs that are advised. `table` ends with a line for each of `totals`.
    func extras(of table: String, _ totals: [CodecTotal], _ choices: CodecChoices?) -> [BenchmarkResult.Extra] {
        let remarks = (choices?.vetoes ?? []).map { (noun: "remark", text: BenchmarkResult.text(of: [$0])) }
        guard request.codecs.isEmpty else { return remarks }
        let advised = choices?.all.compactMap(\.best?.codec) ?? []
        let lines = zip(totals, table.split(separator: "\n").suffix(totals.count))
            .sorted { $0.0.relativeError > $1.0.relativeError }
        func codecs(isAdvised: Bool) -> [BenchmarkResult.Extra] {
            lines.filter { advised.contains("\($0.0.configuration)") == isAdvised }.map { ("codec", "\($0.1)\n") }
        }
        return codecs(isAdvised: false) + remarks + codecs(isAdvised: true)
    }

    /// The measurement of a codec on one shape. The request overrides the `usual` effort. `share` is the fraction of the
    /// codec's time budget that this measurement gets.
    func sweep(_ configuration: CodecConfiguration, shape: [Int], usual: CodecEffort, share: Double) -> CodecSweep {
        var effort = usual
        // Give the timed rounds a quarter of the time limit. The rest is for warm-ups, error estimates and checks.
        if let limit = request.maxSeconds {
            let quarter = limit * share / Double(4 * configurations.count)
            effort.shorten(to: quarter)
            if request.draws == nil { effort.errorSeconds = quarter / 2 }
        }
        effort.rounds = request.iterations
        effort.isChecked = request.checksResults
        effort.warmups = request.warmUps ?? usual.warmups
        effort.draws = request.draws ?? usual.draws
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
    package func refusal(at place: String, _ body: () throws -> Void) throws -> InputError? {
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
