// Makes the figure of the histograms of the staleness tau, with the overlap or with fitted distributions.

import Measurement
import Platform
import Writers

extension ReportFigures {
    /// The maximum number of panels. More would not fit into a PNG file, or onto a page of paper.
    private static let mostPanels = 48
    /// More histograms in one panel would hide each other.
    private static let mostInPanel = 2

    /// The histogram of one group of runs.
    private struct TauHistogram {
        let seriesIndex: Int
        /// The group's first run, but with the staleness of all its seeds.
        let run: RunRecord
        /// Empty if the group has several seeds.
        let seed: String
        let pace: [String]
        let panel: String
        let sortKey: [Int]
    }

    private static func hasHistogram(_ run: RunRecord) -> Bool {
        let staleness = run.staleness
        // Concurrent threads are shown even if their tau was always 0, because that is a result, too.
        let isConcurrent = run.settings.workers > 1 && run.variesBy == .threads && staleness.all.count > 0
        return staleness.countsTau && (staleness.all.max > 0 || (isConcurrent && staleness.fit != nil))
    }

    /// The histograms in the order of their panels, in which the first swept setting changes along each row.
    private static func histograms(of series: [(name: String, groups: [RunGroup])], swept: [SweptSetting])
        -> [TauHistogram]
    {
        let separatesSeries = series.count > mostInPanel
        var histograms: [TauHistogram] = []
        for (index, (name, groups)) in series.enumerated() {
            for group in groups {
                let position = swept.reversed().map { $0.index(of: group) ?? -1 }
                let values = swept.compactMap { setting in
                    group.name.values[setting.name].map { SeriesName.text(setting.name, $0) }
                }
                var pooled = group.runs[0]
                pooled.staleness = StalenessSummary(poolingHistogramsOf: group.runs.map(\.staleness))
                histograms.append(
                    TauHistogram(
                        seriesIndex: index, run: pooled, seed: group.runs.count == 1 ? "\(pooled.settings.seed)" : "",
                        pace: pace(of: group),
                        panel: (separatesSeries ? [name] + values : values).joined(separator: ", "),
                        sortKey: separatesSeries ? [index] + position : position + [index]))
            }
        }
        return histograms.sorted { $0.sortKey.lexicographicallyPrecedes($1.sortKey) }
    }

    /// The histograms of tau and of the overlap over all seeds, with a panel for each point of a sweep.
    var stalenessHistogram: Figure { histogram(withLaws: false) }

    /// The histograms of tau with their fitted distributions and their speeds.
    var stalenessLaws: Figure { histogram(withLaws: true) }

    private func histogram(withLaws: Bool) -> Figure {
        let groups = groups.compactMap { $0.filter(Self.hasHistogram) }
        let settings = SweptSetting.all(in: groups)
        let series = groups.series(without: Set(settings.map(\.name)))
        let separatesSeries = series.count > Self.mostInPanel
        let entries = Self.histograms(of: series, swept: settings)
        let panels = entries.map(\.panel).distinct
        let shown = panels.prefix(Self.mostPanels)
        let hasLongTail = entries.contains { TauBins.hasLongTail($0.run.staleness.all) }
        let looks = CurveLook.all(hues: series.map { $0.groups[0].hue })
        var curves: [Figure.Curve] = []
        var table = CSVRow.text(["series", "panel", "seed", "firstTau", "lastTau", "share", "fittedShare", "law"])
        for panel in panels {
            let panelEntries = entries.filter { $0.panel == panel }
            let tookTurns = panelEntries.contains { $0.run.workersTookTurns }
            let heading = String((panel + (tookTurns ? Self.turnsLabel : "")).trimmingPrefix(", "))
            let bins = TauBins(for: panelEntries.map(\.run.staleness.all), isGeometric: hasLongTail)
            for entry in panelEntries {
                let run = entry.run
                let name = series[entry.seriesIndex].name
                let fit = run.staleness.fit
                let shares = bins.shares(of: run.staleness.all)
                let fitted = fit?.law.flatMap { DelayDistribution(parsing: $0) }.map(bins.shares)
                for (index, bin) in bins.ranges.enumerated() {
                    table += CSVRow.text([
                        name, panel, entry.seed, bin.lowerBound, bin.upperBound, shares[index], fitted?[index],
                        fit?.law,
                    ])
                }
                guard shown.contains(panel) else { continue }
                let look = looks[entry.seriesIndex]
                guard withLaws else {
                    var drawn = [bins.bars(separatesSeries ? "tau" : name, shares, look)]
                    if let overlap = run.staleness.overlap {
                        let own = TauBins(for: [overlap], isGeometric: hasLongTail)
                        let label = separatesSeries ? "overlap" : "overlap of \(name)"
                        drawn.append(
                            own.bars(
                                label, own.shares(of: overlap), CurveLook(color: Figure.Curve.grey, dash: look.dash)))
                        drawn[1].isHollow = true
                    }
                    for index in drawn.indices {
                        drawn[index].panel = heading
                        drawn[index].sharedLabel = drawn[index].label
                    }
                    curves += drawn
                    continue
                }
                var drawn = bins.curves(of: name, shares, fitted: fitted, run.staleness, look)
                for index in drawn.indices { drawn[index].panel = heading }
                let isAmbiguous = panelEntries.count { $0.run.settings.algorithmName == run.settings.algorithmName } > 1
                let subject: String? =
                    if panelEntries.count == 1 { nil } else if isAmbiguous { name } else { run.settings.algorithmName }
                drawn[0].note = Self.note(on: subject, pace: entry.pace, fit: fit)
                drawn[0].label += entry.pace.isEmpty ? "" : ": " + entry.pace.joined(separator: ", ")
                curves += drawn
            }
        }
        let hasOverlap = entries.contains { $0.run.staleness.overlap != nil }
        let onOverlap = hasOverlap ? " Grey outline: the overlap, which also counts the writes in flight." : ""
        let hasWideBins = curves.contains { $0.barWidths.contains { $0 > 1 } }
        var figure = Figure(
            withLaws ? "staleness-laws" : "staleness-histogram", title: "Distribution of tau",
            caption: "Bars: the share of updates with each tau, over all seeds."
                + (withLaws ? " Lines: fitted probability distributions." : onOverlap)
                + (withLaws && entries.contains { !$0.pace.isEmpty }
                    ? " Speeds are those of these runs alone. Age: the mean time from a gradient's read to its update."
                    : "")
                + (hasLongTail ? "" : " Each panel shows at least 99.5 percent of the updates."),
            x: .init(tauLabel, hasLongTail ? .logarithmicFromZero : .linear),
            y: .init(
                hasWideBins ? "share of updates per tau" : "share of updates", hasLongTail ? .logarithmic : .linear),
            .curves(curves))
        figure.table = table
        figure.hasSeparatePanels = true
        // Give all panels the same range, so that they are easy to compare, unless that would squeeze some of them.
        let ends = curves.grouped(by: \.panel).compactMap { $0.flatMap(\.points).map { $0.x + 1 }.max() }
        let haveSimilarEnds = (ends.max() ?? 0) <= 4 * (ends.min() ?? 0)
        figure.sharesRanges = Set(groups.map(\.workers)).count == 1 && haveSimilarEnds
        figure.panelColumns = settings.count > 1 && settings[0].values.count <= 5 ? settings[0].values.count : nil
        // If all runs have the same N, no panel title or legend shows it. So put it into the heading.
        if let workers = groups.first?.workers, workers > 1, panels.count > 1,
            groups.allSatisfy({ $0.workers == workers })
        {
            figure.heading = "N = \(workers) workers"
        }
        if shown.count < panels.count { figure.heading = "The first \(shown.count) of \(panels.count) panels" }
        return figure
    }

    /// Two lines of text about one histogram: its speed, then its age and its fitted distribution ("law"). `subject`
    /// is nil if the panel has no other histogram. The name of the law is shortened for the narrow panels of a paper.
    private static func note(on subject: String?, pace: [String], fit: StalenessSummary.Fit?) -> String? {
        let name = fit?.law.map { String($0.prefix { $0 != ":" }).replacing("negative-", with: "neg. ") }
        let law = fit == nil ? nil : name ?? "no law fits"
        let second = (Array(pace.dropFirst()) + [law].compactMap(\.self)).joined(separator: ", ")
        let lines = (Array(pace.prefix(1)) + [second]).filter { !$0.isEmpty }
        return lines.isEmpty ? nil : (subject.map { $0 + ": " } ?? "") + lines.joined(separator: "\n")
    }

    /// Texts for the speed and for the age, the mean time from a gradient's read to its update. Empty for one worker.
    ///
    /// Where that age was not timed, it follows from tau: the others make (N - 1) / N of the updates during it.
    private static func pace(of group: RunGroup) -> [String] {
        guard group.workers > 1, let speed = group.mean(\.updatesPerSecond)?.mean, speed > 0 else { return [] }
        let shareOfOthers = Double(group.workers - 1) / Double(group.workers)
        let age = group.mean { run in
            run.staleness.meanSecondsUnderWay ?? run.staleness.all.mean / (shareOfOthers * run.updatesPerSecond)
        }?.mean
        let text = age.map { $0 < 1e-3 ? Quantity.plain($0 * 1e6, digits: 2) + " µs" : Quantity.seconds($0) }
        return ["\(Quantity.count(speed)) updates/s"] + (text.map { ["age \($0)"] } ?? [])
    }
}

/// The bins of the histograms in one panel. A bin's height is its share of the updates divided by its width.
struct TauBins {
    let ranges: [ClosedRange<Int>]

    /// Chooses the bins. Geometric bins each grow by a third and cover all updates. Otherwise there are at most 300
    /// equal bins, which cover 99.5% of the updates.
    init(for distributions: [StalenessSummary.Distribution], isGeometric: Bool) {
        let lastTau = distributions.map { Self.quantile(isGeometric ? 1 : 0.995, of: $0) }.max() ?? 0
        var ranges: [ClosedRange<Int>] = []
        var binStart = 0
        while binStart <= lastTau + 1 {
            let width = isGeometric ? max(1, binStart / 3) : (lastTau + 1) / 300 + 1
            ranges.append(binStart...binStart + width - 1)
            binStart += width
        }
        self.ranges = ranges
    }

    /// Whether equal bins would put most updates into the first one or two.
    static func hasLongTail(_ distribution: StalenessSummary.Distribution) -> Bool {
        quantile(0.995, of: distribution) > 25 * (quantile(0.5, of: distribution) + 1)
    }

    func shares(of distribution: StalenessSummary.Distribution) -> [Double] {
        let counts = Self.counts(of: distribution)
        let total = max(1, counts.reduce(0) { $0 + $1.count })
        return ranges.map { range in
            counts.reduce(0) { $0 + (range.contains($1.tau) ? $1.count : 0) } / total / Double(range.count)
        }
    }

    func shares(of law: DelayDistribution) -> [Double] {
        ranges.map { range in
            // For a very wide bin, average the probability over a sample of its values.
            let values = stride(from: range.lowerBound, through: range.upperBound, by: range.count / 1024 + 1)
            return Double.mean(of: values.map { law.probability(of: $0) })
        }
    }

    fileprivate func bars(_ label: String, _ shares: [Double], _ look: CurveLook) -> Figure.Curve {
        var bars = look.curve(label, points(shares))
        bars.barWidths = zip(ranges, shares).filter { $1 > 0 }.map { range, _ in Double(range.count) }
        return bars
    }

    /// The bars of the series `name`, and the line of its fitted distribution. `fitted` has the heights of that line.
    fileprivate func curves(
        of name: String, _ shares: [Double], fitted: [Double]?, _ staleness: StalenessSummary, _ look: CurveLook
    ) -> [Figure.Curve] {
        let law = staleness.fit.map { fit in fit.law.map { $0 + staleness.remarkOnLaw } ?? "no law fits" }
        var line = look.curve(law ?? "", points(fitted ?? []))
        line.sharedLabel = name + ", fitted"
        // A constant delay has a single bar, so no line is drawn for it.
        let hasLine = line.points.count > 1
        var bars = bars(name + (hasLine ? "" : law.map { " (\($0))" } ?? ""), shares, look)
        bars.sharedLabel = name
        return hasLine ? [bars, line] : [bars]
    }

    /// One point in the middle of each non-empty bin.
    private func points(_ shares: [Double]) -> [Figure.Point] {
        zip(ranges, shares).filter { $1 > 0 }.map { Figure.Point(Double($0.lowerBound + $0.upperBound) / 2, $1) }
    }

    /// The values of the histogram with their counts. Values are capped, so that sums of bin bounds cannot overflow
    /// even with a corrupt file.
    private static func counts(of distribution: StalenessSummary.Distribution) -> [(tau: Int, count: Double)] {
        distribution.histogram.filter { $0.count == 2 }.map { (Int(min($0[0], 1 << 50)), Double($0[1])) }
    }

    private static func quantile(_ share: Double, of distribution: StalenessSummary.Distribution) -> Int {
        let counts = counts(of: distribution)
        return counts.quantile(share, weight: \.count).map { counts[$0].tau } ?? 0
    }
}
