// Adds up the results of one codec over tensors, for `relaxed bench codecs`. The main thread uses this code.

import Benchmarks
import Compression
import Datasets
import Measurement
import Reporting

/// The size, error and time of one codec for all tensors together, or for one vector.
struct CodecTotal: JSONRecord {
    let configuration: CodecConfiguration
    let isUnbiased: Bool
    let tensorCount: Int
    let storedBytes: Int
    let encodedBytes: Double
    /// The sum of the squared errors, divided by the sum of the squared norms.
    let relativeError: Double
    /// The largest relative error of a tensor, and that tensor's name. A vector has no name.
    let worst: (error: Double, tensor: String?)
    /// The error of a compressed training step; nil if it was not measured.
    var trainingError: Double?
    /// The median times of the tensors, summed over all tensors.
    let seconds: (encode: Double, decode: Double, copy: Double)
    /// The codec's name with all its settings. If the settings depend on the tensor, it is the name as the user gave
    /// it.
    private let name: String
    let outcomes: [CodecSweep.Outcome]
    /// The number of values in all tensors.
    let count: Int
    private let workers: Int

    /// Adds up `rows`, which must all have the same codec and must not be empty.
    init(_ rows: [CodecRow]) {
        let outcomes = rows.map(\.outcome)
        func sum(_ value: (CodecSweep.Outcome) -> Double) -> Double { outcomes.reduce(0) { $0 + value($1) } }
        self.outcomes = outcomes
        configuration = outcomes[0].configuration
        workers = outcomes[0].workers
        name = Set(outcomes.map(\.name)).count == 1 ? outcomes[0].name : configuration.description
        tensorCount = rows.count
        isUnbiased = outcomes.allSatisfy(\.isUnbiased)
        count = outcomes.reduce(0) { $0 + $1.count }
        storedBytes = rows.reduce(0) { $0 + $1.storedBytes }
        encodedBytes = sum(\.accuracy.encodedBytes)
        let error = sum(\.accuracy.squaredError.value)
        relativeError = error == 0 ? 0 : error / sum(\.accuracy.squaredNorm)
        let errors = rows.map { (error: $0.outcome.relativeError, tensor: $0.tensor?.name) }
        worst = errors.max { $0.error < $1.error } ?? (0, nil)
        seconds = (sum(\.speed.encode.p50Seconds), sum(\.speed.decode.p50Seconds), sum(\.speed.copy.p50Seconds))
    }

    var bitsPerValue: Double { 8 * encodedBytes / Double(count) }
    /// The bandwidth below which a transfer takes less time with the codec than without it; 0 if it never does.
    var breakEvenBytesPerSecond: Double {
        max(0, Double(storedBytes) - encodedBytes) / (seconds.encode + seconds.decode)
    }
    var breakEvenText: String { Quantity.bitRate(8 * breakEvenBytesPerSecond) }
    private var ratio: Double { Double(storedBytes) / encodedBytes }
    private func rate(_ seconds: Double) -> Double { Double(4 * count) / seconds }

    var json: JSONObject {
        [
            "codec": name, "givenCodec": configuration.description, "workers": workers, "bytes": 4 * count,
            "count": count, "storedBytes": storedBytes, "encodedBytes": encodedBytes, "bitsPerValue": bitsPerValue,
            "ratio": ratio, "relativeSquaredError": relativeError, "isUnbiased": isUnbiased,
            "worstError": worst.error, "worstTensor": worst.tensor, "trainingError": trainingError,
            "encodeBytesPerSecond": rate(seconds.encode), "decodeBytesPerSecond": rate(seconds.decode),
            "copyBytesPerSecond": rate(seconds.copy), "jointCopyBytesPerSecond": Double(workers) * rate(seconds.copy),
            "breakEvenBytesPerSecond": breakEvenBytesPerSecond,
        ]
    }

    private static var codecField: TableField<Self> { .text("codec") { $0.configuration.description } }
    private static var bitsField: TableField<Self> { .number("bits") { Quantity.fixed($0.bitsPerValue, decimals: 2) } }
    private static var errorField: TableField<Self> {
        .number("error") { Quantity.number($0.relativeError, digits: 2) }
    }

    /// The usual columns, and what they mean.
    static var fields: [TableField<Self>] {
        [
            codecField, .number("ratio") { Quantity.number($0.ratio, digits: 3) },
            .number("encode") { CodecRow.shortGigabytes($0.rate($0.seconds.encode)) },
            .number("decode") { CodecRow.shortGigabytes($0.rate($0.seconds.decode)) }, errorField,
            .number("pays") { Quantity.gigabits($0.breakEvenBytesPerSecond) },
        ]
    }

    static func legend(workers: Int) -> String {
        "encode, decode: GB/s of float32\(workers > 1 ? " per worker" : ""); error: |Q(y) - y|^2 / |y|^2; "
            + "pays: the Gbps below which coding saves time"
    }

    /// The columns that show each codec's worst tensor. Long names are cut at the start, to fit into 80 columns. Long
    /// names of codecs leave no room for the total error.
    static func errorFields(_ totals: [Self]) -> [TableField<Self>] {
        let longest = totals.map(\.configuration.description.count).max() ?? 0
        // The characters that the other columns leave for the names of the codec and of the tensor.
        let widthOfBothNames = 52
        let room = max(12, widthOfBothNames - longest)
        return [codecField, bitsField] + (longest + room <= widthOfBothNames ? [errorField] : []) + [
            .number("worst") { Quantity.number($0.worst.error, digits: 2) },
            .text("in tensor") { total in
                let name = total.worst.error == 0 ? "" : total.worst.tensor ?? ""
                return name.count <= room ? name : ".." + name.suffix(room - 2)
            },
        ]
    }

    /// A line with the speed of memcpy, as the median of the measurements taken with each codec. Empty for one worker.
    static func copyLine(_ totals: [Self]) -> String {
        let workers = totals[0].workers
        guard workers > 1 else { return "" }
        let rate = totals.map { $0.rate($0.seconds.copy) }.sorted()[totals.count / 2]
        return "memcpy of \(workers) workers at once: \(CodecRow.gigabytes(rate)) GB/s each, "
            + "\(CodecRow.gigabytes(Double(workers) * rate)) GB/s together\n"
    }
}
