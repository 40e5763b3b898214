// Formats the results of `relaxed bench collectives` as tables and as JSON. The main thread uses this code.

import Benchmarks
import Collectives
import Compression
import Platform
import Reporting

extension CollectiveRow: PlacedBenchRow {
    /// The bus bandwidth (busbw) over the algorithm bandwidth, as in nccl-tests. For gossip, it is the graph's degree.
    private var busFactor: Double { mixing?.degree ?? algorithm.busFactor(workers: workers) }
    /// The algorithm bandwidth (algbw). `done` has the times until the slowest rank has finished, and interrupted
    /// iterations do not affect their median.
    var bytesPerSecond: Double { Double(bytes) / done.p50Seconds }
    var busBytesPerSecond: Double { bytesPerSecond * busFactor }
    private var p50OverPredicted: Double? { predictedSeconds.flatMap { $0 > 0 ? done.p50Seconds / $0 : nil } }
    private var lateP50Seconds: Double? { lateSeconds.isEmpty ? nil : Samples(lateSeconds).p50Seconds }

    /// Whether the machine was too slow for the modelled clock: the median time exceeds the prediction by more than 3%,
    /// and late wake-ups explain more than a quarter of the excess.
    var isLate: Bool {
        guard let lateP50Seconds, let predictedSeconds, let p50OverPredicted, p50OverPredicted > 1.03 else {
            return false
        }
        return lateP50Seconds > 0.25 * (done.p50Seconds - predictedSeconds)
    }

    var json: JSONObject {
        distanceKeys.merging([
            "algorithm": algorithm, "workers": workers, "bytes": bytes, "count": bytes / 4, "iterations": iterations,
            "seconds": seconds, "algorithmBytesPerSecond": bytesPerSecond,
            "busBytesPerSecond": busBytesPerSecond, "wrong": wrong, "copyBytesPerSecond": copyBytesPerSecond,
            "predictedSeconds": predictedSeconds, "p50OverPredicted": p50OverPredicted,
            "lateP50Seconds": lateP50Seconds, "lateMaximumSeconds": lateSeconds.max(),
            "roundSeconds": roundSeconds, "groups": groups,
            "fastestRank": fastest?.rank, "fastestRankSeconds": fastest?.seconds, "slowestRank": slowest?.rank,
            "slowestRankSeconds": slowest?.seconds, "codec": algorithm.codec?.description, "ratio": compressionRatio,
            "resultRelativeSquaredError": relativeSquaredError,
            "rho": mixing?.rho, "secondsToTenth": secondsToTenth, "sentBytes": sentBytes, "doneSeconds": done,
            "bitsPerSecond": bitsPerSecond, "latencySeconds": latencySeconds, "isWithinErrorLimit": isWithinErrorLimit,
            "arguments": trainingOptions?.joined(separator: " "),
        ])
    }

    /// The options of `relaxed train` for this exchange, each with its value; nil unless it is one of our AllReduces.
    var trainingOptions: [String]? {
        switch algorithm {
        case .allReduce, .hierarchical:
            ["\(Setting.algorithm) gradient-aggregation", "\(Setting.collective) \(algorithm.name)"]
        default: exchange.map { $0.options + [codecTime?.option].compactMap(\.self) }
        }
    }

    var summary: BenchmarkResult.Row {
        var row = BenchmarkResult.Row(
            name: algorithm.label, bytes: bytes, workers: workers, seconds: done.p50Seconds, wrong: wrong)
        row.compressionRatio = compressionRatio
        row.relativeSquaredError = relativeSquaredError
        row.bitsPerSecond = bitsPerSecond
        return row
    }

    /// This row as an entry of the table of distances; nil unless distances are compared.
    func entry(namingWorkers: Bool) -> DistanceOutline.Entry? {
        let name = algorithm.label + (namingWorkers ? ", N = \(workers)" : "")
        return distance.map { .init(name: name, bytes: bytes, distance: $0, seconds: done.p50Seconds) }
    }

    // MARK: Tables

    static func gigabytes(_ rate: Double?) -> String {
        rate.flatMap { $0.isFinite ? Quantity.number($0 / 1e9, digits: 3) : nil } ?? "-"
    }

    static var workersField: TableField<Self> { .number("N", width: 3) { "\($0.workers)" } }

    static var networkField: TableField<Self> { .number("network") { $0.network ?? "-" } }

    /// The columns for codecs: the compression ratio, and the error of the result.
    static var codecFields: [TableField<Self>] {
        [
            .number("ratio") { $0.compressionRatio.map { Quantity.number($0, digits: 3) } ?? "-" },
            .number("error", width: 8) { $0.relativeSquaredError.map { Quantity.number($0, digits: 2) } ?? "-" },
        ]
    }

    /// The columns for gossip: the share rho of the workers' disagreement that a round leaves, and the time to reduce
    /// the disagreement tenfold.
    static var mixingFields: [TableField<Self>] {
        [
            .number("rho") { $0.mixing?.rho.map { Quantity.fixed($0, decimals: 3) } ?? "-" },
            .number("tenfold") { $0.secondsToTenth.map(Quantity.seconds) ?? "-" },
        ]
    }

    /// The table of `--details`.
    static func details(_ algorithms: [SweptCollective], isModel: Bool, namesWorkers: Bool) -> [TableField<Self>] {
        func time(_ name: String, unit: String? = nil, _ seconds: @escaping @Sendable (Self) -> Double?) -> TableField<
            Self
        > {
            .number(name, unit: unit, width: 7) { Samples.microseconds(seconds($0)) }
        }
        var fields: [TableField<Self>] = [
            .text("algorithm", width: algorithms.map(\.label.count).max() ?? 0) { $0.algorithm.label },
            .number("size", unit: "B") { "\($0.bytes)" }, .number("count", width: 8) { "\($0.bytes / 4)" },
            time("mean", unit: "us") { $0.done.meanSeconds },
            .number("algbw", unit: "GB/s") { gigabytes($0.bytesPerSecond) },
            .number("busbw", unit: "GB/s") { gigabytes($0.busBytesPerSecond) }, wrongField,
            time("min") { $0.done.minimumSeconds }, time("p50") { $0.done.p50Seconds },
            time("p99") { $0.done.supportedP99Seconds },
        ]
        if namesWorkers { fields.insert(workersField, at: 1) }
        fields +=
            isModel
            ? [
                time("predicted", unit: "us") { $0.predictedSeconds },
                .number("p50/predicted") { $0.p50OverPredicted.map { Quantity.fixed($0, decimals: 4) } ?? "-" },
                time("late", unit: "us") { $0.lateP50Seconds },
            ] : [.number("memcpy", unit: "GB/s") { gigabytes($0.copyBytesPerSecond) }]
        fields += [
            time("p99.9") { $0.done.supportedP999Seconds }, time("max") { $0.done.maximumSeconds },
            time("fastest") { $0.fastest?.seconds }, .number("rank") { $0.fastest.map { "\($0.rank)" } ?? "-" },
            time("slowest") { $0.slowest?.seconds }, .number("rank") { $0.slowest.map { "\($0.rank)" } ?? "-" },
        ]
        return fields + (algorithms.contains { $0.codec != nil } ? codecFields : [])
    }

    /// Lines that compare each of our AllReduce algorithms with the MPI library's own AllReduce. Empty if the library
    /// was not measured.
    static func againstLibrary(_ rows: [Self]) -> String {
        let library = rows.filter { $0.algorithm == .library }
        return AllReduceAlgorithm.allCases.map { algorithm in
            let pairs = zip(rows.filter { $0.algorithm == .allReduce(algorithm) }, library)
            let ratios = pairs.map { ours, theirs in
                (bytes: ours.bytes, timeRatio: ours.done.p50Seconds / theirs.done.p50Seconds)
            }
            guard let smallest = ratios.first else { return "" }
            // From 1 MiB on, compare bandwidths. Their ratio is the inverse of that of the times.
            let rates = ratios.filter { $0.bytes >= 1 << 20 }.map {
                "\(Quantity.number(1 / $0.timeRatio, digits: 2)) at \(Quantity.bytes($0.bytes))"
            }
            return "\(algorithm.rawValue) / \(SweptCollective.library.name): time "
                + "\(Quantity.number(smallest.timeRatio, digits: 2)) at \(Quantity.bytes(smallest.bytes))"
                + (rates.isEmpty ? "" : "; bus bandwidth " + rates.joined(separator: ", ")) + "\n"
        }.joined()
    }
}
