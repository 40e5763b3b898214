// Groups runs that differ only in their seeds, and averages their metrics.

import Measurement
import Platform

/// An x axis for figures of a run over time.
enum ProgressAxis: String, CaseIterable {
    case epochs, iterations, seconds
    case virtualSeconds = "virtual-seconds"
    case bytes

    /// `label` appears on the axis and on the button that selects it. `column` appears in table headers.
    var names: (label: String, column: String) {
        switch self {
        case .epochs: ("epochs", "epochs")
        case .iterations: ("iterations", "iterations")
        case .seconds: ("seconds of training", "time")
        case .virtualSeconds: ("modelled seconds", "modelled time")
        case .bytes: ("megabytes sent by all workers", "MB sent")
        }
    }

    /// A value for the page's table, with its unit if the header has none.
    func text(_ value: Double, digits: Int) -> String {
        self == .seconds || self == .virtualSeconds ? Quantity.seconds(value) : Quantity.number(value, digits: digits)
    }

    /// The position of an evaluation on the axis; nil if the run did not record this quantity.
    func value(_ point: TrainingPoint, of run: RunRecord) -> Double? {
        let isModelled = run.exchange.map { $0.clock != "native" && $0.clock != "mpi" } ?? false
        switch self {
        case .epochs: return point.epoch
        case .iterations: return Double(point.updates)
        case .seconds: return isModelled ? nil : point.seconds
        case .virtualSeconds: return isModelled ? point.seconds : nil
        case .bytes:
            let bytes = run.exchange?.bytesPerIteration ?? 0
            return bytes > 0 ? point.bytesSent.map { Double($0) / 1e6 } : nil
        }
    }
}

/// A mean with its standard error.
typealias Estimate = RunSummary.Figure

/// Runs that differ only in their seeds.
struct RunGroup {
    /// The algorithm and its codec, without N. The network, other settings and the file name are added if they differ
    /// between groups.
    let algorithm: String
    let name: SeriesName
    /// The indices of the group's runs among the runs of all records.
    let runIndices: [Int]
    /// The colour, dash and shade of the curve across worker counts, which joins all groups with this `algorithm`.
    private var seriesLook = CurveLook(color: 0)
    /// The colour, dash and shade of this group's own curves. No other group has the same combination.
    private var ownLook = CurveLook(color: 0)
    /// The colour of the group's algorithm, regardless of its settings.
    private(set) var hue = 0
    private(set) var summary: RunSummary

    var workers: Int { summary.workers }
    /// N; nil for the record of a log that names no workers.
    var knownWorkers: Int? { runs[0].settings.knownWorkers }
    /// The runs that the summary includes. Interrupted runs are left out, as described in `RunSummary`.
    var runs: [RunRecord] { summary.runs }

    var label: String { algorithm + (knownWorkers.map { ", N = \($0)" } ?? "") }

    /// The key by which runs are grouped. If a seed occurs twice, `repetition` puts the second run into another group.
    private struct GroupKey: Hashable {
        let series: SeriesKey
        let file: String?
        var repetition = 0
    }

    /// Groups the runs of all records, in order of first appearance.
    static func all(_ records: [StoredRecord]) -> [RunGroup] {
        let runs = separatingWitnesses(records.flatMap(\.runs))
        let files = zip(records, StoredRecord.shortNames(of: records)).flatMap { record, name in
            record.runs.map { _ in name }
        }
        let settings = records.flatMap(RunSettings.all)
        var names = SeriesNaming.names(of: runs, settings)
        addFiles(files, to: &names, of: runs)
        let keys = groupKeys(of: runs, settings, names)
        var groups = Array(runs.indices).grouped { keys[$0] }.map { indices in
            RunGroup(name: names[indices[0]], runIndices: indices, runs: indices.map { runs[$0] })
        }
        setLooks(of: &groups)
        return groups
    }

    /// Adds the file to the names of a series if two files have one of its runs with the same N and seed. Each file
    /// then gets a group of its own. All arrays have one element per run.
    private static func addFiles(_ files: [String], to names: inout [SeriesName], of runs: [RunRecord]) {
        let series = names.map { $0.text(without: [Setting.workers.name]) }
        let bySeed = Dictionary(grouping: runs.indices) {
            "\(series[$0]) \(runs[$0].settings.workers) \(runs[$0].settings.seed)"
        }
        let inSeveralFiles = bySeed.values.filter { indices in Set(indices.map { files[$0] }).count > 1 }
        let ambiguous = Set(inSeveralFiles.map { series[$0[0]] })
        for index in runs.indices where ambiguous.contains(series[index]) { names[index].file = files[index] }
    }

    /// The key of each run. Runs without an identity are grouped by their names, even if a seed occurs twice.
    private static func groupKeys(of runs: [RunRecord], _ settings: [RunSettings], _ names: [SeriesName]) -> [GroupKey]
    {
        var keys: [GroupKey] = []
        var seeds: [GroupKey: Set<UInt64>] = [:]
        for (index, run) in runs.enumerated() {
            let byIdentity = SeriesKey(run, settings[index])
            let name = names[index].text(without: [Setting.workers.name])
            let byName = SeriesKey(named: name, workers: run.settings.workers)
            var key = GroupKey(series: byIdentity ?? byName, file: names[index].file)
            if byIdentity != nil {
                while !seeds[key, default: []].insert(run.settings.seed).inserted { key.repetition += 1 }
            }
            keys.append(key)
        }
        return keys
    }

    /// Assigns the look of each group's curves. Each variant has a colour, and each N a dash pattern, unless there are too many.
    private static func setLooks(of groups: inout [RunGroup]) {
        let hues = AlgorithmColors.hues(of: groups.map { $0.runs[0].settings.algorithmName })
        let series = Array(groups.indices).grouped { groups[$0].algorithm }
        let seriesHues = series.map { hues[$0[0]] }
        let seriesLooks = CurveLook.all(hues: seriesHues)
        let usualLooks = CurveLook.all(hues: hues)
        let workerCounts = groups.map(\.workers).distinct
        let keepsHues = CurveLook.fit(hues)
        for (seriesIndex, members) in series.enumerated() {
            let sameHue = series.indices.filter { seriesHues[$0] == seriesHues[seriesIndex] }
            let shade = sameHue.firstIndex(of: seriesIndex) ?? 0
            for index in members {
                let countIndex = workerCounts.firstIndex(of: groups[index].workers) ?? 0
                groups[index].hue = hues[index]
                groups[index].seriesLook = seriesLooks[seriesIndex]
                // There are 7 colours, 5 dash patterns and 3 shades. Where these are enough, give each worker count its
                // own dash pattern or its own colour.
                groups[index].ownLook =
                    switch (keepsHues, series.count, workerCounts.count) {
                    case (_, 2...7, 2...5): CurveLook(color: seriesLooks[seriesIndex].color, dash: countIndex)
                    case (true, _, 2...5) where sameHue.count <= 3:
                        CurveLook(color: hues[index], dash: countIndex, shade: shade)
                    case (false, ...5, 2...7): CurveLook(color: countIndex, dash: seriesIndex)
                    default: usualLooks[index]
                    }
            }
        }
    }

    /// Separates runs of a host program that seem to be repetitions of one experiment, but are not. Each such run
    /// records a witness, which is a fingerprint of its first steps. If the witnesses within a series differ, they are
    /// added to the runs' identities.
    private static func separatingWitnesses(_ runs: [RunRecord]) -> [RunRecord] {
        let witnesses = runs.map(\.witness)
        var separated = runs
        for seeds in Dictionary(grouping: runs.indices, by: { runs[$0].identity?.series }).values {
            guard Set(seeds.compactMap { witnesses[$0] }).count > 1 else { continue }
            for index in seeds { separated[index].identity?[Setting("witness")] = witnesses[index] }
        }
        return separated
    }

    private init(name: SeriesName, runIndices: [Int], runs: [RunRecord]) {
        algorithm = name.text(without: [Setting.workers.name])
        self.name = name
        self.runIndices = runIndices
        summary = RunSummary(ofAll: runs)
    }

    /// The group with those of its runs that `isIncluded` accepts; nil if there are none.
    func filter(_ isIncluded: (RunRecord) -> Bool) -> RunGroup? {
        let included = runs.filter(isIncluded)
        if included.isEmpty { return nil }
        var group = self
        if included.count < runs.count { group.summary = RunSummary(ofAll: included) }
        return group
    }

    /// Makes a curve in this group's own look. Default for `label`: the group's label.
    func curve(_ points: [Figure.Point], style: Figure.Curve.Style = .line, label: String? = nil) -> Figure.Curve {
        ownLook.curve(label ?? self.label, points, style: style)
    }

    /// A curve in the colour of the algorithm, for figures that show N on an axis or in panels.
    func seriesCurve(_ points: [Figure.Point], style: Figure.Curve.Style = .line, label: String) -> Figure.Curve {
        seriesLook.curve(label, points, style: style)
    }

    /// The mean of `metric` over the runs, with a point for each evaluation that all runs have. The error range is
    /// ± one standard error. With `marksSamples`, points that were estimated from a sample of the rows are marked.
    func curvePoints(
        _ axis: ProgressAxis, marksSamples: Bool = false, _ metric: (TrainingPoint) -> Double?
    ) -> [Figure.Point] {
        var pointsByRun = runs.map(\.evaluations)
        // Keep only the epochs that all seeds evaluated. The default evaluation schedule depends on measured times, so
        // it can differ between seeds.
        if Set(runs.map(\.epochsPerEvaluation)).count > 1 {
            let epochsByRun = pointsByRun.map { Set($0.map(\.epoch)) }
            func isInAllRuns(_ point: TrainingPoint) -> Bool { epochsByRun.allSatisfy { $0.contains(point.epoch) } }
            pointsByRun = pointsByRun.map { $0.filter(isInAllRuns) }
        }
        let count = pointsByRun.map(\.count).min() ?? 0
        return (0..<count).compactMap { index in
            let positions = zip(runs, pointsByRun).compactMap { run, points in axis.value(points[index], of: run) }
            let heights = pointsByRun.compactMap { metric($0[index]) }.filter(\.isFinite)
            guard positions.count == runs.count, heights.count == runs.count else { return nil }
            let height = Estimate(heights)
            var point = Figure.Point(Double.mean(of: positions), height.mean, error: height.standardError)
            point.isSampled = marksSamples && zip(runs, pointsByRun).contains { $0.isSampled($1[index]) }
            return point
        }
    }

    /// The mean over the runs that have a finite value; nil if none has.
    func mean(_ value: (RunRecord) -> Double?) -> Estimate? {
        Estimate(any: runs.compactMap(value).filter(\.isFinite))
    }

    /// The mean position on `axis` at which the runs first reached `loss`, and how many did; nil if none did.
    /// `isBound` says that evaluations were so far apart that the position is only an upper bound.
    func untilLoss(_ loss: Double, _ axis: ProgressAxis) -> (estimate: Estimate, runs: Int, isBound: Bool)? {
        let reached = crossings(of: loss, .loss, axis)
        return Estimate(any: reached.map(\.place)).map { ($0, reached.count, reached.contains(where: \.isBound)) }
    }

    /// The position on `axis` at which each run first reached `target`, if it did.
    func crossings(of target: Double, _ measure: ProgressMeasure, _ axis: ProgressAxis) -> [(
        place: Double, isBound: Bool
    )] {
        func isMet(_ value: Double) -> Bool { measure.falls ? value <= target : value >= target }
        return runs.compactMap { run in
            guard let crossing = run.crossing(where: { measure.value($0).map(isMet) ?? false }) else { return nil }
            return axis.value(crossing.after, of: run).map { ($0, crossing.isBound) }
        }
    }

    /// The result of `untilLoss` as a table cell.
    func text(untilLoss loss: Double, _ axis: ProgressAxis) -> String? {
        untilLoss(loss, axis).map {
            ($0.isBound ? "< " + axis.text($0.estimate.mean, digits: 4) : $0.estimate.text(axis.text))
                + Quantity.some($0.runs, of: runs.count)
        }
    }
}

extension [RunGroup] {
    /// The sets of groups that differ only in the settings `omitted`, in order of first appearance.
    func series(without omitted: Set<String>) -> [(name: String, groups: [RunGroup])] {
        let names = map { $0.name.text(without: omitted) }
        let members = Dictionary(grouping: indices) { names[$0] }
        return names.distinct.map { name in (name, members[name, default: []].map { self[$0] }) }
    }
}
