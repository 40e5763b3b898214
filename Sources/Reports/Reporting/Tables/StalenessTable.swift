// Formats the table of staleness against the number of workers. It is at most 80 characters wide.

package import Measurement
internal import Platform

/// A table with one line per worker count. A line describes one run, or several that differ only in their seeds.
package struct StalenessTable: Sendable {
    private var table: RunningTable
    private let marksTurns: Bool
    private let lossText: @Sendable (Double?) -> String

    /// `first` is one of the runs, or nil if only staleness is known. `workers` has the worker counts of all runs.
    package init(first: RunRecord?, workers: [Int]) { self.init(first: first, workers: workers, marksTurns: false) }

    /// `marksTurns` leaves room for the mark of runs with more workers than cores.
    package init(first: RunRecord?, workers: [Int], marksTurns: Bool) {
        self.marksTurns = marksTurns
        lossText = QualityFields.lossText(first?.points[0])
        let lossHeader = first.map { RunColumn.loss(of: $0).header(for: $0) } ?? RunColumn.loss.header
        let workersWidth = "\(workers.max() ?? 1)".count + (marksTurns ? 1 : 0)
        // The other columns and the gaps take 63 of the 80 characters. p99 gets what N and the loss leave of the rest.
        let roomForP99 = 80 - 63 - workersWidth - lossHeader.count
        table = RunningTable(
            [
                .number("N", width: workersWidth), .number("updates/s"),
                .number(lossHeader, width: 7),
                .number("mean tau", width: 13), .number("interrupted"), .number("p50"),
                .number("p99", width: min(5, max(3, roomForP99))),
                .number("max", width: 7), .number("lost", width: 4),
            ], width: nil)
    }

    /// The headers and the rule under them.
    package var header: String { table.header }

    /// Formats `runs`, which have the same algorithm and the same number of workers.
    package mutating func line(_ runs: [RunRecord]) -> String {
        let summary = RunSummary(ofAll: runs)
        return line(
            workers: summary.workers, summary.runs.map(\.staleness), updatesPerSecond: summary.updatesPerSecond.mean,
            lossText: summary.text(of: .loss(of: runs[0]), \.mean))
    }

    /// Formats the staleness of one or several runs. The line has means over the runs, and percentiles over all their
    /// updates.
    package mutating func line(
        workers: Int, _ runs: [StalenessSummary], updatesPerSecond: Double? = nil, loss: Double? = nil
    ) -> String {
        line(workers: workers, runs, updatesPerSecond: updatesPerSecond, lossText: lossText(loss))
    }

    private mutating func line(workers: Int, _ runs: [StalenessSummary], updatesPerSecond: Double?, lossText: String)
        -> String
    {
        let tookTurns = runs.contains { $0.takesTurns == true }
        let mark = if tookTurns { StalenessRemarks.oversubscriptionMark } else if marksTurns { " " } else { "" }
        let head = ["\(workers)\(mark)", updatesPerSecond.map { Quantity.count($0) } ?? "-", lossText]
        let isNeverStale = runs.allSatisfy { $0.method == .serial || $0.method == .inStep }
        if isNeverStale { return table.line(head + ["0", "-", "0", "0", "0", "-"]) }
        guard runs.allSatisfy(\.countsTau), let mean = Estimate(any: runs.map(\.all.mean)) else {
            return table.line(head + Array(repeating: "-", count: 6))
        }
        // A single run has no error between seeds, so it shows its own.
        let error = mean.standardError ?? runs[0].parts?.total.standardErrorUpdates
        let interruption = Quantity.mean(ofSome: runs.map(\.parts?.interruption.meanUpdates)) {
            Quantity.fixed($0, decimals: 3)
        }
        let percentiles = Self.percentiles([0.5, 0.99, 1], of: runs.map(\.all.histogram))
        let means = [Quantity.mean(mean.mean, standardError: error ?? 0, digits: 1), interruption ?? "-"]
        let lost = Self.lostWrites(of: runs) ?? "-"
        return table.line(head + means + percentiles.map { Quantity.grouped($0) } + [lost])
    }

    /// The mean share of lost writes, in at most four characters. It is `?` if a run could not count them, and nil if
    /// the algorithm loses none.
    static func lostWrites(of runs: [StalenessSummary]) -> String? {
        if runs.contains(where: { $0.lostUpdateSamples == 0 }) { return "?" }
        return Quantity.mean(ofSome: runs.map(\.lostUpdateRate)) { share in
            if share > 0 && share < 0.0005 { return "<.1%" }
            let roundsBelowTenPercent = share < 0.0995
            return Quantity.fixed(100 * share, decimals: roundsBelowTenPercent ? 1 : 0) + "%"
        }
    }

    /// The percentiles over the updates of all `histograms`, which have pairs of a value and its count. 0.99 in
    /// `shares` asks for the 99th percentile.
    static func percentiles(_ shares: [Double], of histograms: [[[UInt64]]]) -> [UInt64] {
        var countByValue: [UInt64: UInt64] = [:]
        for pair in histograms.joined() { countByValue[pair[0], default: 0] += pair[1] }
        let counts = countByValue.sorted { $0.key < $1.key }
        return shares.map { share in counts.quantile(share, weight: { Double($0.value) }).map { counts[$0].key } ?? 0 }
    }
}
