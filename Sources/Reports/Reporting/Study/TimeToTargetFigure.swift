// Makes the figure of how much sooner N workers reach the target.

import Measurement
import Platform
import Writers

extension ReportFigures {
    /// The speed-ups in time to the target and in rows per second, against N. Empty unless a study has searched for it.
    var speedUpToTarget: Figure {
        let allSeries = groups.series(without: [Setting.workers.name])
        let studied = allSeries.map { StudiedConfig.byWorkers($0.groups.flatMap(\.runs)) }
        // Series may share a baseline, so they are compared in one list: series by series, and then the alternatives.
        var remaining = StudiedConfig.withTimesToTarget(studied.flatMap(\.self))[...]
        let alternatives = remaining.filter(\.isAlternative).grouped(by: \.name)
        let namesAndCounts =
            zip(allSeries, studied).map { (name: $0.name, count: $1.count) }
            + alternatives.map { (name: $0[0].name, count: $0.count) }
        var curves: [Figure.Curve] = []
        var table = CSVRow.text([
            "series", "workers", "speedUp", "rowsNeeded", "sooner", "soonerLow", "soonerHigh", "soonerAtMost",
        ])
        for (number, series) in namesAndCounts.enumerated() {
            let configs = Array(remaining.prefix(series.count))
            remaining.removeFirst(configs.count)
            guard configs.contains(where: { $0.timeToTarget?.speedUp != nil }) else { continue }
            for row in configs.map(StudyRow.init) {
                let error = row.soonerStandardError ?? 0
                let low = row.sooner.map { $0 - error }
                let high = row.sooner.map { $0 + error }
                table += CSVRow.text([
                    series.name, row.workers, row.speedUp, row.rowsNeeded, row.sooner, low, high, row.soonerAtMost,
                ])
            }
            curves += Self.curves(of: configs, name: series.name, color: Figure.Curve.color(ofSeries: number))
        }
        let counts = Set(curves.flatMap(\.points).map(\.x)).sorted()
        var x = Figure.Axis("workers N", .logarithmic)
        var y = Figure.Axis("speed-up over one worker", .logarithmic)
        x.tics = counts.count <= 8 ? counts : []
        let values = curves.flatMap(\.points).map(\.y)
        let spansTwoDecades = (values.max() ?? 1) > 100 * (values.min() ?? 1)
        let factors = spansTwoDecades ? [1] : [1, 2, 5]
        y.tics = (-3...5).flatMap { power in factors.compactMap { Double("\($0)e\(power)") } }
        var figure = Figure(
            "sooner", title: "Speed-up in time to the target",
            caption: "In time to target: the time of the best single worker over that of N workers, ± one standard "
                + "error. In rows/s: the speed over that of the same single worker.",
            x: x, y: y, .curves(counts.count > 1 ? curves : []))
        figure.table = table
        return figure
    }

    /// The curves of one algorithm: its speed-up in time to the target, that in rows per second, and upper bounds.
    private static func curves(of configs: [StudiedConfig], name: String, color: Int) -> [Figure.Curve] {
        let isSimulated = configs[0].record.isSimulated
        let onClock = isSimulated ? " (simulated)" : ""
        let remark = configs.contains(where: \.lackedCores) ? " (waited for cores)" : onClock
        let reached = configs.filter { $0.timeToTarget?.own.isLowerBound == false }.compactMap { config in
            config.timeToTarget?.speedUp.map { Figure.Point(Double(config.workers), $0.value, error: $0.standardError) }
        }
        var measured = CurveLook(color: color, dash: 0).curve("\(name): in time to target\(remark)", reached)
        measured.hasErrorBars = true
        let speeds = configs.compactMap { config in
            config.speedOverBaseline.map { Figure.Point(Double(config.workers), $0.value) }
        }
        let bounds = configs.filter { $0.timeToTarget?.own.isLowerBound == true }.compactMap { config in
            config.timeToTarget?.speedUp.map { Figure.Point(Double(config.workers), $0.value) }
        }
        var atMost = CurveLook(color: color).curve("\(name): in time to target, at most", bounds, style: .points)
        atMost.isUpperBound = true
        // An alternative may have only one N, where a dot for its rows per second would look like its result.
        let inRows = CurveLook(color: color, dash: 1).curve(
            "\(name): in rows/s", configs[0].isAlternative ? [] : speeds)
        return [measured, inRows, atMost].filter { !$0.points.isEmpty }
    }
}
