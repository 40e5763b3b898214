// Names the best codec for each bandwidth, for `relaxed bench collectives`. The main thread uses this code.

import Benchmarks
import Compression
import Measurement
import Platform
import Reporting
import Theory

/// The fastest AllReduce on each network, at the largest size and N, against the fastest without a codec.
struct ExchangeChoices {
    /// An exchange that the choice is compared with.
    struct Rival {
        let name: String
        let seconds: Double
        let bitsPerSecond: Double?
    }

    struct Choice: JSONRecord {
        let best: CollectiveRow
        /// The fastest exchange without a codec, and with 16-bit floats.
        let plain: CollectiveRow?
        let half: Rival?
        let place: Contest.Place
        /// The other contestants that are not clearly slower.
        let rivals: [CollectiveRow]

        var json: JSONObject {
            [
                "bitsPerSecond": best.bitsPerSecond, "collective": best.algorithm,
                "givenCodec": best.algorithm.codec?.description, "algorithm": best.trainingAlgorithm,
                "seconds": best.done.p50Seconds, "uncompressedSeconds": plain?.done.p50Seconds,
                "uncompressedCollective": plain?.algorithm, "halfSeconds": half?.seconds, "halfCollective": half?.name,
                "standing": place,
            ]
        }
    }

    let all: [Choice]
    /// The rows of each collective and codec, by bandwidth.
    private let contestants: [[CollectiveRow]]
    /// Whether the names of codecs need the collective, because the user has chosen several.
    private let namesCollectives: Bool
    private let hasModelledHalves: Bool

    /// Nil unless all rows are AllReduces on one placement, and some have a codec. `halves` has the modelled times of
    /// 16-bit floats. On a real clock it is empty, and a 16-bit codec stands for them.
    init?(_ rows: [CollectiveRow], halves: @autoclosure () throws -> [Rival]) rethrows {
        guard rows.allSatisfy({ $0.algorithm.isAllReduce && $0.compared == nil }),
            rows.contains(where: { $0.algorithm.codec != nil })
        else { return nil }
        let halves = try halves()
        let workers = rows.map(\.workers).max()
        let bytes = rows.map(\.bytes).max()
        let largest = rows.filter { $0.workers == workers && $0.bytes == bytes }
        let wrong = Set(rows.filter { $0.wrong ?? 0 > 0 }.map(\.algorithm))
        contestants = largest.grouped(by: \.algorithm)
        let codecs = contestants.compactMap(\.[0].algorithm.codec?.description)
        namesCollectives = codecs.count > Set(codecs).count
        hasModelledHalves = !halves.isEmpty
        all = largest.filter { !wrong.contains($0.algorithm) }.grouped(by: \.bitsPerSecond).compactMap { own in
            Self.choice(among: own, half: halves.first { $0.bitsPerSecond == own[0].bitsPerSecond })
        }
    }

    private static func choice(among rows: [CollectiveRow], half: Rival?) -> Choice? {
        let exact = rows.filter { $0.algorithm.codec == nil }
        let plain = exact.isEmpty ? nil : exact[PlainExchange.indexOfFastest(exact.map(\.done.p50Seconds))]
        let ranked = ([plain].compactMap(\.self) + rows.filter { $0.algorithm.codec != nil })
            .sorted { $0.done.p50Seconds < $1.done.p50Seconds }
        let allowed = Contest(ofCollectives: ranked).judging(ranked).filter { $0.row.entry != nil }
        // A codec must be clearly faster than plain floats to be worth its error.
        let tied = allowed.first { $0.row.algorithm.codec == nil && $0.standing?.place == .equal }
        guard let best = tied ?? allowed.first else { return nil }
        let measuredHalf = ranked.first { $0.algorithm.codec?.hasHalfFloats == true }.map {
            Rival(name: $0.algorithm.name, seconds: $0.done.p50Seconds, bitsPerSecond: nil)
        }
        return Choice(
            best: best.row, plain: plain, half: half ?? measuredHalf, place: best.standing?.place ?? .fastest,
            rivals: allowed.filter { $0.row.algorithm != best.row.algorithm && $0.standing?.place != .slower }.map(
                \.row))
    }

    private func name(_ row: CollectiveRow) -> String {
        guard let codec = row.algorithm.codec else { return "plain \(row.algorithm.name)" }
        return namesCollectives ? row.algorithm.label : codec.description
    }

    /// A line for each bandwidth.
    var answer: [String] {
        all.map { choice in
            var line = choice.best.bitsPerSecond.map { "at \(Quantity.bitRate($0))" } ?? "best"
            line += ": \(name(choice.best)), \(Quantity.seconds(choice.best.done.p50Seconds))"
            if let plain = choice.plain, plain.algorithm != choice.best.algorithm,
                case let gain = plain.done.p50Seconds / choice.best.done.p50Seconds, gain.isFinite
            {
                line += ", \(Contest.range(gain, gain)) times as fast as \(name(plain))"
            }
            let rivals = Contest.shortList(choice.rivals.map(name))
            if choice.place == .equal { line += "; tie with \(rivals), within 5%" }
            if choice.place == .undecided { line += "; undecided against \(rivals)" }
            return line + (choice.half.map { "; \($0.name) in 16 bits: \(Quantity.seconds($0.seconds))" } ?? "")
        }
    }

    /// The table of all contestants at up to three bandwidths, its legend, and the options that train with the winners.
    func text(limit: ErrorLimit, latency: Double?) -> String {
        guard let first = contestants.first else { return "" }
        let names = Dictionary(uniqueKeysWithValues: contestants.map { ($0[0].algorithm, name($0[0])) })
        var fields: [TableField<[CollectiveRow]>] = [
            .text("exchange") { (names[$0[0].algorithm] ?? "") + ($0[0].isWithinErrorLimit == false ? " *" : "") }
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
        var legend =
            "An average of \(Quantity.bytes(first[0].bytes)) among \(Quantity.plural(first[0].workers, "worker"))"
            + ". Times include the codec"
            + (latency.map { " and a latency of \(Quantity.seconds($0)) per message" } ?? "")
        legend +=
            "; error: |result - mean|^2 / |mean|^2"
            + (contestants.contains { $0[0].isWithinErrorLimit == false } ? excluded : "")
            + (hasModelledHalves ? ". \"In 16 bits\" is for gradients that need no conversion" : "")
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
