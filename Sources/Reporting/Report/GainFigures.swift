// Makes the figures that show the gain from more workers and from codecs. Any thread may use this code.

import Measurement
import Platform

extension RunGroup {
    /// The speed-up of each seed that has a time to the target loss. The baseline is the fastest single worker; in
    /// older records it is a single worker of the same algorithm.
    var speedUps: [RunRecord.SpeedUp] {
        runs.compactMap { $0.speedUpOverFastest ?? $0.speedUp }.filter { $0.inTimeToLoss != nil }
    }

    /// The mean speed-up over one worker in reaching the target loss; nil if a run has diverged.
    var speedUp: Estimate? { summary.divergedRuns > 0 ? nil : Estimate(any: speedUps.compactMap(\.inTimeToLoss)) }

    /// The marks that are printed with `speedUp`, such as ">" if it is only a lower bound. Empty if none is needed.
    var speedUpMarks: String { speedUps.boundMark + speedUps.missMark + Quantity.some(speedUps.count, of: runs.count) }
}

extension ReportFigures {
    /// The speed-up against N. Empty unless the runs have a baseline of one worker.
    var speedUp: Figure {
        let series = groups.series(without: [Setting.workers.name]).map { $0.groups.sorted { $0.workers < $1.workers } }
        var curves = series.compactMap { groups -> Figure.Curve? in
            let drawn = groups.filter { !$0.runs[0].workersTookTurns && $0.speedUp != nil }
            let points = drawn.compactMap { group in
                group.speedUp.map { Figure.Point(Double(group.workers), $0.mean, error: $0.standardError) }
            }
            guard points.contains(where: { $0.x > 1 }) else { return nil }
            var curve = groups[0].seriesCurve(points, label: groups[0].algorithm)
            (curve.hasErrorBars, curve.pointNames) = (true, drawn.map(\.speedUpMarks))
            return curve
        }
        let counts = Set(curves.flatMap(\.points).map(\.x)).sorted()
        let baselines = groups.flatMap(\.speedUps).baselines
        let fastest = StalenessSpeedUps.fastest(among: groups.flatMap(\.runs)).map {
            " The fastest run is \($0.run.variantName) with N = \($0.run.settings.workers)."
        }
        let meaning =
            baselines.isEmpty
            ? "How many times as fast as one worker of the same algorithm N workers reach its final loss."
            : "How many times as fast as the fastest single worker (\(baselines)) each run reaches one loss.\(fastest ?? "")"
        curves.append(
            Figure.Curve(
                baselines.isEmpty ? "one worker" : "fastest single worker", counts.map { Figure.Point($0, 1) },
                color: 7, isDashed: true))
        var (x, y) = (Figure.Axis("workers N", .logarithmic), Figure.Axis("speed-up in time to the loss", .logarithmic))
        x.tics = counts.count <= 12 ? counts : []
        y.tics = (-3...3).flatMap { power in [1.0, 2, 5].compactMap { Double("\($0)e\(power)") } }
        let isComplete = groups.allSatisfy { $0.speedUp != nil && !$0.runs[0].workersTookTurns }
        let marks = curves.flatMap(\.pointNames).joined()
        var figure = Figure(
            "speed-up", title: "Speed-up against the number of workers",
            caption: meaning
                + (curves.flatMap(\.points).contains { $0.low != nil } ? " Error bars are ± one standard error." : "")
                + (isComplete ? "" : " Runs without a time, or with more workers than cores, are left out.")
                + (marks.contains("!") ? " A run with \(StalenessSpeedUps.missNote)." : "")
                + (marks.contains { "<>~".contains($0) }
                    ? " < and > mark bounds: evaluations were too far apart." : ""),
            x: x, y: y, .curves(curves))
        figure.hasMarksInTable = !marks.isEmpty
        if marks.contains("!") { figure.heading = StalenessSpeedUps.missNote }
        return figure
    }

    /// The benchmark's row for each codec at the largest vector size, with the highest break-even bandwidth first.
    var breakEvenRows: [(codec: String, ratio: Double, gigabits: Double)] {
        let found = records.map { $0.content.totals ?? $0.content.rows ?? [] }
            .map { $0.filter { $0.breakEvenBytesPerSecond ?? 0 > 0 } }.filter { !$0.isEmpty }
        guard found.count == 1, let largest = found[0].map(\.bytes).max() else { return [] }
        return found[0].filter { $0.bytes == largest }.map { row in
            (
                row.givenCodec ?? row.codec ?? "", row.bytes / (row.encodedBytes ?? row.bytes),
                8 * (row.breakEvenBytesPerSecond ?? 0) / 1e9
            )
        }.sorted { $0.2 > $1.2 }
    }

    var breakEven: Figure {
        let curves = breakEvenRows.enumerated().map { index, row in
            var curve = Figure.Curve(
                row.codec, [Figure.Point(row.ratio, row.gigabits)], color: Figure.Curve.color(ofSeries: index))
            (curve.hasMarkers, curve.dash) = (true, index % 5)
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
