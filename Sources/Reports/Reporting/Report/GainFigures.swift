// Makes the figures that show the gain from more workers and from codecs.

import Measurement
import Platform

extension ReportFigures {
    /// The rows per second over those of one worker, against N. Empty unless the runs have such a baseline.
    var speedUp: Figure {
        speedUpFigure(
            "speed-up", title: "Speed-up against the number of workers", label: "speed-up in rows per second",
            caption: "Rows per second, over those of one undisturbed worker of the same algorithm. "
                + "Error bars are ± one standard error."
        ) { line in
            line.speedUp.map { Figure.Point(Double(line.workers), $0.value, error: $0.standardError) }
        }
    }

    /// The speed-up in the time to the loss of one worker. Empty unless several seeds show its spread.
    var speedUpToLoss: Figure {
        speedUpFigure(
            "speed-up-to-loss", title: "Speed-up to the loss of one worker", label: "speed-up in time to the loss",
            caption: "How many times as fast as one worker of the same algorithm N workers reach its final loss. "
                + "Points are medians, and bars span all seeds. An N is left out unless each seed has a time."
        ) { line in
            guard let gains = line.speedUpsToLoss?.sorted(), let median = gains.midpointMedian else { return nil }
            return Figure.Point(Double(line.workers), median, low: gains.first, high: gains.last)
        }
    }

    private func speedUpFigure(
        _ name: String, title: String, label: String, caption: String, point: (StudiedLine) -> Figure.Point?
    ) -> Figure {
        var curves = groups.series(without: [Setting.workers.name]).compactMap { _, groups -> Figure.Curve? in
            let drawn = groups.filter { !$0.runs[0].workersTookTurns }.sorted { $0.workers < $1.workers }
            let points = drawn.compactMap { point(StudiedLine($0.runs)) }
            guard points.contains(where: { $0.x > 1 }) else { return nil }
            var curve = groups[0].seriesCurve(points, label: groups[0].algorithm)
            curve.hasErrorBars = true
            return curve
        }
        let counts = Set(curves.flatMap(\.points).map(\.x)).sorted()
        curves.append(Figure.Curve("one worker", counts.map { Figure.Point($0, 1) }, color: 7, isDashed: true))
        var x = Figure.Axis("workers N", .logarithmic)
        var y = Figure.Axis(label, .logarithmic)
        x.tics = counts.count <= 12 ? counts : []
        y.tics = (-3...3).flatMap { power in [1.0, 2, 5].compactMap { Double("\($0)e\(power)") } }
        let omission =
            groups.contains { $0.runs[0].workersTookTurns } ? " Runs with more workers than cores are left out." : ""
        return Figure(name, title: title, caption: caption + omission, x: x, y: y, .curves(curves))
    }

    /// The benchmark's row for each codec at the largest vector size, with the highest break-even bandwidth first.
    var breakEvenRows: [(codec: String, ratio: Double, gigabits: Double, error: Double)] {
        let found = records.map { $0.content.totals ?? $0.content.rows ?? [] }
            .map { $0.filter { $0.breakEvenBytesPerSecond ?? 0 > 0 } }.filter { !$0.isEmpty }
        guard found.count == 1, let largest = found[0].map(\.bytes).max() else { return [] }
        return found[0].filter { $0.bytes == largest }.map { row in
            (
                row.givenCodec ?? row.codec ?? "", row.ratio ?? row.bytes / (row.encodedBytes ?? row.bytes),
                8 * (row.breakEvenBytesPerSecond ?? 0) / 1e9, row.relativeSquaredError ?? 0
            )
        }.sorted { $0.2 > $1.2 }
    }

    var breakEven: Figure {
        let rows = breakEvenRows
        // The best codecs pay on the fastest links, among those whose error is smaller than the vector.
        let best = rows.filter { $0.error < 1 }.prefix(4).map(\.codec)
        let curves = rows.enumerated().map { index, row in
            var curve = Figure.Curve(
                row.codec, [Figure.Point(row.ratio, row.gigabits)], color: Figure.Curve.color(ofSeries: index))
            curve.hasMarkers = true
            curve.dash = index % 5
            curve.isMinor = rows.count > Figure.Curve.mostInKey && !best.contains(row.codec)
            return curve
        }
        return Figure(
            "codec-break-even", title: "The bandwidth below which each codec pays",
            caption:
                "On a slower link, encoding, sending and decoding a vector take less time than sending it as it is.",
            x: .init("times fewer bytes", .logarithmic), y: .init("break-even bandwidth (Gbit/s)", least: 0),
            .curves(curves))
    }
}
