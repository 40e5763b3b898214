// Formats the results of `relaxed bench codecs` as tables and as JSON, and recommends codecs. The main thread uses it.

import Benchmarks
import Compression
import Measurement
import Platform
import Reporting

/// Rates are bytes of the uncompressed vector per second, at the median time.
extension CodecSweep.Outcome: BenchRow {
    var bytes: Int { 4 * count }
    private var ratio: Double { Double(bytes) / accuracy.encodedBytes }
    /// alpha, the mean of |Q(y) - y|^2 / |y|^2 over the draws.
    private var relativeError: Double { relative(accuracy.squaredError.value) }
    /// The bandwidth below which a transfer takes less time with the codec than without it; 0 if it never does. For a
    /// vector of S bytes it is S (1 - 1/ratio) / (t_encode + t_decode).
    private var breakEven: Double {
        max(0, Double(bytes) - accuracy.encodedBytes) / (speed.encode.p50Seconds + speed.decode.p50Seconds)
    }

    private func rate(_ samples: Samples) -> Double { Double(bytes) / samples.p50Seconds }
    /// For a vector of zeros without error this is 0 instead of 0 / 0.
    private func relative(_ value: Double) -> Double { value == 0 ? 0 : value / accuracy.squaredNorm }

    var json: JSONObject {
        let (error, bias) = (accuracy.squaredError, accuracy.squaredBias)
        return [
            "codec": name, "bytes": bytes, "count": count, "encodedBytes": accuracy.encodedBytes, "ratio": ratio,
            "encodeSeconds": speed.encode, "decodeSeconds": speed.decode, "decodeAddSeconds": speed.decodeAdd,
            "encodeBytesPerSecond": rate(speed.encode), "decodeBytesPerSecond": rate(speed.decode),
            "decodeAddBytesPerSecond": rate(speed.decodeAdd), "copyBytesPerSecond": rate(speed.copy),
            "nonTemporalCopyBytesPerSecond": rate(speed.copyPastCaches), "readBytesPerSecond": rate(speed.read),
            "breakEvenBytesPerSecond": breakEven, "isUnbiased": isUnbiased, "draws": draws,
            "relativeSquaredError": relativeError,
            "relativeSquaredErrorStandardError": relative(error.standardError),
            "relativeSquaredErrorBound": accuracy.bound.map(relative), "relativeSquaredBias": relative(bias.value),
            "relativeSquaredBiasStandardError": relative(bias.standardError), "squaredError": error.value,
            "wrong": wrong,
        ]
    }

    // MARK: Tables

    private static func gigabytes(_ rate: Double) -> String { Quantity.number(rate / 1e9, digits: 3) }

    /// The short table, which is wide enough for codecs with these names.
    static func outline(_ names: [String]) -> [TableField<Self>] {
        [
            .text("codec", width: names.map(\.count).max() ?? 0) { $0.configuration.description },
            .number("ratio") { Quantity.number($0.ratio, digits: 3) },
            .number("encode") { gigabytes($0.rate($0.speed.encode)) },
            .number("decode") { gigabytes($0.rate($0.speed.decode)) },
            .number("error", width: 8) { Quantity.number($0.relativeError, digits: 2) },
            .text("bias") { $0.isUnbiased ? "no" : "yes" },
        ]
    }

    /// The first table of `--details`, which is wide enough for codecs with these names.
    static func speed(_ names: [String]) -> [TableField<Self>] {
        func times(_ name: String, _ samples: @escaping @Sendable (Self) -> Samples) -> [TableField<Self>] {
            [
                .number(name, unit: "GB/s") { gigabytes($0.rate(samples($0))) },
                .number("min", unit: "us") { Samples.microseconds(samples($0).minimumSeconds) },
                .number("p50", width: 8) { Samples.microseconds(samples($0).p50Seconds) },
                .number("p99", width: 8) { Samples.microseconds(samples($0).p99Seconds) },
            ]
        }
        let head: [TableField<Self>] = [
            .text("codec", width: names.map(\.count).max() ?? 0) { $0.name },
            .number("size", unit: "B", width: 8) { "\($0.bytes)" },
            .number("encoded", unit: "B") { Quantity.fixed($0.accuracy.encodedBytes, decimals: 0) },
            .number("ratio", width: 6) { Quantity.number($0.ratio) },
        ]
        return head + times("encode") { $0.speed.encode } + times("decode") { $0.speed.decode } + [
            .number("add", unit: "GB/s") { gigabytes($0.rate($0.speed.decodeAdd)) },
            .number("memcpy") { gigabytes($0.rate($0.speed.copy)) },
            .number("nt copy") { gigabytes($0.rate($0.speed.copyPastCaches)) },
            .number("read") { gigabytes($0.rate($0.speed.read)) },
            .number("break-even", unit: "GB/s") { $0.breakEven > 0 ? gigabytes($0.breakEven) : "-" }, wrongField,
        ]
    }

    /// The second table of `--details`.
    static var errors: [TableField<Self>] {
        func number(_ name: String, _ value: @escaping @Sendable (Self) -> Double?) -> TableField<Self> {
            .number(name) { value($0).map { Quantity.number($0, digits: 3) } ?? "-" }
        }
        return [
            .text("codec") { $0.name }, .number("size", unit: "B") { "\($0.bytes)" },
            .number("draws") { "\($0.draws)" }, number("alpha") { $0.relativeError },
            number("s.e.") { $0.relative($0.accuracy.squaredError.standardError) },
            number("bound") { row in row.accuracy.bound.map(row.relative) },
            number("bias^2") { $0.relative($0.accuracy.squaredBias.value) },
            number("s.e.") { $0.relative($0.accuracy.squaredBias.standardError) },
            number("sigma'^2") { $0.accuracy.squaredError.value },
            .text("declared") { $0.isUnbiased ? "unbiased" : "biased" },
        ]
    }

    // MARK: Recommendation

    /// Bandwidths for which a codec is recommended, in bits per second.
    private static let networks = [1e9, 1e10, 1e11]
    /// A codec is recommended only if its relative squared error is at most this. `csgd` needs an unbiased codec.
    /// `ec-sgd` can use any codec, because it has error feedback.
    private static let largestErrors = (unbiased: 1.0, fedBack: 0.9)

    /// For each bandwidth, the codecs with which the vector arrives soonest. A codec is left out if sending the vector
    /// uncompressed is faster. All rows must have the same size.
    static func choice(_ rows: [Self]) -> String {
        guard let bytes = rows.first?.bytes else { return "" }
        var text = "\nwhat to choose: the fastest way to encode, send and decode such a vector\n"
        for rate in networks {
            let plain = 8 * Double(bytes) / rate
            func best(_ algorithm: String, _ isSuitable: (Self) -> Bool) -> String? {
                func seconds(_ row: Self) -> Double {
                    row.speed.encode.p50Seconds + 8 * row.accuracy.encodedBytes / rate + row.speed.decode.p50Seconds
                }
                let found = rows.filter(isSuitable).min { seconds($0) < seconds($1) }
                guard let found, seconds(found) < plain else { return nil }
                return "\(algorithm) with \(found.configuration) (\(Quantity.seconds(seconds(found))))"
            }
            let choices = [
                best("csgd") { $0.isUnbiased && $0.relativeError <= largestErrors.unbiased },
                best("ec-sgd") { $0.relativeError <= largestErrors.fedBack },
            ].compactMap(\.self)
            let line =
                choices.isEmpty
                ? "no codec (\(Quantity.seconds(plain)))"
                : choices.joined(separator: " or ") + "; without a codec \(Quantity.seconds(plain))"
            text += "\(Quantity.bitRate(rate)): \(line)".wrapped() + "\n"
        }
        return text
    }
}
