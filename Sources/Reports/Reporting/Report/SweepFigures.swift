// Makes the figures of sweeps: a result against one swept setting, and heat maps for two.

import Measurement
import Platform
import Writers

/// A result that a sweep can plot, with one number per run. An example is the final loss.
struct SweepResult {
    /// The prefix of the names of its figures.
    let name: String
    let label: String
    /// Whether it may have a logarithmic scale.
    var canSpanDecades = true
    /// The run's value before training, for results where lower is better; otherwise nil.
    var initial: (RunRecord) -> Double? = { _ in nil }
    /// The value of a whole group, if it is no mean over its runs.
    var ofGroup: ((RunGroup) -> Estimate?)?
    let value: (RunRecord) -> Double?

    static func all(hasTest: Bool, tauLabel: String) -> [SweepResult] {
        let measures = ProgressMeasure.allCases.map { measure in
            SweepResult(
                name: measure.rawValue, label: "final " + measure.label(hasTest: hasTest),
                canSpanDecades: measure.falls,
                initial: { measure.falls ? $0.points.first.flatMap(measure.value) : nil },
                value: { measure.value($0.points[$0.keptPoint]) })
        }
        let costs = [ProgressAxis.seconds, .virtualSeconds, .bytes].map { axis in
            SweepResult(
                name: axis.rawValue, label: axis.names.label,
                value: { run in run.points.last.flatMap { axis.value($0, of: run) } })
        }
        return measures + costs + [
            SweepResult(name: "staleness", label: "mean " + tauLabel, value: RunColumn.meanStaleness.value),
            SweepResult(
                name: "updates-per-second", label: "updates per second", value: RunColumn.updatesPerSecond.value),
            SweepResult(
                name: "seconds-to-target", label: "seconds to the target", value: RunColumn.secondsToTarget.value),
        ] + tails(of: "staleness", label: tauLabel) { $0.countsTau ? $0.all : nil }
            + tails(of: "overlap", label: tauLabel.replacing("tau", with: "overlap"), \.overlap)
    }

    /// The 99th percentile and the maximum of a distribution, over all seeds.
    private static func tails(
        of name: String, label: String, _ distribution: @escaping (StalenessSummary) -> StalenessSummary.Distribution?
    ) -> [SweepResult] {
        [("p99", "p99 of", 0.99), ("max", "largest", 1)].map { prefix, words, share in
            func tail(_ runs: [RunRecord]) -> Double? {
                let histograms = runs.compactMap { distribution($0.staleness)?.histogram.filter { $0.count == 2 } }
                return histograms.isEmpty ? nil : Double(StalenessTable.percentiles([share], of: histograms)[0])
            }
            return SweepResult(
                name: "\(prefix)-\(name)", label: "\(words) \(label)",
                ofGroup: { tail($0.runs).map { Estimate([$0]) } },
                value: { tail([$0]) })
        }
    }

    /// The results of a study, each against the best single worker of its race.
    static func all(of configs: [StudiedConfig]) -> [SweepResult] {
        func result(_ name: String, _ label: String, _ ratio: @escaping (TimeToTarget) -> MeasuredRatio?) -> SweepResult
        {
            func estimate(_ run: RunRecord) -> Estimate? {
                let config = configs.first { !$0.isAlternative && $0.runs.contains { $0.identity == run.identity } }
                guard let time = config?.timeToTarget, !time.own.isLowerBound, let ratio = ratio(time) else {
                    return nil
                }
                return Estimate(mean: ratio.value, standardError: ratio.standardError)
            }
            return SweepResult(
                name: name, label: label, ofGroup: { estimate($0.runs[0]) }, value: { estimate($0)?.mean })
        }
        return [
            result("speed-up", "speed-up in time to the target", \.speedUp),
            result("rows-needed", "rows needed, over one worker's", \.rowsNeeded),
        ]
    }

    /// The mean over the seeds; nil if any run diverged or has no result, because a mean of the others would look too
    /// good.
    func estimate(of group: RunGroup) -> Estimate? {
        (ofGroup.map { $0(group) } ?? Estimate(.result, of: group.runs, value)).flatMap { $0.mean.isFinite ? $0 : nil }
    }

    /// The largest value before training, which caps the scales; nil if the result has no such value.
    func ceiling(for groups: [RunGroup]) -> Double? {
        groups.flatMap(\.runs).compactMap(initial).filter(\.isFinite).max()
    }

    static let columns = ["mean", "standardError", "runs", "diverged"]

    /// The values of `columns`, for a line of CSV.
    func values(of group: RunGroup) -> [any CSVValue] {
        let estimate = estimate(of: group)
        return [estimate?.mean, estimate?.standardError, group.runs.count, group.summary.divergedRuns]
    }
}

extension ReportFigures {
    /// Each result against each swept setting, such as `loss-by-step-size`, and then the heat maps.
    var sweeps: [Figure] { results.flatMap { result in curves(of: result) + heatMaps(of: result) } }

    var results: [SweepResult] {
        SweepResult.all(hasTest: hasTest, tauLabel: tauLabel) + SweepResult.all(of: studiedConfigs)
    }

    /// A result against each swept setting, with a curve for each combination of the other settings.
    func curves(of result: SweepResult) -> [Figure] { swept.map { figure(result, by: $0) }.filter { !$0.isEmpty } }

    /// The heat maps for each pair of swept settings, such as `loss-by-law-and-step-size`. The first name is the
    /// horizontal axis. Each combination of the other settings has a map of its own.
    func heatMaps(of result: SweepResult, isTransposed: Bool = false) -> [Figure] {
        swept.indices.flatMap { first in
            swept[(first + 1)...].flatMap { second in
                isTransposed
                    ? heatMaps(of: result, x: second, y: swept[first])
                    : heatMaps(of: result, x: swept[first], y: second)
            }
        }
    }

    /// The groups by increasing swept values, without interrupted runs, whose results are not final.
    private var finished: [RunGroup] {
        groups.compactMap { $0.filter { $0.status != .interrupted } }.series(without: Set(swept.map(\.name)))
            .flatMap { series in series.groups.sorted { position(of: $0).lexicographicallyPrecedes(position(of: $1)) } }
    }

    /// The index of the group's value of each swept setting; -1 if the group does not have that setting.
    private func position(of group: RunGroup) -> [Int] { swept.map { $0.index(of: group) ?? -1 } }

    private func figure(_ result: SweepResult, by setting: SweptSetting) -> Figure {
        let crowded = finished.filter { $0.runs.contains(where: \.workersTookTurns) }.compactMap(setting.index)
        let (x, positions) = setting.axis(marking: Set(crowded))
        let label = result.name == "updates-per-second" ? result.label + batchSizes : result.label
        var table = CSVRow.text(["series", setting.name] + SweepResult.columns)
        let allSeries = finished.filter { setting.index(of: $0) != nil }.series(without: [setting.name])
        let looks = CurveLook.all(hues: allSeries.map { $0.groups[0].hue })
        let curves = zip(allSeries, looks).map { series, look in
            let placed = series.groups.compactMap { group in
                setting.index(of: group).map { (index: $0, group: group) }
            }
            .sorted { $0.index < $1.index }
            for (index, group) in placed {
                table += CSVRow.text([series.name, setting.values[index]] + result.values(of: group))
            }
            let points = placed.compactMap { index, group in
                result.estimate(of: group).map { Figure.Point(positions[index], $0.mean, error: $0.standardError) }
            }
            var curve = look.curve(series.name, points)
            curve.hasErrorBars = true
            curve.divergedAt = placed.filter { $0.group.summary.divergedRuns > 0 }.map { positions[$0.index] }
            return curve
        }
        let heights = curves.flatMap(\.points).flatMap { [$0.y, $0.high ?? $0.y] }
        // Cap the axis at the value before training, because a run that nearly diverged would flatten all other curves.
        let initial = result.ceiling(for: allSeries.flatMap(\.groups)) ?? .infinity
        let ceiling = initial > (heights.min() ?? 0) ? initial : .infinity
        let shown = heights.map { min($0, ceiling) }
        var y = Figure.Axis(label, result.canSpanDecades ? .fitting(shown) : .linear)
        let hasDiverged = curves.contains { !$0.divergedAt.isEmpty }
        if hasDiverged || shown != heights, let low = shown.min(), let high = shown.max(), low < high {
            y.most = Figure.top(of: y, from: low, to: high, curves: curves)
        }
        var figure = Figure(
            "\(result.name)-by-\(setting.name)",
            title: "\(result.label.asTitle) against \(setting.label)".replacing(" (updates)", with: ""),
            caption: (result.ofGroup == nil ? "Means over seeds; error" : "Over all seeds, without mere bounds. Error")
                + " bars are ± one standard error."
                + (hasDiverged ? " A cross at the top marks a value at which a run diverged." : ""),
            x: x, y: y, .curves(curves))
        figure.table = table
        return figure
    }

    private func heatMaps(of result: SweepResult, x: SweptSetting, y: SweptSetting) -> [Figure] {
        typealias Cell = (column: Int, row: Int, group: RunGroup)
        let maps = finished.series(without: [x.name, y.name]).compactMap { name, groups -> (String, [Cell])? in
            let cells = groups.compactMap { group -> Cell? in
                guard let column = x.index(of: group), let row = y.index(of: group) else { return nil }
                return (column, row, group)
            }
            let columns = Set(cells.map(\.column)).count
            let rows = Set(cells.map(\.row)).count
            // Skip pairs of settings that always change together. They would fill only one line of the map.
            let isArea = min(columns, rows) > 1 && cells.count > max(columns, rows)
            let hasResult = cells.contains { $0.group.runs.contains { result.value($0) != nil } }
            return isArea && hasResult ? (name, cells.sorted { ($0.row, $0.column) < ($1.row, $1.column) }) : nil
        }
        return maps.enumerated().map { number, map in
            let (series, cells) = map
            var rows = y.values.map { _ in x.values.map { _ in Double.nan } }
            var colors = HeatMap(label: result.label, canSpanDecades: result.canSpanDecades)
            colors.ceiling = result.ceiling(for: cells.map(\.group))
            var table = CSVRow.text(["series", x.name, y.name] + SweepResult.columns)
            for (column, row, group) in cells {
                rows[row][column] = result.estimate(of: group)?.mean ?? .nan
                if group.summary.divergedRuns > 0 { colors.diverged.append((column, row)) }
                table += CSVRow.text([series, x.values[column], y.values[row]] + result.values(of: group))
            }
            var figure = Figure(
                "\(result.name)-by-\(x.name)-and-\(y.name)" + (number > 0 ? "-\(number + 1)" : ""),
                title: "\(result.label.asTitle) of \(series)",
                caption: "Means over seeds. A cross marks a cell in which a run diverged."
                    + (colors.ceiling == nil
                        ? "" : " Values above the initial one share the last colour."),
                x: .init(x.label, cells: x.ticNames), y: .init(y.label, cells: y.ticNames), .matrix(rows))
            figure.heatMap = colors
            figure.table = table
            if maps.count > 1 { figure.heading = series }
            return figure
        }
    }
}
