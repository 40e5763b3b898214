// Formats the recommended exchanges of `relaxed bench collectives`. The main thread uses this code.

import Benchmarks
import Collectives
import Compression
import Platform
import Reporting

/// The recommended AllReduce for each N and network, at the largest size.
struct ExchangeChoices {
    /// The choices of the largest N come first.
    let all: [ExchangeChoice]
    /// The rows of the largest N.
    private let shown: [CollectiveRow]
    /// Whether the names of codecs need the collective, because the user has chosen several.
    private let namesCollectives: Bool

    /// Nil unless all rows are AllReduces on one placement, and some have a codec.
    init?(_ rows: [CollectiveRow]) {
        guard rows.allSatisfy({ $0.algorithm.isAllReduce && $0.compared == nil }),
            rows.contains(where: { $0.algorithm.codec != nil })
        else { return nil }
        let bytes = rows.map(\.bytes).max()
        let byWorkers = rows.filter { $0.bytes == bytes }.grouped(by: \.workers).sorted {
            $0[0].workers > $1[0].workers
        }
        let byWorkersAndNetwork = byWorkers.flatMap { $0.grouped(by: \.bitsPerSecond) }
        let codecs = byWorkersAndNetwork[0].compactMap(\.algorithm.codec?.description)
        let wrong = Set(rows.filter { ($0.wrong ?? 0) > 0 }.map(\.algorithm))
        shown = byWorkers[0]
        namesCollectives = codecs.count > Set(codecs).count
        all = byWorkersAndNetwork.compactMap { competitors in
            ExchangeChoice(among: competitors.filter { !wrong.contains($0.algorithm) })
        }
    }

    private var namesWorkers: Bool { Set(all.map(\.best.workers)).count > 1 }
    /// The rows of each line of the table, by bandwidth. A codec's collective may differ between them.
    private var contestants: [[CollectiveRow]] { shown.grouped(by: name) }

    private func name(_ row: CollectiveRow) -> String {
        guard let codec = row.algorithm.codec else { return "plain \(row.algorithm.name)" }
        return namesCollectives ? row.algorithm.label : codec.description
    }

    /// The words that tell a row's N and network from the others.
    private func qualifiers(of row: CollectiveRow) -> [String] {
        [
            namesWorkers ? "with \(Quantity.plural(row.workers, "worker"))" : nil,
            row.bitsPerSecond.map { "at \(Quantity.bitRate($0))" },
        ]
        .compactMap(\.self)
    }

    /// A line for each N and bandwidth.
    var answer: [String] { all.map(line) }

    private func line(_ choice: ExchangeChoice) -> String {
        let best = choice.best
        var line = qualifiers(of: best).isEmpty ? "best" : qualifiers(of: best).joined(separator: " ")
        // If a codec's messages are summed, its collective depends on N and on the network. So name it.
        let route = best.exchange?.sum != nil && !namesCollectives ? " on \(best.algorithm.name)" : ""
        line += ": \(name(best))\(route), \(Quantity.seconds(best.done.p50Seconds))"
        if let baseline = choice.baseline, baseline.algorithm != best.algorithm {
            let gain = baseline.done.p50Seconds / best.done.p50Seconds
            if gain.isFinite, gain > 1 { line += ", \(Contest.range(gain, gain)) times as fast as \(name(baseline))" }
        }
        let rivals = choice.rivals.count > 2 ? "\(choice.rivals.count) others" : choice.rivals.map(name).listed("and")
        if choice.place == .equal { line += "; smallest error in a tie with \(rivals)" }
        if choice.place == .undecided { line += "; undecided against \(rivals)" }
        if let other = choice.forAdam {
            line += "; \(AdamAdvice.lead): \(name(other)), \(Quantity.seconds(other.done.p50Seconds))"
        }
        return line
    }

    /// All contestants at up to three bandwidths.
    private var table: String {
        let contestants = contestants
        let first = contestants[0]
        let names = Dictionary(uniqueKeysWithValues: contestants.map { ($0[0].algorithm, name($0[0])) })
        var fields: [TableField<[CollectiveRow]>] = [
            .text("exchange") { (names[$0[0].algorithm] ?? "") + ($0[0].isWithinErrorLimit == false ? " *" : "") }
        ]
        // The codec's columns are the ratio and the error. Next to three times, long names leave no room for the ratio.
        let showsRatio = first.count < 3 || names.values.allSatisfy { $0.count <= 28 }
        let codecFields = CollectiveRow.codecFields.suffix(showsRatio ? 2 : 1)
        fields += codecFields.map { $0.of { (rows: [CollectiveRow]) in rows[0] } }
        fields += first.evenlySpacedIndices(atMost: 3).map { index -> TableField<[CollectiveRow]> in
            .number(first[index].bitsPerSecond.map { Quantity.bitRate($0) } ?? "time") {
                index < $0.count ? Quantity.seconds($0[index].done.p50Seconds) : "-"
            }
        }
        return TextTable(contestants, fields).rendered(width: Terminal.shortWidth)
    }

    /// The table, its legend, and the next steps. `isTimedHere` says whether the codecs' times were measured.
    func text(limit: ErrorLimit, latency: Double?, isTimedHere: Bool) -> String {
        var legend =
            "An average of \(Quantity.bytes(shown[0].bytes)) of float32 among \(Quantity.plural(shown[0].workers, "worker"))"
        legend +=
            ". Times include the codec" + (isTimedHere ? " on one core" : "")
            + (latency.map { " and a latency of \(Quantity.seconds($0)) per message" } ?? "")
        legend += "; error: |result - mean|^2 / |mean|^2"
        if shown.contains(where: { $0.isWithinErrorLimit == false }) {
            let unbiased = Quantity.plain(limit.value(withFeedback: false))
            let biased = Quantity.plain(limit.value(withFeedback: true))
            legend += "; *: above the limit of \(unbiased)" + (unbiased == biased ? "" : ", or \(biased) if biased")
        }
        if let format = shown.first(where: \.sendsInputAsStored)?.algorithm.codec?.tree?.name {
            legend += ". The input is stored as \(format), so that codec takes no time"
        }
        return table + legend.wrapped() + "\n" + nextSteps
    }

    /// A faster codec that the limit excludes, and the options that train with the winners.
    var nextSteps: String {
        let remarks = all.compactMap(\.fasterExcluded).prefix(1).map { row in
            Recommendation<CollectiveRow>.remark(
                onExcluded: row.algorithm.codec?.description ?? "", seconds: row.done.p50Seconds,
                place: qualifiers(of: row).map { " " + $0 }.joined())
        }
        let reason = all.contains { $0.forAdam != nil } ? [AdamAdvice.reason] : []
        let winners = all.flatMap { [$0.best, $0.forAdam].compactMap(\.self) }
        let options = winners.compactMap(options(of:)).distinct
        let clock = shown[0].codecTime == nil ? "" : ", on the same clock and network"
        return (reason + remarks).map { $0.wrapped() + "\n" }.joined()
            + (options.isEmpty ? "" : "options that train with the winners\(clock):\n" + options.joined())
    }

    /// The training options of `row`, on lines that a shell can read.
    private func options(of row: CollectiveRow) -> String? {
        guard let options = row.trainingOptions else { return nil }
        var lines = [" "]
        for option in options {
            if lines[lines.count - 1].count + option.count + " \\".count >= Terminal.shortWidth { lines.append("   ") }
            lines[lines.count - 1] += " " + option
        }
        return lines.joined(separator: " \\\n") + "\n"
    }

    /// What a full screen may leave out: first the answers for bandwidths that the table lacks, then the lines of losers
    /// with the largest errors, the answers for middle bandwidths, and last the lines of winners.
    func extras(mayOmitCodecs: Bool) -> [BenchmarkResult.Extra] {
        var unlisted: [ExchangeChoice] = []
        var middle: [ExchangeChoice] = []
        for choicesAtN in all.grouped(by: \.best.workers) {
            let listed = choicesAtN.map(\.best).evenlySpacedIndices(atMost: 3)
            unlisted += choicesAtN.indices.filter { !listed.contains($0) }.map { choicesAtN[$0] }
            middle += listed.dropFirst().dropLast().map { choicesAtN[$0] }
        }
        func answers(_ choices: [ExchangeChoice]) -> [BenchmarkResult.Extra] {
            choices.map { ("answer", BenchmarkResult.text(of: [line($0)])) }
        }
        let namesInAnswer = Set(all.flatMap { [$0.best, $0.baseline, $0.forAdam] }.compactMap { $0.map(name) })
        let tableLines = table.split(separator: "\n").suffix(contestants.count)
        let omittable = zip(contestants, tableLines).map { rows, line in (row: rows[0], line: line) }
            .filter { mayOmitCodecs || $0.row.algorithm.codec == nil }
        func errorOrInfinity(_ row: CollectiveRow) -> Double { row.relativeSquaredError ?? .infinity }
        let byError = omittable.sorted { errorOrInfinity($0.row) > errorOrInfinity($1.row) }
        func exchanges(isInAnswer: Bool) -> [BenchmarkResult.Extra] {
            byError.filter { namesInAnswer.contains(name($0.row)) == isInAnswer }.map { ("exchange", "\($0.line)\n") }
        }
        return answers(unlisted) + exchanges(isInAnswer: false) + answers(middle) + exchanges(isInAnswer: true)
    }
}
