// Formats the table of runs that differ only in their seeds.

package import Measurement

/// A table of runs with several seeds. Each line can be printed while later runs continue.
///
/// With one algorithm it has a line per run, then the mean, its standard error and the standard deviation. With
/// several algorithms it has a line per algorithm.
package struct SeedsTable: Sendable {
    private let isByAlgorithm: Bool
    private let metrics: [RunColumn]
    private var table: RunningTable

    /// Chooses the columns that apply to `first`, one of the runs. `algorithms` has the names of all algorithms; nil
    /// for a line per run.
    ///
    /// A short table has at most 80 characters per line.
    package init(first: RunRecord, algorithms: [String]? = nil, isShort: Bool = false) {
        isByAlgorithm = algorithms != nil
        // A run of concurrent threads in shared memory may choose to use model replicas. Later seeds may do so even if
        // the first did not, so they need a column for the merge delay.
        let mayUseReplicas = first.variesBy == .threads && first.exchange == nil
        let hasMergeDelay = algorithms != nil || mayUseReplicas || first.staleness.counts == .mergeDelay
        let all: [RunColumn?] = [
            .loss(of: first), .score(of: first), .seconds, .updatesPerSecond, .meanStaleness,
            hasMergeDelay ? .meanMergeDelay : nil,
        ]
        metrics = all.compactMap(\.self)
        let head: [TextTable.Column] =
            algorithms.map { names in
                [.text("algorithm", width: names.map(\.count).max() ?? 0), .number("workers"), .number("runs")]
            } ?? [.text("seed", width: Self.deviationLabel.count)]
        // With a line per algorithm, cells look like `0.69 ± 0.01`. They need room for two numbers and the three
        // characters between them.
        let columns = metrics.map { metric in
            TextTable.Column.number(
                metric.header(for: first), width: algorithms == nil ? metric.width : 2 * metric.width + 3)
        }
        table = RunningTable(
            head + columns + [.text("ended", width: 9)], width: isShort ? Terminal.shortWidth : Terminal.width)
    }

    private static let deviationLabel = "sd"

    /// The headers and the rule under them.
    package var header: String { table.header }
    /// The columns that did not fit on the terminal, to print after the last line.
    package var rest: String { table.rest }

    /// Formats one run.
    package mutating func line(_ record: RunRecord) -> String {
        let run = RunSummary(ofAll: [record])
        return table.line(["\(record.settings.seed)"] + cells(run, \.mean) + [run.ending])
    }

    /// Formats the summary of an algorithm's runs. A table with a line per algorithm gets one line with means and
    /// standard errors. A table with a line per run gets three: means, standard errors and standard deviations.
    package mutating func lines(_ summary: RunSummary) -> String {
        if isByAlgorithm {
            let cells = metrics.map { metric in
                summary.text(of: metric, \.mean)
                    + (summary[metric]?.standardError.map { " ± " + metric.format($0) } ?? "")
            }
            return table.line(
                [summary.algorithm, "\(summary.workers)", "\(summary.seeds.count)"] + cells + [summary.ending])
        }
        return table.line(["mean"] + cells(summary, \.mean) + [""])
            + table.line(["±"] + cells(summary, \.standardError) + [""])
            + table.line([Self.deviationLabel] + cells(summary, \.standardDeviation) + [""])
    }

    private func cells(_ summary: RunSummary, _ value: (RunSummary.Figure) -> Double?) -> [String] {
        metrics.map { summary.text(of: $0, value) }
    }
}
