// Formats everything that was recorded on the staleness of a run.

public import Measurement
internal import Platform

extension TrainingTables {
    /// The table of percentiles has at most this many workers, and as many servers.
    private static let mostListedRanks = 16

    /// The staleness of one run: percentiles by worker, other measurements, histogram, distribution function, and which
    /// workers delayed which.
    public static func staleness(of record: RunRecord) -> String {
        self.staleness(of: record.staleness, updates: record.updatesOfTauRun ?? record.updates)
    }

    /// The same description for a caller that has only the staleness and the number of updates.
    public static func staleness(of staleness: StalenessSummary, updates: UInt64) -> String {
        let countsMerges = staleness.counts == .mergeDelay
        switch staleness.method {
        case .off: return "this run does not measure staleness\n"
        case .inStep: return "staleness 0: workers only mix models of the same iteration\n"
        case .serial: return "staleness 0: every gradient is computed at the newest model\n"
        case .exact, .sampled:
            if updates == 0 { return "\(staleness.counts.name): no update was made\n" }
            if staleness.all.count == 0 {
                return "staleness: the run ended before an update was sampled (about one in \(staleness.every) is)\n"
            }
        }
        let coverage: String =
            staleness.method == .sampled
            ? "about one update in \(staleness.every) was timed, and the others were counted"
            : "every update was recorded"
        let clock: String = staleness.clock.map { " (clock: \($0))" } ?? ""
        let lines: [String?] = [
            causes(staleness), waitingForLock(staleness), staleness.fit.map { text($0) + staleness.remarkOnLaw },
            String(percentiles(of: staleness).dropLast()),
            staleness.perWorker.count > mostListedRanks
                ? "(the first \(mostListedRanks) workers; the JSON record has all)" : nil,
            coverage + clock,
            staleness.whileAllWork == true ? "only updates that were made while all workers trained count" : nil,
            staleness.takesTurns == true ? "there were more workers than cores, so they took turns" : nil,
            timeFromReadToWrite(staleness), lostUpdates(staleness), staleness.measurementCost.map(text),
            countsMerges ? "merge delay: updates of other replicas that a replica had yet to merge" : nil,
            concurrency(staleness), neighbours(staleness), tornReads(staleness), lockWaits(staleness),
            overTime(staleness),
        ]
        let summary: String = lines.compactMap { $0.map { "\($0)\n" } }.joined()
        let counts = staleness.all.histogram.map { (value: $0[0], count: $0[1]) }
        return summary + "\n"
            + TerminalHistogram(counts, valueHeader: staleness.countsTau ? "tau (updates)" : staleness.counts.name)
            .rendered()
            + "\n"
            + TerminalECDF(counts, valueHeader: "\(staleness.counts.unit.prefix { $0 != " " }) missed").rendered()
            + delayMatrix(staleness)
            + groups(staleness.perCache, of: staleness, name: "L3")
            + groups(staleness.perNode, of: staleness, name: "node")
    }

    private static func percentiles(of staleness: StalenessSummary) -> String {
        typealias Line = (name: String, values: StalenessSummary.Distribution)
        func percentile(
            _ name: String, _ value: @escaping @Sendable (StalenessSummary.Distribution) -> UInt64
        ) -> RowTable<Line>.Field {
            .number(name) { $0.values.count == 0 ? "-" : Quantity.grouped(value($0.values)) }
        }
        let workers = staleness.perWorker.count > 1 ? staleness.perWorker.prefix(mostListedRanks) : []
        var lines: [Line] = workers.enumerated().map { ("worker \(staleness.id(ofWorker: $0))", $1) }
        for server in (staleness.perServer ?? []).prefix(mostListedRanks) {
            lines.append(("server \(server.server ?? 0)", server))
        }
        lines.append(("all workers", staleness.all))
        if let overlap = staleness.overlap { lines.append(("overlap", overlap)) }
        if let readSpan = staleness.readSpan { lines.append(("read span", readSpan)) }
        return RowTable<Line>([
            .text(staleness.counts.name) { $0.name },
            .number("updates") { Quantity.grouped($0.values.count) },
            .number("mean") { $0.values.count == 0 ? "-" : Quantity.number($0.values.mean) },
            percentile("p50", \.p50), percentile("p90", \.p90), percentile("p99", \.p99), percentile("max", \.max),
        ]).rendered(lines)
    }

    /// The mean tau with its standard error, and its parts by cause. Nil if the causes were not told apart.
    private static func causes(_ staleness: StalenessSummary) -> String? {
        guard let parts = staleness.parts else { return nil }
        return "mean tau \(parts.total.text): \(parts.concurrency.text) from concurrency, "
            + "\(parts.interruption.text) from interruption"
            + (parts.interruptedUpdates > 0 ? " (\(Quantity.grouped(parts.interruptedUpdates)) updates)" : "")
    }

    /// Describes the fitted distribution. Its mean can be far below the mean tau, because the fit gives little weight
    /// to rare large delays.
    private static func text(_ fit: StalenessSummary.Fit) -> String {
        let distance = "total variation distance \(Quantity.fixed(fit.distance, decimals: 3))"
        guard let law = fit.law.flatMap(DelayDistribution.init(parsing:)) else {
            return "fitted law: none fits (\(distance) for the best)"
        }
        var parameters = (fit.estimates ?? []).map {
            $0.parameter == "trials"
                ? "\(Quantity.plain($0.value)) trials"
                : "\($0.parameter) \(Quantity.mean($0.value, standardError: $0.standardError ?? 0))"
        }
        if fit.estimates?.first?.parameter != "mean" {
            parameters.append("mean \(Quantity.plain(law.mean, digits: 4))")
        }
        return "fitted law: \(law) (\((parameters + [distance]).joined(separator: ", ")))"
    }

    private static func waitingForLock(_ staleness: StalenessSummary) -> String? {
        staleness.waitingForLock.map { "of the mean tau, \($0.text) arose while workers waited for the lock" }
    }

    private static func timeFromReadToWrite(_ staleness: StalenessSummary) -> String? {
        staleness.shareReadToWrite.map { share in
            // In a short run, a large part of the time can pass before the last worker starts and after the first one
            // ends. It is mentioned only if it is over 5 percent.
            let together = staleness.shareTogether.flatMap { $0 < 0.95 ? $0 : nil }
            return "from read to write: \(percent(share)) of the workers' time"
                + (together.map { "; other workers were busy for \(percent($0)) of that time" } ?? "")
        }
    }

    private static func lostUpdates(_ staleness: StalenessSummary) -> String? {
        guard let samples = staleness.lostUpdateSamples else { return nil }
        guard let rate = staleness.lostUpdateRate else {
            return "lost updates: unknown; no counting pass had the same concurrency as the run"
        }
        return "lost updates: \(Quantity.percent(rate)) of \(Quantity.grouped(samples)) counted writes to coordinates"
    }

    static func text(_ cost: MeasurementCost) -> String {
        guard cost.isTelling else {
            return "the cost of recording staleness is undecided: too much noise in \(cost.pairs) pairs of passes"
        }
        let share = cost.shareOfThroughput > 0 ? percent(cost.shareOfThroughput) : "no measurable part"
        return "recording staleness takes \(share) of throughput (quartiles \(percent(cost.lowerQuartile)) to "
            + "\(percent(cost.upperQuartile)) over \(cost.pairs) pairs of passes)"
    }

    private static func concurrency(_ staleness: StalenessSummary) -> String? {
        staleness.concurrencyMean.map { mean in
            "gradients in flight at an update: \(Quantity.number(mean)) on average"
                + (staleness.concurrencyMax.map { ", at most \($0)" } ?? "")
                + (staleness.meanSecondsUnderWay.map {
                    "\nmean time from a read to its update: \(Quantity.seconds($0))"
                } ?? "")
        }
    }

    private static func neighbours(_ staleness: StalenessSummary) -> String? {
        guard let pairs = staleness.perNeighbour, let stalest = pairs.max(by: { $0.mean < $1.mean }), stalest.max > 0
        else { return nil }
        return
            "oldest neighbour model (of \(Quantity.grouped(pairs.count)) pairs): worker \(stalest.worker) mixes in the "
            + "model of worker \(stalest.neighbour), which is \(Quantity.number(stalest.mean)) iterations behind on average, "
            + "at most \(stalest.max)"
    }

    private static func tornReads(_ staleness: StalenessSummary) -> String? {
        guard let reads = staleness.reads, let torn = staleness.tornReads, reads > 0 else { return nil }
        return "torn reads: \(Quantity.percent(Double(torn) / Double(reads))) of \(Quantity.grouped(Int(reads))) reads "
            + "saw different versions of the model's parts"
    }

    private static func lockWaits(_ staleness: StalenessSummary) -> String? {
        guard let waits = staleness.lockWaits else { return nil }
        func meanTau(_ bins: ArraySlice<StalenessSummary.LockWait>) -> String {
            let updates = bins.reduce(0.0) { $0 + Double($1.count) }
            let tauSum = bins.reduce(0.0) { $0 + $1.meanStaleness * Double($1.count) }
            return Quantity.number(tauSum / max(1, updates), digits: 3)
        }
        guard let medianBin = waits.quantile(0.5, weight: { Double($0.count) }),
            let p90Bin = waits.quantile(0.9, weight: { Double($0.count) })
        else { return nil }
        // A bin ends at twice its lower edge.
        return "waits for the lock: 50% below \(Quantity.seconds(2 * waits[medianBin].atLeastSeconds)), 90% below "
            + "\(Quantity.seconds(2 * waits[p90Bin].atLeastSeconds)); mean tau \(meanTau(waits[...medianBin])) "
            + "for waits up to the median, \(meanTau(waits[p90Bin...])) for the longest "
            + "(\(Quantity.grouped(waits.reduce(0) { $0 + $1.count })) updates sampled)"
    }

    /// The mean tau over the run as a row of bars.
    private static func overTime(_ staleness: StalenessSummary) -> String? {
        let means = (staleness.overTime ?? []).compactMap(\.mean)
        guard means.count > 1, let most = means.max(), most > 0, let least = means.min() else { return nil }
        let mostBars = 60
        let meansPerBar = (means.count + mostBars - 1) / mostBars
        let bars = stride(from: 0, to: means.count, by: meansPerBar).map { first -> String in
            let part = means[first..<min(first + meansPerBar, means.count)]
            let mean = part.reduce(0, +) / Double(part.count)
            return ["▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"][min(7, Int(8 * mean / most))]
        }
        return "mean \(staleness.countsTau ? "tau" : staleness.counts.name) over time: \(bars.joined()) "
            + "(\(Quantity.number(least, digits: 3)) to \(Quantity.number(most, digits: 3)))"
    }

    /// The staleness by cache or by node, and which of these delayed which. Empty unless there are several.
    private static func groups(_ groups: [StalenessSummary.Group]?, of staleness: StalenessSummary, name: String)
        -> String
    {
        guard let groups, groups.count > 1 else { return "" }
        let table = RowTable<StalenessSummary.Group>([
            .number(name) { "\($0.number)" }, .number("workers") { "\($0.ranks.count)" },
            .number("updates") { Quantity.grouped($0.count) },
            .number(staleness.counts == .mergeDelay ? "merge delay" : "mean tau") {
                $0.mean.map { Quantity.number($0) } ?? "-"
            },
        ]).rendered(groups)
        let matrix = groups.compactMap(\.delayedBy)
        guard matrix.count == groups.count else { return "\n" + table }
        let updates = groups.map { UInt64((Double($0.count) * staleness.delayedByShare).rounded()) }
        return "\n" + table
            + "\nrow i, column j: updates from the j-th \(name) missed per update in the i-th, on average\n"
            + TerminalMatrix(matrix, updates: updates).rendered()
    }

    /// Which workers delayed which. Empty if this was not recorded.
    private static func delayMatrix(_ staleness: StalenessSummary) -> String {
        guard let matrix = staleness.delayedBy else { return "" }
        let covered = staleness.delayedByShare
        let updates = staleness.perWorker.map { UInt64((Double($0.count) * covered).rounded()) }
        return "\nrow i, column j: updates by worker j "
            + (staleness.counts == .mergeDelay
                ? "between two merges of worker i, on average"
                : "missed per update of worker i, on average")
            + (covered < 1 ? " over \(Quantity.grouped(staleness.delayedByCount ?? 0)) updates" : "") + "\n"
            + TerminalMatrix(matrix, updates: updates).rendered()
    }
}

extension StalenessSummary {
    /// The share of the recorded updates that the matrix `delayedBy` covers.
    var delayedByShare: Double { Double(delayedByCount ?? all.count) / Double(max(1, all.count)) }
}
