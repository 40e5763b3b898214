// Formats the result of `relaxed bench codecs` for one codec and one vector or tensor. The main thread uses this code.

import Benchmarks
import Compression
import Datasets
import Measurement
import Platform
import Reporting

/// The result for one codec on one vector or tensor. Rates are in bytes of float32 per second and worker, at the median
/// time.
struct CodecRow: BenchRow {
    var outcome: CodecSweep.Outcome
    /// The tensor that was encoded; nil for a plain vector.
    let tensor: StoredTensor?

    var wrong: Int? { outcome.wrong }
    var summary: BenchmarkResult.Row {
        var row = BenchmarkResult.Row(
            name: outcome.configuration.description, bytes: bytes, workers: outcome.workers,
            seconds: speed.encode.p50Seconds + speed.decode.p50Seconds, wrong: wrong)
        row.compressionRatio = ratio
        row.relativeSquaredError = accuracy.squaredNorm > 0 ? relativeError : nil
        return row
    }
    var bytes: Int { 4 * outcome.count }
    /// The size without a codec.
    var storedBytes: Int { tensor?.byteCount ?? bytes }

    private var speed: CodecSweep.Speed { outcome.speed }
    private var accuracy: CodecSweep.Accuracy { outcome.accuracy }
    private var ratio: Double { Double(storedBytes) / accuracy.encodedBytes }
    private var bitsPerValue: Double { 8 * accuracy.encodedBytes / Double(outcome.count) }
    /// The relative squared error alpha: the mean of |Q(y) - y|^2 / |y|^2 over the draws. Q(y) is the input y after
    /// encoding and decoding, and a draw is one encoding with fresh random numbers.
    private var relativeError: Double { outcome.relativeError }
    /// The bandwidth below which a transfer takes less time with the codec than without it; 0 if it never does. For a
    /// vector of S bytes it is S (1 - 1/ratio) / (t_encode + t_decode).
    private var breakEven: Double {
        max(0, Double(storedBytes) - accuracy.encodedBytes) / (speed.encode.p50Seconds + speed.decode.p50Seconds)
    }

    private func rate(_ samples: Samples) -> Double { Double(bytes) / samples.p50Seconds }
    private func jointRate(_ samples: Samples) -> Double { Double(outcome.workers) * rate(samples) }
    /// Divides by the input's squared norm. An error of 0 gives 0, even for a vector of zeros.
    private func relative(_ value: Double) -> Double { value == 0 ? 0 : value / accuracy.squaredNorm }

    var json: JSONObject {
        let error = accuracy.squaredError
        let bias = accuracy.squaredBias
        let rounds = outcome.roundSeconds.count > 1 ? outcome.roundSeconds : nil
        let subject: JSONObject = [
            "codec": outcome.name, "givenCodec": outcome.configuration.description, "tensor": tensor?.name,
            "shape": tensor?.shape, "type": tensor?.type.description, "workers": outcome.workers, "bytes": bytes,
            "count": outcome.count, "storedBytes": storedBytes, "encodedBytes": accuracy.encodedBytes, "ratio": ratio,
            "bitsPerValue": bitsPerValue,
        ]
        return subject.merging([
            "encodeSeconds": speed.encode, "decodeSeconds": speed.decode, "decodeAddSeconds": speed.decodeAdd,
            "encodeBytesPerSecond": rate(speed.encode), "decodeBytesPerSecond": rate(speed.decode),
            "decodeAddBytesPerSecond": rate(speed.decodeAdd), "copyBytesPerSecond": rate(speed.copy),
            "nonTemporalCopyBytesPerSecond": rate(speed.copyPastCaches), "readBytesPerSecond": rate(speed.read),
            "jointEncodeBytesPerSecond": jointRate(speed.encode), "jointDecodeBytesPerSecond": jointRate(speed.decode),
            "jointCopyBytesPerSecond": jointRate(speed.copy),
            "breakEvenBytesPerSecond": breakEven, "isUnbiased": outcome.isUnbiased, "draws": outcome.draws,
            "relativeSquaredError": relativeError,
            "relativeSquaredErrorStandardError": relative(error.standardError),
            "relativeSquaredErrorBound": accuracy.bound.map(relative), "relativeSquaredBias": relative(bias.value),
            "relativeSquaredBiasStandardError": relative(bias.standardError), "squaredError": error.value,
            "wrong": wrong, "encodeRoundSeconds": rounds?.map(\.encode), "decodeRoundSeconds": rounds?.map(\.decode),
        ])
    }

    // MARK: Tables

    static func gigabytes(_ rate: Double) -> String { Quantity.number(rate / 1e9, digits: 3) }

    /// A rate in GB/s, in at most six characters, for the tables that fill 80 columns.
    static func shortGigabytes(_ rate: Double) -> String {
        rate < 1e7 ? Quantity.number(rate / 1e9, digits: 1) : gigabytes(rate)
    }

    private static func number(_ name: String, _ value: @escaping @Sendable (Self) -> Double?) -> TableField<Self> {
        .number(name) { value($0).map { Quantity.number($0, digits: 3) } ?? "-" }
    }

    private static var breakEvenField: TableField<Self> {
        .number("break-even", unit: "GB/s") { $0.breakEven > 0 ? gigabytes($0.breakEven) : "-" }
    }

    /// The first table of `--details` for vectors.
    static var speedFields: [TableField<Self>] {
        func times(_ name: String, _ samples: @escaping @Sendable (Self) -> Samples) -> [TableField<Self>] {
            [
                .number(name, unit: "GB/s") { gigabytes($0.rate(samples($0))) },
                .number("min", unit: "us") { Samples.microseconds(samples($0).minimumSeconds) },
                .number("p50", width: 8) { Samples.microseconds(samples($0).p50Seconds) },
                .number("p99", width: 8) { Samples.microseconds(samples($0).supportedP99Seconds) },
            ]
        }
        let head: [TableField<Self>] = [
            .text("codec") { $0.outcome.name },
            .number("size", unit: "B", width: 8) { "\($0.bytes)" },
            .number("encoded", unit: "B") { Quantity.fixed($0.accuracy.encodedBytes, decimals: 0) },
            .number("ratio", width: 6) { Quantity.number($0.ratio) },
        ]
        return head + times("encode") { $0.speed.encode } + times("decode") { $0.speed.decode } + [
            .number("add", unit: "GB/s") { gigabytes($0.rate($0.speed.decodeAdd)) },
            .number("memcpy") { gigabytes($0.rate($0.speed.copy)) },
            .number("nt copy") { gigabytes($0.rate($0.speed.copyPastCaches)) },
            .number("read") { gigabytes($0.rate($0.speed.read)) }, breakEvenField, wrongField,
        ]
    }

    /// The second table of `--details` for vectors. `s.e.` is the standard error of the column before it, and
    /// `sigma'^2` is the absolute squared error.
    static var errors: [TableField<Self>] {
        [
            .text("codec") { $0.outcome.name }, .number("size", unit: "B") { "\($0.bytes)" },
            .number("draws") { "\($0.outcome.draws)" }, number("alpha") { $0.relativeError },
            number("s.e.") { $0.relative($0.accuracy.squaredError.standardError) },
            number("bound") { row in row.accuracy.bound.map(row.relative) },
            number("bias^2") { $0.relative($0.accuracy.squaredBias.value) },
            number("s.e.") { $0.relative($0.accuracy.squaredBias.standardError) },
            number("sigma'^2") { $0.accuracy.squaredError.value },
            .text("declared") { $0.outcome.isUnbiased ? "unbiased" : "biased" },
        ]
    }

    /// The table of `--details` for tensors.
    static var ofTensors: [TableField<Self>] {
        [
            .text("tensor") { $0.tensor?.name ?? "" },
            .text("shape") { row in
                row.tensor.flatMap { $0.shape.isEmpty ? nil : $0.shape.map(String.init).joined(separator: "x") } ?? "-"
            },
            .text("type") { $0.tensor?.type.description ?? "" },
            .text("codec") { $0.outcome.configuration.description },
            number("bits") { $0.bitsPerValue }, number("ratio") { $0.ratio }, number("error") { $0.relativeError },
            number("bias^2") { $0.relative($0.accuracy.squaredBias.value) },
            .number("encode", unit: "GB/s") { gigabytes($0.rate($0.speed.encode)) },
            .number("decode") { gigabytes($0.rate($0.speed.decode)) },
            .number("memcpy") { gigabytes($0.rate($0.speed.copy)) }, breakEvenField, wrongField,
        ]
    }
}
