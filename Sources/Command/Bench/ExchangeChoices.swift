// Names the best codec for each bandwidth, for `relaxed bench collectives`. The main thread uses this code.

import Benchmarks
import Compression
import Measurement
import Platform
import Reporting

/// The fastest AllReduce on each network, at the largest size and N, against no codec and against 16-bit floats.
struct ExchangeChoices {
    struct Choice: JSONRecord {
        let best: CollectiveRow
        /// The fastest exchange without a codec, and with 16-bit floats.
        let plain, half: CollectiveRow?
        let place: Contest.Place
        /// The other contestants that are not clearly slower.
        let rivals: [CollectiveRow]

        var json: JSONObject {
            [
                "bitsPerSecond": best.bitsPerSecond, "collective": best.algorithm,
                "givenCodec": best.algorithm.codec?.description, "algorithm": best.trainingAlgorithm,
                "seconds": best.done.p50Seconds, "uncompressedSeconds": plain?.done.p50Seconds,
                "halfSeconds": half?.done.p50Seconds, "standing": place,
            ]
        }
    }

    let all: [Choice]
    /// The rows of each collective and codec, by bandwidth.
    private let contestants: [[CollectiveRow]]
    /// Whether names need the collective, because the user has chosen several.
    private let namesCollectives: Bool

    /// Nil unless all rows are AllReduces on one placement, and some have a codec. `contest` is that of `rows`.
    init?(_ rows: [CollectiveRow], _ contest: Contest) {
        guard rows.allSatisfy({ $0.algorithm.isAllReduce && $0.compared == nil }),
            rows.contains(where: { $0.algorithm.codec != nil })
        else { return nil }
        let workers = rows.map(\.workers).max()
        let bytes = rows.map(\.bytes).max()
        let judged = contest.judging(rows).filter { $0.row.workers == workers && $0.row.bytes == bytes }
        contestants = judged.map(\.row).grouped(by: \.algorithm)
        namesCollectives = contestants.count > Set(contestants.map(\.[0].algorithm.codec?.description)).count
        all = judged.grouped(by: \.row.bitsPerSecond).compactMap { own in
            let ranked = own.sorted { $0.row.done.p50Seconds < $1.row.done.p50Seconds }
            let allowed = ranked.filter { $0.row.entry != nil }
            // A codec must be clearly faster than plain floats to be worth its error.
            let exact = allowed.first { $0.row.algorithm.codec == nil && $0.standing?.place == .equal }
            guard let best = exact ?? allowed.first else { return nil }
            return Choice(
                best: best.row, plain: ranked.first { $0.row.algorithm.codec == nil }?.row,
                half: ranked.first { $0.row.algorithm.codec?.hasHalfFloats == true }?.row,
                place: best.standing?.place ?? .fastest,
                rivals: allowed.filter { $0.row.algorithm != best.row.algorithm && $0.standing?.place != .slower }.map(
                    \.row))
        }
    }

    private func name(_ row: CollectiveRow) -> String {
        namesCollectives ? row.algorithm.label : row.algorithm.codec?.description ?? "no codec"
    }

    /// A line for each bandwidth.
    var answer: [String] {
        all.map { choice in
            let gains = [(choice.plain, "no codec"), (choice.half, "16 bits")].compactMap { row, name -> String? in
                guard let row, row.algorithm != choice.best.algorithm, let own = choice.best.timing,
                    let gain = row.timing?.ratio(over: own), gain.value.isFinite
                else { return nil }
                return "\(Contest.range(gain.value, gain.value)) times as fast as \(name)"
                    + (row.isWithinErrorLimit == false ? " (error above the limit)" : "")
            }
            let rivals = Contest.shortList(choice.rivals.map(name))
            let doubt =
                switch choice.place {
                case .equal: "; equal within 5% to \(rivals)"
                case .undecided: "; undecided against \(rivals)"
                case .fastest, .slower: ""
                }
            return (choice.best.bitsPerSecond.map { "at \(Quantity.bitRate($0))" } ?? "best")
                + ": \(name(choice.best)), \(Quantity.seconds(choice.best.done.p50Seconds))"
                + (gains.isEmpty ? "" : ", " + gains.listed("and")) + doubt
        }
    }

    /// The table of all contestants at up to three bandwidths, its legend, and the options that train with the winners.
    func text(limit: ErrorLimit, isFile: Bool, latency: Double?) -> String {
        guard let first = contestants.first else { return "" }
        let names = Dictionary(uniqueKeysWithValues: contestants.map { ($0[0].algorithm, name($0[0])) })
        var fields: [TableField<[CollectiveRow]>] = [
            .text("codec") { (names[$0[0].algorithm] ?? "") + ($0[0].isWithinErrorLimit == false ? " *" : "") }
        ]
        // Long names leave no room for the ratio.
        let hasRoom = first.count < 3 || names.values.allSatisfy { $0.count <= 28 }
        fields += CollectiveRow.codecFields.suffix(hasRoom ? 2 : 1).map { $0.of { (rows: [CollectiveRow]) in rows[0] } }
        fields += first.evenlySpacedIndices(atMost: 3).map { index -> TableField<[CollectiveRow]> in
            .number(first[index].bitsPerSecond.map { Quantity.bitRate($0) } ?? "time") {
                index < $0.count ? Quantity.seconds($0[index].done.p50Seconds) : "-"
            }
        }
        let limits = [false, true].map { Quantity.plain(limit.value(withFeedback: $0)) }
        let excluded =
            "; *: above the limit of \(limits[0])" + (limits[0] == limits[1] ? "" : ", or \(limits[1]) if biased")
        let legend =
            "An average of \(Quantity.bytes(first[0].bytes)) among \(Quantity.plural(first[0].workers, "worker"))"
            + (isFile ? ", which all have this gradient" : "")
            + ". Times include the codec"
            + (latency.map { " and a latency of \(Quantity.seconds($0)) per message" } ?? "")
            + "; error: |result - mean|^2 / |mean|^2"
            + (contestants.contains { $0[0].isWithinErrorLimit == false } ? excluded : "")
        let options = all.map(\.best.trainingOptions).distinct.map { "  " + $0 + "\n" }
        return TextTable(contestants, fields).rendered(width: Terminal.shortWidth) + legend.wrapped() + "\n"
            + "options that train with the winners:\n" + options.joined()
    }
}

extension CollectiveRow {
    fileprivate var trainingAlgorithm: String {
        if algorithm.codec == nil { return "gradient-aggregation" }
        return hasFeedback ? "ec-sgd" : "csgd"
    }

    fileprivate var trainingOptions: String {
        let isUsual = algorithm.codec != nil && algorithm.name == "multi-server"
        return "\(Setting.algorithm) \(trainingAlgorithm)" + (algorithm.codec.map { " \(Setting.codec) \($0)" } ?? "")
            + (isUsual ? "" : " \(Setting.collective) \(algorithm.name)")
    }
}
