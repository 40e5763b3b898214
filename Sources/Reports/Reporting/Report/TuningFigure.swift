// Draws the trials of the searches for step sizes.

internal import Measurement
internal import Platform

extension ReportFigures {
    /// The loss of each group's trials against its step size, with a curve for each variant. Empty if none was tuned.
    var tuning: Figure {
        let tuned = groups.compactMap { group in group.runs[0].tuning.map { (group: group, search: $0) } }
        let showsWorkers = Set(tuned.map(\.group.workers)).count > 1
        let searches = tuned.flatMap { group, search in
            search.trials.grouped(by: \.variant).map { (group: group, trials: $0) }
        }
        let curves = zip(searches, CurveLook.all(hues: searches.map(\.group.hue))).map { search, look in
            let (group, trials) = search
            // In the name of a schedule, `auto` stands for the initial step size.
            let variant = trials[0].variant.replacing("auto*", with: "").replacing("auto", with: "constant")
            var curve = look.curve(
                group.name.text(without: [Setting.stepSize.name, Setting.workers.name])
                    + (showsWorkers ? ", N = \(group.workers)" : "") + (variant.isEmpty ? "" : ", \(variant)"),
                trials.compactMap { trial in trial.objective.map { Figure.Point(trial.stepSize, $0) } })
            curve.divergedAt = trials.filter { $0.objective == nil }.map(\.stepSize)
            return curve
        }
        let loss = tuned.map(\.search.lossName).distinct.joined(separator: " or ")
        var x = Figure.Axis("step size", .logarithmic)
        var y = Figure.Axis("final " + loss)
        let sizes = tuned.flatMap(\.search.trials).map(\.stepSize).filter { $0.isNormal && $0 > 0 }
        // The labels are powers of two, about eight of them.
        if let leastExponent = sizes.min()?.exponent, let mostExponent = sizes.max()?.nextDown.exponent {
            let gap = (mostExponent - leastExponent) / 8 + 1
            x.tics = stride(from: leastExponent, through: mostExponent + gap, by: gap).map {
                Double(sign: .plus, exponent: $0, significand: 1)
            }
            x.ticNames = x.tics.map { Quantity.shortest($0, digits: 2) }
        }
        // Cap the axis, because trials that blew up would flatten the minima.
        let minima = curves.compactMap { $0.points.map(\.y).min() }
        if let low = minima.min(), let worst = minima.max(), let top = curves.flatMap(\.points).map(\.y).max(),
            low < top
        {
            // Above the worst minimum, leave room for half its size and for the spread of the minima.
            let cap = worst + abs(worst) / 2 + (worst - low)
            y.most = Figure.top(of: y, from: low, to: min(top, cap), curves: curves)
        }
        return Figure(
            "tuning", title: loss.asTitle + " against the step size",
            caption: "The trials with the first seed. The table has the step sizes that were chosen.", x: x, y: y,
            .curves(curves))
    }
}
