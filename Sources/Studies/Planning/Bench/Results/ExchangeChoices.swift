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

    /// Nil unless all rows are AllReduces on one placement, and some have a codec.
    init?(_ rows: [CollectiveRow]) {
        guard rows.allSatisfy({ $0.algorithm.isAllReduce && $0.compared == nil }),
            rows.contains(where: { $0.algorithm.codec != nil })
        else { return nil }
        let bytes = rows.map(\.bytes).max()
        let byWorkers = rows.filter { $0.bytes == bytes }.grouped(by: \.workers).sorted {
            $0[0].workers > $1[0].workers
        }
        let byWorkersAndNetwork = byWorkers.flatMap { $0.grouped(by: \.network) }
        let wrong = Set(rows.filter { ($0.wrong ?? 0) > 0 }.map(\.algorithm))
        shown = byWorkers[0]
        all = byWorkersAndNetwork.compactMap { competitors in
            ExchangeChoice(among: competitors.filter { !wrong.contains($0.algorithm) })
        }
    }

    private var namesWorkers: Bool { Set(all.map(\.best.workers)).count > 1 }
    /// The networks that the table has, at most three.
    private var networks: [String?] {
        let all = shown.map(\.network).distinct
        return all.evenlySpacedIndices(atMost: 3).map { all[$0] }
    }

    /// The rows of each line of the table, by network: first those without a codec, and then by collective.
    private var contestants: [[CollectiveRow]] {
        shown.grouped(by: \.algorithm).grouped { heading(of: $0[0]) }.flatMap(\.self)
    }

    private func heading(of row: CollectiveRow) -> String {
        row.algorithm.codec == nil ? "" : "on \(row.algorithm.name):\n"
    }

    private func name(_ row: CollectiveRow) -> String {
        row.algorithm.codec.map { "\($0) on \(row.algorithm.name)" } ?? "plain \(row.algorithm.name)"
    }

    /// The words that tell a row's N and network from the others.
    private func qualifiers(of row: CollectiveRow) -> [String] {
        [
            namesWorkers ? "with \(Quantity.plural(row.workers, "worker"))" : nil,
            row.network.map { "at \($0)" },
        ]
        .compactMap(\.self)
    }

    /// A line for each N and bandwidth.
    var answer: [String] { all.map(line) }

    private func line(_ choice: ExchangeChoice) -> String {
        let best = choice.best
        var line = qualifiers(of: best).isEmpty ? "best" : qualifiers(of: best).joined(separator: " ")
        line += ": \(name(best)), \(Quantity.seconds(best.done.p50Seconds))"
        func addGain(over other: CollectiveRow, called name: String) {
            let gain = other.done.p50Seconds / best.done.p50Seconds
            if gain.isFinite, gain > 1 { line += ", \(Contest.range(gain, gain)) times as fast as \(name)" }
        }
        let isOfLargestN = best.workers == shown[0].workers
        if let baseline = choice.baseline, isOfLargestN { addGain(over: baseline, called: name(baseline)) }
        if let half = choice.half, isOfLargestN, half.algorithm != choice.baseline?.algorithm,
            best.algorithm.codec?.hasHalfFloats != true
        {
            addGain(over: half, called: half.algorithm.codec?.tree?.name ?? "")
        }
        let rivals = choice.rivals.count > 2 ? "\(choice.rivals.count) others" : choice.rivals.map(name).listed("and")
        if choice.place == .equal { line += "; smallest error in a tie with \(rivals)" }
        if choice.place == .undecided { line += "; undecided against \(rivals)" }
        if let other = choice.forAdam {
            line += "; \(AdamAdvice.lead): \(name(other)), \(Quantity.seconds(other.done.p50Seconds))"
        }
        return line
    }

    /// The head of the table, and a line for each of `contestants`.
    private func tableLines(_ contestants: [[CollectiveRow]]) -> (head: String, lines: [String]) {
        @Sendable func name(_ rows: [CollectiveRow]) -> String {
            (rows[0].algorithm.codec?.description ?? "plain \(rows[0].algorithm.name)")
                + (rows[0].isWithinErrorLimit == false ? " *" : "")
        }
        // The codec's columns are the ratio and the error. Next to three times, long names leave no room for the ratio.
        let showsRatio =
            networks.count < 3 || contestants.allSatisfy { name($0).count <= 28 && $0[0].latencySeconds == nil }
        var fields: [TableField<[CollectiveRow]>] = [.text("exchange") { name($0) }]
        fields += CollectiveRow.codecFields.suffix(showsRatio ? 2 : 1).map {
            $0.of { (rows: [CollectiveRow]) in rows[0] }
        }
        // With one bandwidth, the latency alone tells the networks apart.
        let hasOneBandwidth = Set(shown.map(\.bitsPerSecond)).count == 1
        fields += networks.map { network in
            let latency = shown.first { $0.network == network }?.latencySeconds.map(Quantity.seconds)
            return .number((hasOneBandwidth ? latency : nil) ?? network ?? "time") { rows in
                rows.first { $0.network == network }.map { Quantity.seconds($0.done.p50Seconds) } ?? "-"
            }
        }
        let all = TextTable(contestants, fields).rendered(width: Terminal.shortWidth).split(separator: "\n").map {
            "\($0)\n"
        }
        return (all.dropLast(contestants.count).joined(), all.suffix(contestants.count))
    }

    private var table: String {
        let contestants = contestants
        let (head, lines) = tableLines(contestants)
        let byCollective = zip(contestants, lines).map { ($0[0], $1) }.grouped { heading(of: $0.0) }
        return head + byCollective.map { heading(of: $0[0].0) + $0.map(\.1).joined() }.joined()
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
            let codec = row.algorithm.codec?.description ?? ""
            let time = ([Quantity.seconds(row.done.p50Seconds)] + qualifiers(of: row)).joined(separator: " ")
            return "\(codec) is faster (\(time)), but above the error limit. To try it in training, use "
                + "rs.train with target_loss, or:\n  relaxed advise DATA \(Setting.codec) \(codec)"
        }
        let reason = all.contains { $0.forAdam != nil } ? [AdamAdvice.reason] : []
        let winners = all.filter { $0.best.workers == shown[0].workers }.flatMap {
            [$0.best, $0.forAdam].compactMap(\.self)
        }
        let options = winners.compactMap(options(of:)).distinct
        let count = namesWorkers ? " of N = \(shown[0].workers)" : ""
        let clock = shown[0].codecTime == nil ? "" : ", on the same clock and network"
        return (reason + remarks).map { $0.wrapped() + "\n" }.joined()
            + (options.isEmpty ? "" : "options that train with the winners\(count)\(clock):\n" + options.joined())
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
        let contestants = contestants
        let lines = zip(contestants, tableLines(contestants).lines).map { rows, line in (row: rows[0], line: line) }
        let bestRoutes = shown.grouped { [$0.algorithm.codec?.description, $0.network] }.compactMap(
            \.recommended.first?.algorithm)
        /// 0 for a codec's slower collectives, 2 for the lines that the answer names, and 1 for the others.
        func rank(_ row: CollectiveRow) -> Int {
            if namesInAnswer.contains(name(row)) { 2 } else if bestRoutes.contains(row.algorithm) { 1 } else { 0 }
        }
        func order(_ row: CollectiveRow) -> (Int, Double) { (rank(row), -(row.relativeSquaredError ?? .infinity)) }
        let omitted = lines.filter { mayOmitCodecs || $0.row.algorithm.codec == nil || rank($0.row) == 0 }
            .sorted { order($0.row) < order($1.row) }
        let exchanges: [BenchmarkResult.Extra] = omitted.indices.map { index in
            // A heading goes with the last of its lines.
            let heading = heading(of: omitted[index].row)
            let isLast =
                omitted[...index].count { self.heading(of: $0.row) == heading }
                == lines.count { self.heading(of: $0.row) == heading }
            return ("exchange", (isLast ? heading : "") + omitted[index].line)
        }
        let losers = omitted.count { rank($0.row) < 2 }
        return answers(unlisted) + exchanges[..<losers] + answers(middle) + exchanges[losers...]
    }
}
