// Formats the advice of `relaxed advise` for one network as JSON, CSV and text. The main thread uses this code.

import Benchmarks
import Collectives
import CommandOptions
import Measurement
import Planning
import Platform
import Reporting
import SwitchModel
import Theory
import Training

/// The output forms that `AdviceRecord` and `SweepRecord` have in common.
protocol AdviceText: Encodable {
    associatedtype Line: Encodable
    /// The results as text. Without `isDetailed`, the text fits on one screen.
    func text(isDetailed: Bool) -> String
    /// The lines of the CSV file.
    var lines: [Line] { get }
}

/// The inputs of the advice: the model, the data and the times.
struct AdviceHeader: Encodable {
    let data: String?
    /// d, the parameter count used to compute message times.
    let parameters: Int
    let batchSize: Int?
    let computeSeconds: Double
    let computeWasMeasured: Bool
    let straggler: String?
    let latencySeconds: Double
    var targetLoss: Double?
    /// The seed from which those of the trials follow; nil without data.
    var seeds: [UInt64]?
    /// A description of the network; nil if all its links are equal.
    var network: String?
    /// The lines of the network file.
    var links: [String]?

    var isWithData: Bool { targetLoss != nil }

    /// The caveat that accompanies all advice without data.
    static let onlySeconds = "Without data, advise knows only seconds per iteration, not convergence."

    /// The first line of the output. `setting` names the workers and the bandwidth; it is empty or ends with ", ".
    func line(_ setting: String) -> String {
        let minibatch = batchSize.map { "a minibatch of \($0) rows" } ?? "a minibatch"
        let links = network ?? "latency \(Quantity.seconds(latencySeconds))"
        return (data.map { "\(baseName($0)), " } ?? "")
            + "\(Quantity.grouped(parameters)) parameters, \(setting)\(links)"
            + "; \(minibatch) takes \(Quantity.seconds(computeSeconds))"
            + (computeWasMeasured ? ", as measured here" : "") + (straggler.map { ", straggler \($0)" } ?? "") + "\n"
    }
}

/// The advice for one network and one number of workers: all candidates with their times, and the recommended ones.
///
/// A candidate is an algorithm with its collective or codec. With data, the advice is the candidate that first reaches
/// the target loss. Without data, there is one recommendation per tier: exact gradients, compression and local steps.
struct AdviceRecord: AdviceText, JSONRecord {
    let header: AdviceHeader
    let workers: Int
    let bitsPerSecond: Double
    /// The candidates, the mildest relaxation first.
    private(set) var lines: [Line]
    /// The synchronous candidate, even if it is not in `lines`.
    private let exact: Line?
    /// The candidates with long averaging periods, which are not in `lines`. In the JSON record they appear only under
    /// `tiers`.
    private let longPeriodLines: [Line]
    private let tiers: [TierAdvice]
    /// The index in `lines` of the recommended candidate.
    let advised: Int
    /// The best candidate that suits Adam; nil if the recommended one does.
    let forAdam: Line?
    /// The indices of the candidates that are about as fast as the recommended one.
    private let tooCloseToCall: [Int]
    /// The recommended `relaxed train` command with its virtual time. Nil if no candidate reaches the target loss.
    private var run: AdvisedRun?
    /// The `relaxed train` command for `shownRecommendation`. Without data, the text shows this command instead of
    /// `run`, which may train a candidate that no tier recommends.
    private var tierRun: AdvisedRun?

    /// One candidate with its times, as a line of the table.
    struct Line: JSONRecord {
        let row: Advisor.Row
        let workers, batchSize: Int
        /// The rows to the target loss, or a bound on them; nil without data, and if the search has had no result.
        var needed: RowsToTarget?
        /// The candidate's command, if it was run.
        var run: AdvisedRun?

        /// The speed-up in `secondsPerGradient` over the fastest synchronous candidate.
        var speedUp: Double {
            let exact = row.exactSecondsPerGradient
            let seconds = row.price.secondsPerGradient
            // Avoids 0 / 0 if neither takes any time.
            return exact == seconds ? 1 : exact / seconds
        }
        /// The number of iterations in a round, which uses one gradient from each of the N workers. It is 1 for
        /// synchronous workers, and N for asynchronous ones. Tables compare rounds, so that all lines describe the same
        /// amount of work.
        var iterationsPerRound: Double { Double(workers) / Double(row.price.gradients) }
        var roundSeconds: Double { iterationsPerRound * row.price.seconds }
        var algorithm: String { row.candidate.algorithm.description }
        var isSynchronous: Bool { row.candidate.relaxation == .none }
        var title: String { algorithm + (row.candidate.exchange.isEmpty ? "" : " with \(row.candidate.wholeExchange)") }
        /// The steps of each worker in a run on that many rows, and the updates that they make together.
        func steps(ofRows rows: Double) -> Double { (rows / Double(batchSize * workers)).rounded(.up) }
        func updates(ofRows rows: Double) -> Double {
            steps(ofRows: rows) * (row.candidate.algorithm.facts.evaluates.countsUpdates ? iterationsPerRound : 1)
        }
        var updatesToTarget: Double? { needed.flatMap { $0.isLowerBound ? nil : updates(ofRows: $0.meanRows) } }
        var predictedSeconds: Double? { updatesToTarget.map(row.seconds) }
        /// What the choice compares: the time to the target with data, and otherwise that of a gradient.
        func seconds(isWithData: Bool) -> Double {
            isWithData ? predictedSeconds ?? .infinity : row.price.secondsPerGradient
        }
        /// The updates after which the search has ended without reaching the target.
        private var updatesLookedAt: Double? { needed.flatMap { $0.isLowerBound ? updates(ofRows: $0.meanRows) : nil } }
        /// The least time to the target that the search allows.
        var leastSeconds: Double { predictedSeconds ?? updatesLookedAt.map(row.seconds) ?? 0 }
        var timeText: String {
            needed == nil ? "no result" : (predictedSeconds == nil ? "> " : "") + Quantity.seconds(leastSeconds)
        }

        var json: JSONObject {
            var paysBelowBitsPerSecond: Double?
            var paysAboveLatency: Double?
            var pays: String?
            switch row.breakEven {
            case .belowBytesPerSecond(let rate): paysBelowBitsPerSecond = 8 * rate
            case .aboveLatencySeconds(let latency): paysAboveLatency = latency
            case .always, .never: pays = paysText
            case nil: break
            }
            return [
                "relaxation": row.candidate.relaxation, "algorithm": algorithm, "exchange": row.candidate.exchange,
                "secondsPerIteration": row.price.seconds, "gradientsPerIteration": row.price.gradients,
                "bytesPerIteration": row.price.bytes,
                "secondsPerGradient": row.price.secondsPerGradient, "speedUp": speedUp, "slowedBy": row.slowedBy,
                "paysBelowBitsPerSecond": paysBelowBitsPerSecond, "paysAboveLatencySeconds": paysAboveLatency,
                "pays": pays, "iterationsToTarget": updatesToTarget,
                "iterationsLookedAt": updatesLookedAt,
                "predictedSeconds": predictedSeconds, "measuredSeconds": run?.seconds,
                "measuredIterations": run?.updates, "codingSecondsPerMegabyte": row.codingSeconds,
                "measuredCodingSecondsPerMegabyte": row.codingTime?.secondsPerMegabyte,
                "codingStandardError": row.codingTime?.standardError,
                "arguments": arguments,
            ]
        }

        /// The options with which `relaxed train` takes this candidate's time on the same network.
        var arguments: String {
            let coding = row.codingSeconds.map { CodecTime.perMegabyte(seconds: $0).option }
            let steps = needed.flatMap { $0.isLowerBound ? nil : $0 }.map {
                "\(Options.run.stepSize) \(Quantity.plain($0.stepSize, digits: 4))*linear \(Options.run.order) shuffled"
            }
            return [row.candidate.arguments, coding, steps].compactMap(\.self).joined(separator: " ")
        }

        /// The bandwidths or latencies at which the candidate saves time, including its compression time.
        var paysText: String {
            switch row.breakEven {
            case .belowBytesPerSecond(let rate): "below " + Quantity.bitRate(8 * rate)
            case .aboveLatencySeconds(let latency): "above " + Quantity.seconds(latency)
            case .always: "always"
            case .never: "never"
            case nil: ""
            }
        }
    }

    init(_ header: AdviceHeader, _ all: [Line], exact: Line?, over cost: NetworkCost, listsLongPeriods: Bool) {
        self.header = header
        self.exact = exact
        workers = all[0].workers
        bitsPerSecond = cost.bitsPerSecond
        lines = all.filter { listsLongPeriods || $0.row.candidate.longPeriod == nil }
        longPeriodLines = Array(all.dropFirst(lines.count))
        tiers = Tier.allCases.compactMap { TierAdvice($0, among: all, isWithData: header.isWithData) }
        let (best, forAdam) = Line.choice(among: lines, isWithData: header.isWithData)
        advised = best
        self.forAdam = forAdam
        let seconds = lines.map { $0.seconds(isWithData: header.isWithData) }
        // The rows needed have an error of about a tenth.
        let mostSeconds = (header.isWithData ? 1.15 : NetworkAdvice.slack) * (seconds.min() ?? 0)
        tooCloseToCall = seconds.indices.filter { $0 != best && seconds[$0].isFinite && seconds[$0] <= mostSeconds }
    }

    /// For a map: the best of all candidates, the best for Adam, and the time of synchronous SGD.
    var overall: (best: Line, forAdam: Line?, exactSeconds: Double) {
        let all = lines + longPeriodLines
        let (best, forAdam) = Line.choice(among: all, isWithData: header.isWithData)
        return (all[best], forAdam, exact?.seconds(isWithData: header.isWithData) ?? .infinity)
    }

    /// Adds the `relaxed train` commands that the output needs, and with data those of the `count` best candidates. Each
    /// call of `makeRun` trains to time its command.
    mutating func addCommands(count: Int, isRecorded: Bool, makeRun: (Line) -> AdvisedRun?) {
        guard let shown = shownRecommendation?.line else {
            let others = lines.indices.filter { $0 != advised }.sorted {
                lines[$0].seconds(isWithData: true) < lines[$1].seconds(isWithData: true)
            }
            for index in ([advised] + others).prefix(count) { lines[index].run = makeRun(lines[index]) }
            run = count > 0 ? lines[advised].run : makeRun(lines[advised])
            return
        }
        tierRun = makeRun(shown)
        run = shown.title == lines[advised].title ? tierRun : isRecorded ? makeRun(lines[advised]) : nil
    }

    var json: JSONObject {
        [
            "asked": header, "workers": workers, "bitsPerSecond": bitsPerSecond, "candidates": lines,
            "advised": advised, "tooCloseToCall": tooCloseToCall, "command": run?.command.description,
            "commandSeconds": run?.seconds, "tiers": tiers, "tierCommand": tierRun?.command.description,
            "tierCommandSeconds": tierRun?.seconds, "adamArguments": forAdam?.arguments,
        ]
    }

    // MARK: Text

    /// The advice, the recommended command, and a table of the candidates. With `isDetailed`, the table has all
    /// columns, includes the candidates with long averaging periods, and is followed by remarks.
    func text(isDetailed: Bool) -> String {
        let rate = header.network == nil ? "\(Quantity.bitRate(bitsPerSecond)), " : ""
        let head = header.line("\(workers) workers, \(rate)") + (header.targetLoss.map(advice) ?? adviceInTiers) + "\n"
        if isDetailed { return head + command + "\n" + table.rendered() + remarks }
        let table = shortTable.rendered(width: Terminal.shortWidth)
        let legend = [
            (roundTitle, "time to compute and exchange them"), ("speed-up", "over synchronous SGD"),
            (">", "the search ended there"),
        ]
        .filter { table.contains($0.0) }.map { "\($0): \($1)" }.joined(separator: "; ")
        return head.wrapped() + command + "\n" + table + (legend.isEmpty ? "" : legend.wrapped() + "\n")
    }

    private var roundTitle: String { "\(workers) gradients" }

    private var closeTitles: String { tooCloseToCall.map { lines[$0].title }.joined(separator: "; ") }

    /// The advice with data: the candidate that reaches the loss first.
    private func advice(target: Double) -> String {
        let chosen = lines[advised]
        let loss = Quantity.number(target)
        guard let seconds = chosen.predictedSeconds else {
            return lines.allSatisfy { $0.needed != nil }
                ? "No candidate reaches a loss of \(loss)."
                : "The search for a loss of \(loss) has not finished. Name fewer algorithms, or a higher \(Options.run.targetLoss)."
        }
        let name = (chosen.isSynchronous ? "stay synchronous: " : "") + chosen.title
        var text = "Advice: \(name), a loss of \(loss) after \(Quantity.seconds(seconds))."
        if let forAdam { text += "\nBest \(AdamAdvice.lead): \(forAdam.title). \(AdamAdvice.reason)" }
        if !tooCloseToCall.isEmpty { text += "\nToo close to call: \(closeTitles)." }
        let open = lines.filter { $0.predictedSeconds == nil && $0.leastSeconds < seconds }.map(\.algorithm).distinct
        if !open.isEmpty { text += "\nThe search has not ruled out \(open.abridged)." }
        return text + codingNote(([advised] + tooCloseToCall).map { lines[$0] })
    }

    /// The recommendations that are made without data, one for each `Tier`. Empty if the user gave data.
    ///
    /// Gossip and asynchronous candidates belong to no tier. One of them is added if its speed-up exceeds
    /// `NetworkAdvice.slack`, or if there is no other recommendation.
    private var recommendations: [(name: String, line: Line)] {
        if header.isWithData { return [] }
        let chosen = tiers.compactMap { tier in tier.chosen.map { (name: tier.tier.rawValue, line: $0) } }
        let others = lines.filter {
            Tier($0.row.candidate.relaxation) == nil && ($0.speedUp > NetworkAdvice.slack || chosen.isEmpty)
        }
        if others.isEmpty { return chosen }
        let other = others[NetworkAdvice.choice(others.map(\.row.price.secondsPerGradient))]
        return chosen + [(other.row.candidate.relaxation.rawValue, other)]
    }

    /// The recommendation whose command is printed: the first that is about as fast as the fastest. Nil with data.
    var shownRecommendation: (name: String, line: Line)? {
        let all = recommendations
        return all.isEmpty ? nil : all[NetworkAdvice.choice(all.map(\.line.row.price.secondsPerGradient))]
    }

    private var adviceInTiers: String {
        let chosen = recommendations
        func text(_ name: String, _ line: Line) -> String {
            "\n\(name): \(line.title), \(Quantity.seconds(line.roundSeconds))"
                + (line.isSynchronous ? "" : ", speed-up \(Quantity.number(line.speedUp, digits: 3))")
                + (line.row.candidate.exceedsErrorLimit ? ", but above the error limit" : "")
        }
        let rows = chosen.map { name, line in
            let other = tiers.first { $0.tier.rawValue == name }?.forAdam
            return text(name, line) + (other.map { text("\(name), \(AdamAdvice.lead)", $0) } ?? "")
        }
        return AdviceHeader.onlySeconds + "\nAdvice for each tier; relaxed tiers may need more iterations:"
            + rows.joined()
            + codingNote(chosen.map(\.line))
    }

    /// A line that reports a codec's measured time per megabyte. It describes the first of `lines` that has such a
    /// time, and is empty if none has.
    private func codingNote(_ lines: [Line]) -> String {
        for line in lines {
            guard let time = line.row.codingTime else { continue }
            let mean = Quantity.mean(1e3 * time.secondsPerMegabyte, standardError: 1e3 * time.standardError)
            return
                "\n\(line.row.candidate.exchange) takes \(mean) ms/MB here; \(Options.clock.codecTime) sets another time."
        }
        return ""
    }

    /// The recommended command with its time and caveats; empty if there is none.
    private var command: String {
        guard let run = header.isWithData ? run : tierRun else { return "" }
        let time = Quantity.seconds(run.seconds * (shownRecommendation?.line.iterationsPerRound ?? 1))
        let what =
            shownRecommendation.map { "This runs the advice for \($0.name): \(time) for \(roundTitle)" }
            ?? "With its seed, this takes \(time) to reach that loss"
        let command = run.command.wrapped(to: Terminal.shortWidth)
        // This option scales all messages with the model's size, which is wrong for those that depend on its layers.
        let asParameters = "\(Options.clock.asParameters)"
        let layered = command.contains(asParameters) ? lines.map(\.row.candidate).first(where: \.hasLayeredCodec) : nil
        let doubt = layered.map { " Runs with \(asParameters) overstate the messages of \($0.exchange)." } ?? ""
        return "\n\(command)\n" + "\(what) in modelled time.\(doubt)".wrapped() + "\n"
    }

    private var shortTable: TextTable {
        let titles = recommendations.map(\.line.title)
        let shown = lines + longPeriodLines.filter { titles.contains($0.title) }
        let name = TableField<Line>.text("algorithm, exchange") { $0.row.candidate.wholeDescription }
        let round = TableField<Line>.number(roundTitle) { Quantity.seconds($0.roundSeconds) }
        let result: TableField<Line> =
            header.isWithData
            ? .number("to the loss") { $0.timeText } : .number("speed-up") { Quantity.number($0.speedUp, digits: 3) }
        // Long names, as with the settings of Streaming DiLoCo, leave room for only one number.
        let hasRoom = shown.allSatisfy { $0.row.candidate.wholeDescription.count + roundTitle.count <= 65 }
        return TextTable(shown, hasRoom ? [name, round, result] : [name, header.isWithData ? result : round])
    }

    private var table: TextTable {
        let lines = lines + longPeriodLines
        var fields: [TableField<Line>] = [
            .text("relaxation") { $0.row.candidate.relaxation.rawValue }, .text("algorithm") { $0.algorithm },
            .text("exchange") { $0.row.candidate.wholeExchange },
            .number(roundTitle) { Quantity.seconds($0.roundSeconds) },
            .number("sent") { Quantity.bytes(Int(($0.iterationsPerRound * $0.row.price.bytes).rounded())) },
            .number("speed-up") { Quantity.number($0.speedUp, digits: 3) },
        ]
        if lines.contains(where: { $0.row.slowedBy != nil }) {
            fields.append(.number("slowed by") { $0.row.slowedBy.map { Quantity.fixed($0, decimals: 2) } ?? "" })
        }
        if lines.contains(where: { $0.row.codingTime != nil }) {
            fields.append(
                .number("coding", unit: "ms/MB") {
                    $0.row.codingTime.map {
                        Quantity.mean(1e3 * $0.secondsPerMegabyte, standardError: 1e3 * $0.standardError)
                    } ?? ""
                })
        }
        fields.append(.text("pays") { $0.paysText })
        if header.isWithData {
            fields += [
                .number("gradients") { line in
                    line.updatesToTarget.map { Quantity.plain($0 * Double(line.row.price.gradients), digits: 3) } ?? "-"
                },
                .number("predicted") { $0.timeText },
                .number("measured") { $0.run.map { Quantity.seconds($0.seconds) } ?? "" },
            ]
        }
        return TextTable(lines, fields)
    }

    /// Sentences below the table of --details.
    private var remarks: String {
        var remarks: [String] = []
        func best(_ relaxation: Relaxation) -> Line? {
            lines.filter { $0.row.candidate.relaxation == relaxation }.max { $0.speedUp < $1.speedUp }
        }
        let chosen = lines[advised]
        if let coded = best(.compression) {
            if coded.speedUp > 1.05 {
                remarks.append(
                    "\(coded.title) makes iterations \(Quantity.number(coded.speedUp, digits: 3)) times as fast")
            } else {
                let benefit = chosen.row.candidate.relaxation == .compression ? ", but needs fewer of them" : ""
                remarks.append("compression does not make iterations faster" + benefit)
            }
        }
        if let synchronousSlowdown = best(.none)?.row.slowedBy {
            let lessAffected = lines.filter {
                !$0.isSynchronous && ($0.row.slowedBy ?? synchronousSlowdown) < 0.8 * synchronousSlowdown
            }
            let names = lessAffected.map { "\($0.algorithm) (\(Quantity.fixed($0.row.slowedBy ?? 1, decimals: 2)))" }
            let factor = Quantity.fixed(synchronousSlowdown, decimals: 2)
            remarks.append(
                "slow workers make synchronous SGD take \(factor) times as long; "
                    + (names.isEmpty
                        ? "no other candidate suffers much less" : "less affected: " + names.joined(separator: ", ")))
        }
        if !header.isWithData {
            remarks.append(
                "each tier names its mildest candidate that takes at most \(NetworkAdvice.slack) times as long per "
                    + "gradient as its fastest")
            remarks.append(
                "a candidate with speed-up S beats synchronous SGD if it needs less than S times as many gradients")
            if !tooCloseToCall.isEmpty { remarks.append("about as fast as \(chosen.title): \(closeTitles)") }
        }
        return remarks.map { "\n" + $0 }.joined() + "\n"
    }
}

extension AdviceRecord.Line {
    /// The index of the line to recommend, and the best line that suits Adam if that is another.
    ///
    /// With data, the shortest time to the target wins. Without, all lines that are about as fast as the fastest qualify,
    /// and the mildest relaxation among them wins.
    static func choice(among lines: [Self], isWithData: Bool) -> (index: Int, forAdam: Self?) {
        func choose(_ seconds: [Double]) -> Int {
            isWithData
                ? Cluster.indexOfFastest(seconds)
                : NetworkAdvice.choice(seconds)
        }
        let seconds = lines.map { $0.seconds(isWithData: isWithData) }
        let best = choose(seconds)
        let hampers = lines.map { $0.row.candidate.codec?.hampersAdam == true }
        let others = zip(seconds, hampers).map { $1 ? .infinity : $0 }
        return (best, hampers[best] && others.contains(where: \.isFinite) ? lines[choose(others)] : nil)
    }
}
