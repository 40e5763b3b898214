// Makes the figures of training runs, except those on staleness. A figure without points is not shown.

import Measurement

extension ReportFigures {
    /// Whether the runs have test rows.
    var hasTest: Bool { groups.first?.runs.first?.test != nil }

    /// A measure against an axis, such as `accuracy-epochs`.
    func figure(_ measure: ProgressMeasure, against axis: ProgressAxis) -> Figure {
        let target = target(of: measure)
        var curves = groups.map { $0.curve($0.curvePoints(axis, marksSamples: true, measure.value)) }
        let label = measure.label(hasTest: hasTest)
        // Fit the axes to the stable runs, because runs that blew up would flatten all other curves.
        let stable = zip(groups, curves).filter { group, _ in !group.runs.contains(where: \.blewUp) }.map(\.1)
        let hasBlownUp = stable.count < curves.count && stable.contains { !$0.points.isEmpty }
        let (y, note) = Self.verticalAxis(label, of: measure, curves: curves, stable: hasBlownUp ? stable : nil)
        // Use a logarithmic horizontal axis if the curves differ tenfold in length. A linear axis would squeeze the
        // shortest curves against its left end. The logarithmic one lacks x = 0, so two points are too few for it.
        let ends = (hasBlownUp ? stable : curves).compactMap(\.points.last?.x).filter { $0 > 0 }
        let differTenfold = (ends.max() ?? 0) >= 10 * (ends.min() ?? 1)
        let isWide = differTenfold && curves.allSatisfy { $0.points.count != 2 }
        let unit = axis.names.label + (axis == .iterations ? batchSizes : "")
        for (index, group) in groups.enumerated() {
            let places = target.map { group.crossings(of: $0, measure, axis).map(\.place) } ?? []
            curves[index].reachedAt = places.filter { $0 > 0 || !isWide }
        }
        var figure = Figure(
            "\(measure.rawValue)-\(axis.rawValue)", title: "\(label.asTitle) against \(axis.names.label)",
            caption: "The \(label) at each evaluation" + seedsNote + note + sampleNote,
            x: isWide ? .init(unit, .logarithmic) : .init(unit, least: 0), y: y, .curves(curves)
        )
        if let target, y.scale == .linear || target > 0 { figure.target = target }
        return figure
    }

    /// The vertical axis, and a sentence for the caption on what it cuts off. If some runs blew up, `stable` has the
    /// curves of the others.
    private static func verticalAxis(
        _ label: String, of measure: ProgressMeasure, curves: [Figure.Curve], stable: [Figure.Curve]?
    ) -> (axis: Figure.Axis, note: String) {
        let points = (stable ?? curves).flatMap(\.points)
        let scale = measure.falls ? Figure.Axis.Scale.fitting(points.map(\.y)) : .linear
        var y = Figure.Axis(label, scale)
        if stable != nil, measure.falls, let top = points.map({ $0.high ?? $0.y }).max(), top > 0 {
            y.most = (scale == .linear ? 1.2 : 10) * top
            return (y, " Curves that diverge leave the plot.")
        }
        if stable != nil, !measure.falls, let bottom = points.map({ $0.low ?? $0.y }).min() {
            return (Figure.Axis(label, least: bottom - 0.05), " Curves that diverge can leave the plot.")
        }
        if measure == .loss, scale == .linear, let top = topWithoutSpikes(of: curves) {
            y.most = top
            return (y, " Spikes leave the plot.")
        }
        if scale == .linear, let end = endWithoutInitialValue(of: curves, sign: measure.falls ? 1 : -1) {
            if measure.falls { y.most = end } else { y = Figure.Axis(label, least: end) }
            return (y, " The initial value is outside the plot.")
        }
        return (y, "")
    }

    /// The target value of a measure. If runs have different targets, this is the easiest one, because each run stops
    /// at its own.
    func target(of measure: ProgressMeasure) -> Double? {
        switch measure {
        case .loss: targetLoss ?? groups.compactMap { $0.runs[0].settings.targetLoss }.max()
        case .accuracy: groups.compactMap { $0.runs[0].targetAccuracy }.min()
        default: nil
        }
    }

    /// The top of a vertical axis that cuts off spikes; nil if there are none. A spike is more than twice as high as
    /// the first and last values of all curves.
    private static func topWithoutSpikes(of curves: [Figure.Curve]) -> Double? {
        let ends = curves.flatMap { [$0.points.first, $0.points.last] }.compactMap { $0.map { $0.high ?? $0.y } }
        guard let top = ends.max(), top > 0, curves.flatMap(\.points).contains(where: { $0.y > 2 * top }) else {
            return nil
        }
        // Do not cut if that would hide more than a tenth of a curve's points.
        let cut = 1.2 * top
        let hidesMuch = curves.contains { curve in curve.points.count { $0.y > cut } > max(1, curve.points.count / 10) }
        return hidesMuch ? nil : cut
    }

    /// A suffix for the label of an axis that counts updates. It warns if the runs have different batch sizes, and is
    /// otherwise empty.
    var batchSizes: String {
        let sizes = Set(groups.map { $0.runs[0].settings.batchSize }).sorted()
        return sizes.count < 2 ? "" : " (batch sizes differ: \(sizes[0]) to \(sizes[sizes.count - 1]))"
    }

    /// The end of a vertical axis that cuts off the initial value; nil to show whole curves. `sign` is 1 for the upper
    /// end, and -1 for the lower end.
    ///
    /// The initial value can squeeze the differences between curves into a thin strip. It is cut off only if that hides
    /// at most the first tenth of any curve. All later points and their bands stay inside the frame.
    private static func endWithoutInitialValue(of curves: [Figure.Curve], sign: Double) -> Double? {
        let drawn = curves.map(\.points).filter { $0.count > 1 }
        let trained = drawn.flatMap { $0.dropFirst() }.flatMap { [sign * ($0.low ?? $0.y), sign * ($0.high ?? $0.y)] }
        let hidesLittle = drawn.allSatisfy { 10 * $0[1].x <= $0[$0.count - 1].x }
        guard drawn.count > 1, hidesLittle, let low = trained.min(), let high = trained.max() else { return nil }
        let spread = high - low
        // Cut if an initial value is more than one spread beyond the later values, which must not all be alike.
        let startsFarOut = drawn.contains { sign * $0[0].y > 2 * high - low }
        guard startsFarOut, spread > 1e-4 * abs(high) else { return nil }
        return sign * (high + 0.2 * spread)
    }

    /// The figure of the consensus distance: how far the workers' models are apart.
    var consensus: Figure {
        Figure(
            "consensus", title: "Consensus distance",
            caption: "The mean squared distance of the workers' models from their mean" + seedsNote,
            x: .init("epochs", least: 0), y: .init("consensus distance", .logarithmic),
            .curves(groups.map { $0.curve($0.curvePoints(.epochs, \.consensusDistance)) }))
    }

    private var sampleNote: String {
        let sampled = groups.flatMap { $0.runs.filter { $0.isSampled($0.points[0]) } }
        guard let rows = sampled.first?.sampledRows else { return "" }
        let which =
            sampled.contains { $0.isSampled($0.points[$0.points.count - 1]) } ? "Points" : "Points before the last"
        return " \(which) are estimated from \(Quantity.grouped(rows)) of the rows."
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
            curves.append(Figure.Curve("as predicted", line, color: Figure.Curve.grey, isDashed: true))
        }
        return Figure(
            "predictions", title: "Seconds per iteration, predicted and measured",
            caption: "Time of an iteration: the switch model's prediction and the measurement. On the line both agree.",
            x: .init("predicted seconds", .logarithmic), y: .init("measured seconds", .logarithmic), .curves(curves))
    }
}

extension RunRecord {
    /// Whether the run diverged, or ended with a hundred times its initial loss.
    fileprivate var blewUp: Bool { status == .diverged || (points.last?.loss ?? 0) > 100 * (points.first?.loss ?? 0) }
}
