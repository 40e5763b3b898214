// Makes the figure of the cost of staleness against the step size. Any thread may use this code.

import Measurement
import Platform
import Writers

extension ReportFigures {
    /// The end of the vertical axis, in percent. Higher costs would flatten those that a user may accept.
    private static let highestCost = 100.0

    /// The cost against the step size, with a line and a band for each algorithm and N. Empty unless a study has swept
    /// the step size.
    var stalenessCost: Figure {
        let setting = swept.first { $0.name == Setting.stepSize.name }
        let (x, positions) = setting?.axis ?? (Figure.Axis("step size"), [])
        let paired = groups.filter { setting?.index(of: $0) != nil && $0.runs.contains { !$0.pairs.isEmpty } }
        let series = paired.series(without: [Setting.stepSize.name])
        var table = "series,workers,stepSize,pairs,diverged,waitedForCores,percent,lowPercent,highPercent\n"
        let curves = series.enumerated().map { number, own in
            var points: [Figure.Point] = []
            var divergedAt: [Double] = []
            let placed = own.groups.compactMap { group in setting?.index(of: group).map { ($0, group) } }
            for (index, group) in placed.sorted(by: { $0.0 < $1.0 }) {
                let pairs = group.runs.flatMap(\.pairs)
                let point = pairs.cost.map { Self.point(at: positions[index], $0.ratio) }
                if let point { points.append(point) } else { divergedAt.append(positions[index]) }
                let counts = [pairs.count, pairs.count(where: \.stale.hasDiverged)].map { "\($0)" }
                let numbers = [point?.y, point?.low, point?.high].map { $0.map { NumberText.exact($0) } ?? "" }
                let names = [own.name.asField, "\(group.workers)", (setting?.values[index] ?? "").asField]
                let waited = "\(StudiedSeries(group.runs).lackedCores)"
                table += (names + counts + [waited] + numbers).joined(separator: ",") + "\n"
            }
            // Bands of one hue would hide each other, so each curve has its own.
            let look = CurveLook(color: Figure.Curve.color(ofSeries: number), dash: number % 5)
            let workers = own.groups[0].workers
            let showsWorkers = workers == 1 || own.groups[0].name.differingKeys.contains(Setting.workers.name)
            // The doubt is part of the label, because a saved figure has no caption.
            let doubt = own.groups.contains { StudiedSeries($0.runs).lackedCores } ? " (waited for cores)" : ""
            var curve = look.curve(own.name + (showsWorkers ? "" : ", N = \(workers)") + doubt, points)
            curve.divergedAt = divergedAt
            return curve
        }
        var figure = Figure(
            "staleness-cost", title: "The cost of staleness against the step size",
            caption: "How much higher the final loss is than that of a twin with the same rows and no staleness. "
                + "Bands are 95% intervals. A line may leave the frame at the top."
                + (curves.contains { !$0.divergedAt.isEmpty } ? " A cross at the top marks a divergence." : ""),
            x: x, y: Self.costAxis(for: curves), .curves(curves))
        figure.table = table
        return figure
    }

    private static func point(at x: Double, _ ratio: MeanRatio) -> Figure.Point {
        func percent(_ ratio: Double) -> Double { 100 * (ratio - 1) }
        let interval = ratio.interval
        return Figure.Point(
            x, percent(ratio.value), low: interval.map { percent($0.lowerBound) },
            high: interval.map { percent($0.upperBound) })
    }

    private static func costAxis(for curves: [Figure.Curve]) -> Figure.Axis {
        var axis = Figure.Axis("loss increase from staleness (%)")
        let points = curves.flatMap(\.points)
        let high = min(highestCost, max(0, points.map { $0.high ?? $0.y }.max() ?? 0))
        let lowest = min(0, points.map(\.y).min() ?? 0)
        // A wide band may leave the frame at the bottom, but no line does.
        let low = max(points.map { $0.low ?? $0.y }.min() ?? 0, lowest - 0.2 * (high - lowest))
        guard low < high else { return axis }
        axis.least = min(0, low) - 0.03 * (high - low)
        axis.most = Figure.top(of: axis, from: low, to: high, curves: curves)
        return axis
    }
}
