// Makes the figures of training runs, except those on staleness. A figure without points is not shown. Any thread may
// use it.

import Measurement

extension ReportFigures {
    func loss(against axis: ProgressAxis) -> Figure {
        let hasTest = groups.first?.runs.first?.test != nil
        let curves = groups.map { $0.curve($0.curvePoints(axis, \.loss)) }
        var y = Figure.Axis(hasTest ? "test loss" : "loss")
        y.most = Self.top(of: curves)
        return Figure(
            "loss-" + axis.rawValue, title: "Loss against " + axis.names.label,
            caption: "The mean loss on the \(hasTest ? "test" : "training") rows" + seedsNote
                + (y.most == nil ? "" : " The initial loss is above the plot."),
            x: .init(axis.names.label, least: 0), y: y, .curves(curves))
    }

    /// The upper end of an axis that leaves out the initial loss; nil to show whole curves.
    ///
    /// The initial loss can squeeze the differences between curves into a thin strip. It is left out only if that cuts
    /// no more than the first tenth of any curve. All later points and their bands stay inside the frame.
    private static func top(of curves: [Figure.Curve]) -> Double? {
        let drawn = curves.map(\.points).filter { $0.count > 1 }
        let trained = drawn.flatMap { $0.dropFirst() }
        guard drawn.count > 1, drawn.allSatisfy({ 10 * $0[1].x <= $0[$0.count - 1].x }),
            let low = trained.map({ $0.low ?? $0.y }).min(), let high = trained.map({ $0.high ?? $0.y }).max(),
            high - low > 1e-4 * high, drawn.contains(where: { $0[0].y > 2 * high - low })
        else { return nil }
        return high + 0.2 * (high - low)
    }

    /// The distance between the workers' models.
    var consensus: Figure {
        Figure(
            "consensus", title: "Consensus distance",
            caption: "The mean squared distance of the workers' models from their mean" + seedsNote,
            x: .init("epochs", least: 0), y: .init("consensus distance", .logarithmic),
            .curves(groups.map { $0.curve($0.curvePoints(.epochs, \.consensusDistance)) }))
    }

    private var seedsNote: String {
        groups.contains { $0.runs.count > 1 }
            ? ", averaged over seeds up to the end of the shortest run. The band is ± one standard error." : "."
    }

    /// The measured time of an iteration against the predicted one.
    var predictions: Figure {
        var curves = groups.map { group in
            let exchanges = group.runs.compactMap(\.exchange)
            return group.curve(
                exchanges.compactMap { exchange in
                    exchange.predictedSecondsPerIteration.map { Figure.Point($0, exchange.secondsPerIteration) }
                }, style: .points)
        }
        let all = curves.flatMap(\.points).flatMap { [$0.x, $0.y] }.filter { $0 > 0 }
        if let least = all.min(), let most = all.max() {
            let line = [least / 1.2, most * 1.2].map { Figure.Point($0, $0) }
            curves.append(Figure.Curve("as predicted", line, color: 7, isDashed: true))
        }
        return Figure(
            "predictions", title: "Seconds per iteration, predicted and measured",
            caption: "Time of an iteration: the switch model's prediction and the measurement. On the line both agree.",
            x: .init("predicted (s)", .logarithmic), y: .init("measured (s)", .logarithmic), .curves(curves))
    }
}
