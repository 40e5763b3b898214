// Shows the distribution of tau for each algorithm and N. This table opens the output of a study, and of a log.

import Measurement
import Platform
import Writers

/// A row with a histogram for each configuration whose tau is not always 0.
///
/// Each N has an axis of its own, so that the shape is as visible with 2 workers as with 128.
struct TauTable {
    static let title = "Staleness tau: the number of updates that a gradient has missed"

    /// The fewest characters that names leave to the histograms.
    private static let leastColumns = 30
    /// Configurations share an axis only if the axes that they need differ by at most this factor.
    private static let mostSqueezing = 4.0

    private let all: [StudiedConfig]
    /// The configurations with a histogram, divided into those that share an axis.
    private let groups: [[StudiedConfig]]
    private let showsNames: Bool

    init(_ configs: [StudiedConfig], showsNames: Bool = true) {
        all = configs
        self.showsNames = showsNames
        let byWorkers = all.filter(\.hasStaleGradients).grouped(by: \.workers).sorted { $0[0].workers < $1[0].workers }
        groups = byWorkers.flatMap(Self.sharingAxes)
    }

    /// Divides `configs` into groups of neighbours whose histograms need about the same axis.
    private static func sharingAxes(_ configs: [StudiedConfig]) -> [[StudiedConfig]] {
        var groups: [[StudiedConfig]] = []
        for config in configs {
            let extendedGroup = (groups.last ?? []) + [config]
            let axisEnds = extendedGroup.map { Double(max(lastTau(of: $0), UInt64($0.workers))) }
            let fits = !groups.isEmpty && (axisEnds.max() ?? 0) <= mostSqueezing * (axisEnds.min() ?? 0)
            if fits { groups[groups.count - 1].append(config) } else { groups.append([config]) }
        }
        return groups
    }

    /// The largest tau that gets its own bar: the 99.5th percentile, but at most twice the 90th percentile or N,
    /// whichever is larger. The limit keeps a long tail of interrupted updates from squeezing the other bars.
    private static func lastTau(of config: StudiedConfig) -> UInt64 {
        let percentiles = StalenessTable.percentiles([0.9, 0.995], of: [config.delays])
        let bulk = min(1 << 60, max(percentiles[0], UInt64(config.workers)))  // Doubling it must not overflow.
        return max(1, min(percentiles[1], 2 * bulk))
    }

    /// The configurations that have a histogram, in the order of the table.
    var configs: [StudiedConfig] { groups.flatMap(\.self) }

    /// A log need not name its workers.
    private var knowsWorkers: Bool { all.contains { $0.record.settings.knownWorkers != nil } }

    private var hasOverlap: Bool { configs.contains { $0.overlap != nil } }

    /// The table, its legend, and the sentences on it.
    func text(width: Int = Terminal.shortWidth) -> String {
        table(width: width) + (explanations + onFreshGradients).map { $0.printable.wrapped(to: width) + "\n" }.joined()
    }

    /// The table without its `explanations`.
    var short: String { table(width: Terminal.shortWidth) + Paragraphs.wrapped(onFreshGradients) }

    /// The legend, and the sentences on workers that stand out.
    var explanations: [String] {
        (groups.isEmpty ? [] : [legend]) + (hasOverlap ? [StudyColumn.meaningOfOverlap] : []) + onUnusualWorkers
    }

    /// A line for each of the histograms with the most workers.
    var atLargestN: [String] {
        configs.filter { $0.workers == configs.last?.workers }.map { config in
            let overlap = config.overlap.map { "; overlap \(Quantity.short($0.mean, error: 0))" } ?? ""
            return
                "\(config.title): tau averages \(config.meanTauText ?? "-"), p99 \(Quantity.whole(config.p99Tau ?? 0))\(overlap)"
        }
    }

    private func table(width: Int) -> String {
        if groups.isEmpty { return "" }
        let columns =
            Array(StudyColumn.ofTau.dropFirst(knowsWorkers ? 0 : 1)) + (hasOverlap ? StudyColumn.ofOverlap : [])
        let cells = configs.map { config in (showsNames ? config.name : "", columns.map { $0.cell(config) ?? "-" }) }
        let rows = NamedRows(columns.map(\.layout), cells, room: width - Self.leastColumns)
        let gap = "  "
        var texts = [rows.header + gap + "distribution"]
        var index = 0
        for group in groups {
            let axis = HistogramAxis(
                last: group.map(Self.lastTau).max() ?? 1, columns: max(12, width - rows.width - gap.count))
            for config in group {
                texts.append(rows.text(ofRow: index) + gap + axis.bars(of: config.delays))
                index += 1
            }
            texts.append("tau".padded(to: rows.width, .right) + gap + axis.labels)
        }
        return texts.map { $0.trimmedAtEnd + "\n" }.joined()
    }

    private var legend: String {
        let varies = showsNames && configs.contains { $0.runs.count == 1 && !$0.record.deterministic }
        let workers = knowsWorkers ? "N is the number of workers, and ± a" : "± is a"
        return "\(workers) standard error. A dot is a very low bar." + (showsNames ? onUpdates : "")
            + (varies ? " Each configuration ran once; the next run may differ. \(Setting.seeds) makes several." : "")
    }

    /// The sentence on how many updates the histograms rest on.
    private var onUpdates: String {
        let counts = configs.compactMap(\.updatesWithTau).sorted()
        let range = (counts.prefix(1) + counts.suffix(1)).map { Quantity.grouped($0) }.distinct
        return " \(configs.count == 1 ? "The" : "Each") histogram has \(range.joined(separator: " to ")) updates."
    }

    var onUnusualWorkers: [String] {
        all.filter { $0.maxTau != nil }.flatMap { config in
            UnusualWorkers(of: config.runs.map(\.staleness)).sentences.map {
                showsNames ? "In \(config.title), \($0)" : $0.asTitle
            }
        }
    }

    /// One worker without delays needs no mention, unless there is nothing else to say.
    private var onFreshGradients: [String] {
        let fresh = all.filter { $0.maxTau == 0 && ($0.workers > 1 || groups.isEmpty) }
        // Racing threads can miss each other in a short run, which says nothing about their algorithm.
        func mayOverlap(_ config: StudiedConfig) -> Bool {
            showsNames && config.workers > 1 && config.record.variesBy == .threads && config.record.staleness.countsTau
        }
        return fresh.grouped(by: mayOverlap).map { group in
            let which = showsNames ? " for \(group.titles(among: all).listed("and"))" : ""
            if mayOverlap(group[0]) { return "The workers never overlapped in this run, so tau was 0\(which)." }
            let isAlone = group.allSatisfy { $0.workers == 1 }
            return isAlone ? "With one worker, tau is always 0\(which)." : "Tau is always 0\(which)."
        }
    }
}
