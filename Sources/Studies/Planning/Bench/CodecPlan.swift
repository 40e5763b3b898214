// Turns a request for a benchmark of codecs into the measurements to make. The main thread uses this code.

import Benchmarks
import Compression
import Datasets
import Platform
import Training

/// The codecs to measure, and how to measure them.
struct CodecPlan {
    /// The timed rounds get one of this many parts of the time limit. The rest is for warm-ups, errors and checks.
    private static let partsOfTimeLimit = 4

    let request: BenchmarkRequest
    let configurations: [CodecConfiguration]
    let workers: Int

    var seed: UInt64 { request.seed ?? 1 }
    var errorLimit: ErrorLimit { ErrorLimit(request.maxError) }
    var memory: CodecMemory { CodecMemory(configurations: configurations, workers: workers) }

    init(_ request: BenchmarkRequest) throws(InputError) {
        self.request = request
        configurations = request.codecs.isEmpty ? try Self.defaultCodecs() : request.codecs
        if let draws = request.draws, !draws.isMultiple(of: 2) {
            throw InputError(at: "--draws", found: "\(draws)", expected: "an even number")
        }
        workers = request.workers ?? 1
    }

    /// The examples of all built-in codecs.
    private static func defaultCodecs() throws(InputError) -> [CodecConfiguration] {
        let examples = CodecKind.builtIn.flatMap(\.facts.examples)
        return try examples.map { text throws(InputError) in try CodecConfiguration(parsing: text) }
    }

    /// A comparison on vectors, or on the tensors of a file.
    func comparison() throws -> any PlannedBenchmark {
        if let generated = try request.inputWithoutFile() { return try VectorComparison(self, input: generated) }
        let path = request.inputNames[0]
        let checkpoint = try BenchmarkRequest.inputFile(path)
        // A file that is one vector counts as a tensor too, unless it has no header or the request asks for sizes.
        guard let file = checkpoint.vector, file.isRaw || request.hasSizes else {
            return try TensorComparison(self, file: checkpoint, path: path)
        }
        let tensor = try checkpoint.floats(matching: request.tensors).tensors[0]
        return try VectorComparison(self, input: .recorded(file.values(of: tensor), path: path))
    }

    /// The measurement of a codec on one shape. The request overrides the `usual` effort. `share` is the fraction of the
    /// codec's time budget that this measurement gets.
    func sweep(_ configuration: CodecConfiguration, shape: [Int], usual: CodecEffort, share: Double) -> CodecSweep {
        var effort = usual
        if let limit = request.maxSeconds {
            let timedSeconds = limit * share / Double(Self.partsOfTimeLimit * configurations.count)
            effort.shorten(to: timedSeconds)
            if request.draws == nil { effort.errorSeconds = timedSeconds / 2 }
        }
        effort.rounds = request.iterations
        effort.isChecked = request.checksResults
        effort.warmups = request.warmUps ?? usual.warmups
        effort.draws = request.draws ?? usual.draws
        return CodecSweep(configuration: configuration, shape: shape, seed: seed, effort: effort)
    }
}
