// Makes the figures of the speed-up against the number of workers.

import Measurement
import Platform

extension ReportFigures {
    /// With more worker counts than this, the axis has its usual tics instead of one for each count.
    private static let mostWorkerTics = 12

    /// The rows per second over those of one worker, against N. Empty unless the runs have such a baseline.
    var speedUp: Figure {
        speedUpFigure(
            "speed-up", title: "Speed-up against the number of workers", label: "speed-up in rows per second",
            caption: "Rows per second, over those of one undisturbed worker of the same algorithm. "
                + "Error bars are ± one standard error."
        ) { configuration in
            configuration.speedUp.map { Figure.Point(Double(configuration.workers), $0.value, error: $0.standardError) }
        }
    }

    /// The speed-up in the time to the loss of one worker. Empty unless several seeds show its spread.
    var speedUpToLoss: Figure {
        speedUpFigure(
            "speed-up-to-loss", title: "Speed-up to the loss of one worker", label: "speed-up in time to the loss",
            caption: "How many times as fast as one worker of the same algorithm N workers reach its final loss. "
                + "Points are medians, and bars span all seeds. An N is left out unless each seed has a time."
        ) { configuration in
            guard let speedUps = configuration.speedUpsToLoss?.sorted() else { return nil }
            guard let median = speedUps.midpointMedian else { return nil }
            return Figure.Point(Double(configuration.workers), median, low: speedUps.first, high: speedUps.last)
        }
    }

    private func speedUpFigure(
        _ name: String, title: String, label: String, caption: String, point: (StudiedConfig) -> Figure.Point?
    ) -> Figure {
        let series = groups.series(without: [Setting.workers.name])
        let curves = series.compactMap { Self.speedUpCurve(of: $0.groups, point: point) }
        let workerCounts = Set(curves.flatMap(\.points).map(\.x)).sorted()
        let baseline = Figure.Curve(
            "one worker", workerCounts.map { Figure.Point($0, 1) }, color: Figure.Curve.grey, isDashed: true)

        var x = Figure.Axis("workers N", .logarithmic)
        if workerCounts.count <= Self.mostWorkerTics { x.tics = workerCounts }
        var y = Figure.Axis(label, .logarithmic)
        // 0.001, 0.002, 0.005, 0.01 and so on, up to 5,000.
        y.tics = (-3...3).flatMap { power in [1.0, 2, 5].compactMap { Double("\($0)e\(power)") } }

        let omitsRuns = groups.contains(where: \.isOversubscribed)
        let omission = omitsRuns ? " Runs with more workers than cores are left out." : ""
        return Figure(name, title: title, caption: caption + omission, x: x, y: y, .curves(curves + [baseline]))
    }

    /// The curve of groups that differ only in N; nil unless it has a point with several workers.
    private static func speedUpCurve(of groups: [RunGroup], point: (StudiedConfig) -> Figure.Point?) -> Figure.Curve? {
        let drawn = groups.filter { !$0.isOversubscribed }.sorted { $0.workers < $1.workers }
        let points = drawn.compactMap { point(StudiedConfig($0.runs)) }
        guard points.contains(where: { $0.x > 1 }) else { return nil }
        var curve = groups[0].seriesCurve(points, label: groups[0].algorithm)
        curve.hasErrorBars = true
        return curve
    }
}

extension RunGroup {
    /// Whether the runs had more workers than cores.
    fileprivate var isOversubscribed: Bool { runs[0].workersTookTurns }
}
