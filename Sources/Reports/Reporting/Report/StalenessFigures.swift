// Makes the figures on staleness. A figure without points is not shown.

import Measurement
import Platform
import Writers

extension ReportFigures {
    /// The groups, reduced to the runs that recorded tau.
    private var tauGroups: [RunGroup] { groups.compactMap { $0.filter(\.staleness.countsTau) } }

    /// The label of an axis of tau. In a paper, nothing else would show that the virtual clock has made the values.
    var tauLabel: String {
        tauGroups.flatMap(\.runs).allSatisfy(\.isSimulated) ? "simulated tau (updates)" : "tau (updates)"
    }

    /// The suffix for runs whose workers took turns on the cores.
    static var turnsLabel: String { ", more workers than cores" }

    private static func panel(of group: RunGroup) -> String {
        (group.knownWorkers.map { "N = \($0)" } ?? "workers not named")
            + (group.runs[0].workersTookTurns ? turnsLabel : "")
    }

    /// Mean tau against N, with a curve for each algorithm. Empty if no run had more than one worker.
    var stalenessByWorkers: Figure {
        let groups = tauGroups.filter { $0.knownWorkers != nil }
        // An axis needs two numbers, so for a single N it begins at one worker.
        let measured = Set(groups.map(\.workers))
        let counts = (measured.count == 1 ? measured.union([1]) : measured).sorted()
        // Leaves out synchronous algorithms, whose tau is always 0, unless there are no others.
        let stale = Set(groups.filter { $0.runs.contains { $0.staleness.all.mean > 0 } }.map(\.algorithm))
        var curves: [Figure.Curve] = []
        for series in groups.grouped(by: \.algorithm) where stale.isEmpty || stale.contains(series[0].algorithm) {
            curves += [false, true].compactMap { Self.meanTauCurve(of: series, tookTurns: $0) }
        }
        let reference = counts.map { Figure.Point(Double($0), Double($0 - 1)) }
        curves.append(Figure.Curve("N - 1", reference, color: Figure.Curve.grey, isDashed: true))
        // Check for a wide range of worker counts. On a linear axis, its powers of two would crowd at the left end.
        let labelsEachCount = counts.count <= 12
        let mostWorkers = counts.last ?? 0
        let isWide = labelsEachCount && mostWorkers >= 32 * (counts.first ?? 1)
        // A linear axis begins 2% of its length before the first count.
        let leftEnd = counts.first.map { Double($0) - 0.02 * Double(mostWorkers - $0) }
        var axis = isWide ? Figure.Axis("workers N", .logarithmic) : Figure.Axis("workers N", least: leftEnd)
        axis.tics = labelsEachCount ? counts.map(Double.init) : []
        var figure = Figure(
            "staleness-workers", title: "Mean staleness against the number of workers",
            caption: "The mean number of updates that a gradient missed."
                + (curves.flatMap(\.points).contains { $0.low != $0.high }
                    ? " Error bars are ± one standard error: across seeds, or within the run if there is only one."
                    : ""),
            x: axis, y: .init("mean " + tauLabel, isWide ? .logarithmicFromZero : .linear, least: 0),
            .curves(mostWorkers > 1 ? curves : []))
        figure.table = table(more: ["standardError"]) { staleness in
            [[staleness.all.mean, staleness.all.count, staleness.parts?.total.standardErrorUpdates]]
        }
        return figure
    }

    /// The mean tau against N for one algorithm; nil without points. Runs whose workers took turns on the cores have a
    /// curve of their own.
    private static func meanTauCurve(of series: [RunGroup], tookTurns: Bool) -> Figure.Curve? {
        let sorted = series.sorted { $0.workers < $1.workers }
        var points: [Figure.Point] = []
        for group in sorted where group.runs[0].workersTookTurns == tookTurns {
            guard let tau = group.mean(\.staleness.all.mean) else { continue }
            let error = tau.standardError ?? group.runs[0].staleness.parts?.total.standardErrorUpdates
            points.append(Figure.Point(Double(group.workers), tau.mean, error: error))
        }
        if points.isEmpty { return nil }
        var curve = series[0].seriesCurve(points, label: series[0].algorithm + (tookTurns ? turnsLabel : ""))
        if tookTurns { curve.dash += 1 }
        curve.hasErrorBars = true
        return curve
    }

    /// The share of updates whose staleness exceeds each tau, with a panel for each N.
    var stalenessTail: Figure {
        let groups = tauGroups
        let algorithms = groups.map(\.algorithm)
        func order(_ group: RunGroup) -> (Int, Int) { (group.workers, algorithms.firstIndex(of: group.algorithm) ?? 0) }
        let curves = groups.sorted { order($0) < order($1) }.map { group in
            var curve = group.seriesCurve(Self.tail(group.runs), style: .steps, label: group.algorithm)
            curve.panel = Self.panel(of: group)
            return curve
        }
        var figure = Figure(
            "staleness-tail", title: "Updates with a staleness above tau",
            caption: "The share of updates whose gradient missed more than tau updates by others, over all seeds.",
            x: .init(tauLabel, .logarithmicFromZero), y: .init("share of updates above tau", .logarithmic),
            .curves(curves.filter { !$0.points.isEmpty }))
        figure.table = table { $0.all.histogram.filter { $0.count == 2 }.map { [$0[0], $0[1]] } }
        return figure
    }

    /// A CSV with the columns `algorithm,workers,seed,tau,count`, followed by those in `more`. `lines` returns one
    /// run's lines without the first three fields.
    private func table(more: [String] = [], lines: (StalenessSummary) -> [[any CSVValue]]) -> String {
        tauGroups.reduce(into: CSVRow.text(["algorithm", "workers", "seed", "tau", "count"] + more)) { text, group in
            for run in group.runs {
                let head: [any CSVValue] = [group.algorithm, group.knownWorkers, run.settings.seed]
                for line in lines(run.staleness) { text += CSVRow.text(head + line) }
            }
        }
    }

    /// The distribution function of tau. Several worker counts get a panel each. A single one has marks at N - 1 and,
    /// for a single curve, at the mean.
    var stalenessDistribution: Figure {
        // Leave out runs without stale updates, unless there are no others. Each would be a single point in the corner.
        let stale = tauGroups.filter { $0.runs.contains { $0.staleness.all.max > 0 } }
        let groups = stale.isEmpty ? tauGroups : stale
        let workers = Set(groups.map(\.workers)).sorted()
        let curves =
            workers.count > 1
            ? workers.flatMap { count in groups.filter { $0.workers == count }.compactMap(Self.distributionInPanel) }
            : groups.compactMap(Self.distribution)
        let commonWorkers = workers.count == 1 ? groups[0].knownWorkers : nil
        var marks = commonWorkers.map { [Figure.Mark(Double($0 - 1), "N - 1 = \($0 - 1)")] } ?? []
        if curves.count == 1, let mean = groups[0].mean(\.staleness.all.mean)?.mean {
            marks.append(Figure.Mark(mean, "mean \(Quantity.number(mean))"))
        }
        // On a linear axis, a few interrupted updates with a huge tau would squeeze all others against the left end.
        let most = curves.compactMap { $0.points.last?.x }.max() ?? 0
        let medians = curves.compactMap { curve in curve.points.first { $0.y >= 0.5 }?.x }
        let isWide = most > 50 * max(1, medians.min() ?? 0)
        var figure = Figure(
            "staleness", title: "Staleness",
            caption: "The share of updates whose gradient missed at most tau updates by others.",
            x: .init(tauLabel, isWide ? .logarithmicFromZero : .linear, least: 0),
            y: .init("share of updates", least: 0), .curves(curves, marks: marks))
        // The CSV includes the runs that the drawing leaves out.
        figure.table =
            Figure(
                "staleness", title: "", caption: "", x: figure.x, y: figure.y,
                .curves(tauGroups.compactMap(Self.distribution))
            ).csv
        return figure
    }

    /// The distribution of tau / (N - 1), which shows many N in one panel.
    var scaledStaleness: Figure { scaled("staleness-scaled", "tau", of: \.all) }

    /// The same for `StalenessSummary.overlap`. Empty unless some workers have no lock.
    var scaledOverlap: Figure { scaled("overlap", "overlap", of: \.overlap) }

    /// A panel for each algorithm, with the distribution function of `quantity` / (N - 1) for each N. `histogram`
    /// selects the quantity's histogram.
    private func scaled(
        _ name: String, _ quantity: String, of histogram: (StalenessSummary) -> StalenessSummary.Distribution?
    ) -> Figure {
        let drawn = tauGroups.map { group in (group: group, seeds: group.runs.compactMap { histogram($0.staleness) }) }
            .filter { $0.group.workers > 1 && $0.seeds.contains { $0.max > 0 } }
        let workers = Set(drawn.map(\.group.workers)).sorted()
        func percentile(_ share: Double, _ seeds: [StalenessSummary.Distribution]) -> UInt64 {
            StalenessTable.percentiles([share], of: seeds.map { $0.histogram.filter { $0.count == 2 } })[0]
        }
        // The axis ends at the highest 99th percentile, clamped to 2...8, so that a few interrupted updates cannot
        // squeeze all others against the left end.
        let scaledP99s = drawn.map { Double(percentile(0.99, $0.seeds)) / Double($0.group.workers - 1) }
        let axisEnd = max(2, min(8, scaledP99s.max() ?? 0))
        var table = CSVRow.text(["algorithm", "workers", quantity, "scaled", "shareAtMost", "p99", "max"])
        var curves: [Figure.Curve] = []
        let ordered = drawn.grouped(by: \.group.algorithm).flatMap { $0.sorted { $0.group.workers < $1.group.workers } }
        for (group, seeds) in ordered {
            let others = Double(group.workers - 1)
            let unscaled = Self.distribution(seeds)
            let p99AndMax: [any CSVValue] = [percentile(0.99, seeds), percentile(1, seeds)]
            for point in unscaled {
                let value = UInt64(min(point.x, 0x1p63))  // The cap prevents an overflow.
                table += CSVRow.text([group.algorithm, group.workers, value, point.x / others, point.y] + p99AndMax)
            }
            let points = unscaled.map { Figure.Point($0.x / others, $0.y) }.filter { $0.x <= axisEnd }
            let countIndex = workers.firstIndex(of: group.workers) ?? 0
            let look = CurveLook(color: Figure.Curve.color(ofSeries: countIndex), dash: countIndex % 5)
            var curve = look.curve(
                "N = \(group.workers)", points + [Figure.Point(axisEnd, points.last?.y ?? 0)], style: .steps)
            curve.panel = group.algorithm
            curves.append(curve)
        }
        let simulated = drawn.allSatisfy { $0.group.runs.allSatisfy(\.isSimulated) } ? "simulated " : ""
        var figure = Figure(
            name, title: "Distribution of \(quantity) / (N - 1)",
            caption:
                "The share of updates up to each value, over all seeds. If N workers update in turn, all have the value 1.",
            x: .init("\(simulated)\(quantity) / (N - 1)", least: 0), y: .init("cumulative share", least: 0),
            .curves(curves))
        figure.table = table
        figure.panelColumns = figure.panels.count > 1 ? 2 : nil
        return figure
    }

    /// The distribution function of the merge delay of replicas.
    var mergeDelay: Figure {
        let groups = groups.compactMap { $0.filter { $0.staleness.counts == .mergeDelay } }
        return Figure(
            "merge-delay", title: "Merge delay of replicas",
            caption: "The share of updates that, when merged, had missed at most this many updates of other replicas.",
            x: .init("merge delay (updates)", .logarithmicFromZero, least: 0), y: .init("share of updates", least: 0),
            .curves(groups.compactMap(Self.distribution)))
    }

    private static func distribution(of group: RunGroup) -> Figure.Curve? {
        let points = distribution(group.runs.map(\.staleness.all))
        guard !points.isEmpty, let mean = group.mean(\.staleness.all.mean)?.mean else { return nil }
        let label = "\(group.label): mean \(Quantity.number(mean))"
        return group.curve(points, style: .steps, label: label)
    }

    /// The curve for the panel of the group's N, where one legend serves all panels.
    private static func distributionInPanel(of group: RunGroup) -> Figure.Curve? {
        guard let points = distribution(of: group)?.points else { return nil }
        var curve = group.seriesCurve(points, style: .steps, label: group.algorithm)
        curve.panel = Self.panel(of: group)
        return curve
    }

    /// The distribution function of tau for each server, from the first run of each group that has several servers.
    var stalenessPerServer: Figure {
        let servers = groups.flatMap { group in
            (group.runs[0].staleness.perServer ?? []).enumerated().map {
                (name: "\(group.label), server \($0)", tau: $1, hue: group.hue)
            }
        }
        let curves = zip(servers, CurveLook.all(hues: servers.map(\.hue))).map { server, look in
            look.curve(server.name, Self.distribution([server.tau]), style: .steps)
        }
        return Figure(
            "staleness-per-server", title: "Staleness at each server",
            caption: "Each server counts its own updates.",
            x: .init(tauLabel, least: 0), y: .init("share of updates", least: 0), .curves(curves))
    }

    var stalenessOverTime: Figure {
        let curves = groups.compactMap { group in
            let run = group.runs.first { $0.staleness.counts == .staleness }
            let points = (run?.staleness.overTime ?? []).compactMap { period in
                period.mean.map { Figure.Point(Double(period.updates), $0) }
            }
            return points.count > 1 ? group.curve(points, label: group.label) : nil
        }
        return Figure(
            "staleness-over-time", title: "Staleness over time",
            caption: "Mean tau of the updates since the previous point, for the first seed.",
            x: .init("updates", least: 0), y: .init("mean " + tauLabel, least: 0), .curves(curves))
    }

    /// For the first run of each group, a matrix of which workers delayed which, as means per update. A group is left
    /// out if its first run has no such matrix, or has more than 256 workers.
    var delays: [Figure] {
        let matrices = groups.compactMap { group in
            group.runs.first { $0.staleness.counts == .staleness }.flatMap { run in
                (2...256).contains(run.staleness.delayedBy?.count ?? 0) ? (group.label, run.staleness) : nil
            }
        }
        return matrices.enumerated().map { index, run in
            let (label, staleness) = run
            let rows = (staleness.delayedBy ?? []).map { $0.map { Double($0) } }
            let evenShare = Double(staleness.all.count) / Double(rows.count)
            let means = rows.enumerated().map { rank, row in
                let hasOwnCount = staleness.perWorker.indices.contains(rank)
                let workerUpdates = hasOwnCount ? Double(staleness.perWorker[rank].count) : evenShare
                // The matrix covers only a share of the recorded updates.
                let updates = workerUpdates * staleness.delayedByShare
                return row.map { updates > 0 ? $0 / updates : 0 }
            }
            func figure(_ rows: [[Double]]) -> Figure {
                Figure(
                    matrices.count > 1 ? "delays-\(index + 1)" : "delays", title: "Who delayed whom: " + label,
                    caption:
                        "Row i, column j: the mean number of worker j's updates that a gradient of worker i missed.",
                    x: .init("delaying worker"), y: .init("delayed worker"), .matrix(rows))
            }
            var drawn = figure(means)
            // The CSV keeps raw counts instead of means, because other programs rely on that format.
            drawn.table = figure(rows).csv
            return drawn
        }
    }

    // MARK: Distribution functions

    /// The cumulative number of updates at each value, over all `distributions`. A histogram has pairs [value, count].
    private static func sums(
        of distributions: [StalenessSummary.Distribution]
    ) -> [(value: Double, upTo: Double)] {
        var counts: [UInt64: Double] = [:]
        for pair in distributions.flatMap(\.histogram) where pair.count == 2 {
            counts[pair[0], default: 0] += Double(pair[1])
        }
        var sum = 0.0
        return counts.sorted { $0.key < $1.key }.map { value, count in
            sum += count
            return (Double(value), sum)
        }
    }

    /// The share of updates up to each value. Steps that are too small to see are merged.
    private static func distribution(_ distributions: [StalenessSummary.Distribution]) -> [Figure.Point] {
        let sums = sums(of: distributions)
        guard let total = sums.last?.upTo, total > 0 else { return [] }
        let smallestStep = 0.002
        var lastShare = -Double.infinity
        var points = [Figure.Point(0, sums[0].value == 0 ? sums[0].upTo / total : 0)]
        // The point with the largest value is always included.
        for (value, upTo) in sums where upTo / total - lastShare >= smallestStep || upTo == total {
            lastShare = upTo / total
            if value > 0 { points.append(Figure.Point(value, lastShare)) }
        }
        return points
    }

    /// The share of updates above each value. Empty if no update was stale.
    private static func tail(_ runs: [RunRecord]) -> [Figure.Point] {
        let sums = sums(of: runs.map(\.staleness.all))
        guard let last = sums.last, last.value > 0 else { return [] }
        var points = sums[0].value > 0 ? [Figure.Point(0, 1)] : []
        // Steps below 1 percent are merged, because they are too small to see. The last step ends at the largest value.
        for (value, upTo) in sums.dropLast() {
            let share = (last.upTo - upTo) / last.upTo
            let isVisible = points.isEmpty || share < 0.99 * points[points.count - 1].y
            if isVisible { points.append(Figure.Point(value, share)) }
        }
        return points + [Figure.Point(last.value, points[points.count - 1].y)]
    }
}
