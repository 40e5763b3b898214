// Makes the figures of the excess loss of N workers, and of the cost of staleness, against a swept setting.

import Measurement
import Platform
import Writers

/// A ratio of losses that repeats measure.
private struct LossMeasure {
    let title: String
    /// The run whose loss is the denominator.
    let reference: String
    /// The label of an axis in percent.
    let label: String
    let change: @Sendable ([RunRecord.Repeat]) -> LossChange?
    let isMeasured: @Sendable (RunRecord.Repeat) -> Bool

    static let excessLoss = LossMeasure(
        title: "The excess loss", reference: "one worker without delays", label: "excess loss over one worker (%)",
        change: \.price, isMeasured: { $0.baseline != nil })
    static let cost = LossMeasure(
        title: "The cost of staleness", reference: "a twin with fresh gradients",
        label: "loss increase from staleness (%)", change: \.cost, isMeasured: { $0.twin != nil })
}

extension ReportFigures {
    /// The end of the vertical axis of a cost, in percent. Higher costs would flatten those that a user may accept.
    private static let highestCost = 100.0
    /// Excess losses above this percentage get a logarithmic axis.
    private static let highestLinearExcess = 300.0

    /// The excess loss against each swept setting, such as `price-by-workers`.
    var excessLosses: [Figure] {
        swept.map { setting in
            let linear = figure("price-by-\(setting.name)", .excessLoss, by: setting, highest: .infinity)
            let isSteep = linear.curves.flatMap(\.points).contains { $0.y > Self.highestLinearExcess }
            return isSteep ? Self.withRatios(linear) : linear
        }.filter { !$0.isEmpty }
    }

    /// The cost of staleness against the step size. Empty unless a study has swept the step size.
    var stalenessCost: Figure {
        let setting = swept.first { $0.name == Setting.stepSize.name }
        return figure("staleness-cost", .cost, by: setting, highest: Self.highestCost)
    }

    /// The cost of staleness against each other swept setting, such as `staleness-cost-by-hidden`.
    var otherStalenessCosts: [Figure] {
        swept.filter { $0.name != Setting.stepSize.name }.map {
            figure("staleness-cost-by-\($0.name)", .cost, by: $0, highest: Self.highestCost)
        }
    }

    /// A curve with a band for each combination of the other settings. The vertical axis ends at `highest` percent.
    /// If `setting` is nil, the figure is empty.
    private func figure(_ name: String, _ measure: LossMeasure, by setting: SweptSetting?, highest: Double) -> Figure {
        let (x, positions) = setting?.axis() ?? (Figure.Axis("step size"), [])
        let key = setting?.name ?? Setting.stepSize.name
        let measured = groups.filter { group in
            setting?.index(of: group) != nil && group.runs.flatMap(\.repeats).contains(where: measure.isMeasured)
        }
        // The CSV table keeps the column names of released versions.
        let column = [Setting.stepSize.name: "stepSize", Setting.workers.name: "value"][key] ?? key
        var table = CSVRow.text([
            "series", "workers", column, "pairs", "diverged", "waitedForCores", "percent", "lowPercent", "highPercent",
        ])
        let curves = measured.series(without: [key]).enumerated().map { number, series in
            var points: [Figure.Point] = []
            var divergedAt: [Double] = []
            let indexed = series.groups.compactMap { group in
                setting?.index(of: group).map { (index: $0, group: group) }
            }
            for (index, group) in indexed.sorted(by: { $0.index < $1.index }) {
                let config = StudiedConfig(group.runs)
                let point = measure.change(config.repeats).map { Self.point(at: positions[index], $0.ratio) }
                if let point { points.append(point) } else { divergedAt.append(positions[index]) }
                table += CSVRow.text([
                    series.name, group.workers, setting?.values[index], config.repeats.count, config.divergedRuns,
                    config.lackedCores, point?.y, point?.low, point?.high,
                ])
            }
            // One worker is its own reference, so a curve against N begins at 0 percent.
            let beginsAtOneWorker = key == Setting.workers.name && setting?.values.first == "1"
            if beginsAtOneWorker && indexed.allSatisfy({ $0.index > 0 }) {
                points.insert(Figure.Point(positions[0], 0, low: 0, high: 0), at: 0)
            }
            // Bands of one hue would hide each other, so each curve has its own. There are five dash patterns.
            let look = CurveLook(color: Figure.Curve.color(ofSeries: number), dash: number % 5)
            var curve = look.curve(series.name + Self.remarks(on: series.groups), points)
            curve.divergedAt = divergedAt
            return curve
        }
        var figure = Figure(
            name, title: "\(measure.title) against \(x.label)".replacing(" (updates)", with: ""),
            caption: "How much higher the final loss is than that of \(measure.reference), on equally many rows. "
                + "Bands are 95% intervals." + (highest.isFinite ? " A curve may leave the frame at the top." : "")
                + (curves.contains { !$0.divergedAt.isEmpty } ? " A cross at the top marks a divergence." : ""),
            x: x, y: Self.percentAxis(measure.label, for: curves, highest: highest), .curves(curves))
        figure.table = table
        return figure
    }

    /// What the label of a curve must say besides its name, because a saved figure has no caption.
    private static func remarks(on groups: [RunGroup]) -> String {
        let workers = groups[0].workers
        let showsWorkers = workers == 1 || groups[0].name.differingKeys.contains(Setting.workers.name)
        let lackedCores = groups.contains { StudiedConfig($0.runs).lackedCores }
        let isSimulated = groups.allSatisfy { $0.runs.allSatisfy(\.isSimulated) }
        let onClock = isSimulated ? " (simulated)" : ""
        return (showsWorkers ? "" : ", N = \(workers)") + (lackedCores ? " (waited for cores)" : onClock)
    }

    private static func point(at x: Double, _ ratio: MeanRatio) -> Figure.Point {
        func percent(_ ratio: Double) -> Double { 100 * (ratio - 1) }
        let interval = ratio.interval
        return Figure.Point(
            x, percent(ratio.value), low: interval.map { percent($0.lowerBound) },
            high: interval.map { percent($0.upperBound) })
    }

    private static func percentAxis(_ label: String, for curves: [Figure.Curve], highest: Double) -> Figure.Axis {
        var axis = Figure.Axis(label)
        let points = curves.flatMap(\.points)
        let bottomOfLines = min(0, points.map(\.y).min() ?? 0)
        let bottomOfBands = points.map { $0.low ?? $0.y }.min() ?? 0
        let topOfLines = max(0, points.map(\.y).max() ?? 0)
        let topOfBands = max(0, points.map { $0.high ?? $0.y }.max() ?? 0)
        // A wide band may leave the frame at either end, but no line does unless it exceeds `highest`.
        let high = min(highest, topOfBands, max(Self.highestCost, 2 * topOfLines))
        let low = max(bottomOfBands, bottomOfLines - 0.2 * (high - bottomOfLines))
        guard low < high else { return axis }
        let margin = 0.03 * (high - low)
        axis.least = min(0, low) - margin
        axis.most = Figure.top(of: axis, from: low, to: high, curves: curves)
        return axis
    }

    /// The same figure with ratios of losses on a logarithmic axis.
    private static func withRatios(_ figure: Figure) -> Figure {
        func ratio(_ percent: Double) -> Double { 1 + percent / 100 }
        let curves = figure.curves.map { original in
            let points = original.points.map {
                Figure.Point($0.x, ratio($0.y), low: $0.low.map(ratio), high: $0.high.map(ratio))
            }
            var curve = CurveLook(color: original.color, dash: original.dash).curve(original.label, points)
            curve.divergedAt = original.divergedAt
            return curve
        }
        let ratios = curves.flatMap(\.points).map(\.y).filter { $0 > 0 }
        let low = 0.8 * min(1, ratios.min() ?? 1)
        let high = 1.5 * (ratios.max() ?? 1)
        var scaled = figure
        scaled.content = .curves(curves)
        scaled.y = Figure.Axis("loss / loss of one worker", .logarithmic, least: low)
        scaled.y.most = Figure.top(of: scaled.y, from: low, to: high, curves: curves)
        if high < 1000 {
            scaled.y.tics = (-3...3).flatMap { power in [1.0, 2, 5].compactMap { Double("\($0)e\(power)") } }
        }
        return scaled
    }
}
