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
    let places: [Int]
    /// The colour, dash and shade of the curve across worker counts, which joins all groups with this `algorithm`.
    private var seriesLine = CurveLook(color: 0)
    /// The colour, dash and shade of this group's own curves. No other group has the same combination.
    private var line = CurveLook(color: 0)
    /// The colour of the group's algorithm, regardless of its settings.
    private(set) var hue = 0
    private(set) var summary: RunSummary

    var workers: Int { summary.workers }
    var knownWorkers: Int? { runs[0].settings.knownWorkers }
    /// The runs that the summary includes. Interrupted runs are left out, as described in `RunSummary`.
    var runs: [RunRecord] { summary.runs }

    var label: String { algorithm + (knownWorkers.map { ", N = \($0)" } ?? "") }

    /// The key by which runs are grouped. If a seed occurs twice, `repetition` puts the second run into another group.
    private struct Pool: Hashable {
        let series: SeriesKey
        let file: String?
        var repetition = 0
    }

    /// Groups the runs of all records, in order of first appearance.
    ///
    /// Two files may have a run with the same settings and the same seed. Such runs do not count as repetitions, and
    /// each file gets a group of its own.
    static func all(_ records: [StoredRecord]) -> [RunGroup] {
        let runs = separatingWitnesses(records.flatMap(\.runs))
        let files = zip(records, StoredRecord.shortNames(of: records)).flatMap { record, name in
            record.runs.map { _ in name }
        }
        let settings = records.flatMap(RunSettings.all)
        var names = SeriesNaming.names(of: runs, settings)
        let series = names.map { $0.text(without: [Setting.workers.name]) }
        let bySeed = Dictionary(grouping: runs.indices) {
            "\(series[$0]) \(runs[$0].settings.workers) \(runs[$0].settings.seed)"
        }
        let repeatedAcrossFiles = Set(
            bySeed.values.filter { Set($0.map { files[$0] }).count > 1 }.map { series[$0[0]] })
        var members: [[Int]] = []
        var pools: [Pool: Int] = [:]
        var seeds: [Pool: Set<UInt64>] = [:]
        for (number, run) in runs.enumerated() {
            if repeatedAcrossFiles.contains(series[number]) { names[number].file = files[number] }
            let algorithm = names[number].text(without: [Setting.workers.name])
            let key = SeriesKey(run, settings[number])
            let keyFromName = SeriesKey(named: algorithm, workers: run.settings.workers)
            var pool = Pool(series: key ?? keyFromName, file: names[number].file)
            while key != nil && !seeds[pool, default: []].insert(run.settings.seed).inserted { pool.repetition += 1 }
            let index = pools[pool] ?? pools.count
            pools[pool] = index
            if index == members.count { members.append([]) }
            members[index].append(number)
        }
        var groups = members.map { numbers in
            let name = names[numbers[0]]
            return RunGroup(
                algorithm: name.text(without: [Setting.workers.name]), name: name, places: numbers,
                runs: numbers.map { runs[$0] })
        }
        setLooks(of: &groups)
        return groups
    }

    /// Assigns the look of each group's curves. Each algorithm has one hue, and its curves differ in shade and dash,
    /// unless there are too many.
    private static func setLooks(of groups: inout [RunGroup]) {
        let hues = AlgorithmColors.hues(of: groups.map { $0.runs[0].settings.algorithmName })
        let series = Array(groups.indices).grouped { groups[$0].algorithm }
        let seriesHues = series.map { hues[$0[0]] }
        let seriesLines = CurveLook.all(hues: seriesHues)
        let lines = CurveLook.all(hues: hues)
        let counts = groups.map(\.workers).distinct
        let keepsHues = CurveLook.fit(hues)
        for (number, members) in series.enumerated() {
            let variants = series.indices.filter { seriesHues[$0] == seriesHues[number] }
            for index in members {
                let countIndex = counts.firstIndex(of: groups[index].workers) ?? 0
                groups[index].hue = hues[index]
                groups[index].seriesLine = seriesLines[number]
                // There are 7 colours, 5 dash patterns and 3 shades. Where these are enough, give each worker count its
                // own dash pattern or its own colour.
                groups[index].line =
                    switch (keepsHues, series.count, counts.count) {
                    case (true, _, 2...5) where variants.count <= 3:
                        CurveLook(color: hues[index], dash: countIndex, shade: variants.firstIndex(of: number) ?? 0)
                    case (false, 2...7, ...5): CurveLook(color: number, dash: countIndex)
                    case (false, ...5, ...7): CurveLook(color: countIndex, dash: number)
                    default: lines[index]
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

    private init(algorithm: String, name: SeriesName, places: [Int], runs: [RunRecord]) {
        self.algorithm = algorithm
        self.name = name
        self.places = places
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
        line.curve(label ?? self.label, points, style: style)
    }

    /// A curve in the colour of the algorithm, for figures that show N on an axis or in panels.
    func seriesCurve(_ points: [Figure.Point], style: Figure.Curve.Style = .line, label: String) -> Figure.Curve {
        seriesLine.curve(label, points, style: style)
    }

    /// The mean of the metric `figure` over the runs, with a point for each evaluation that all runs have. The error
    /// range is ± one standard error. With `isOfRows`, points that were estimated from a sample of the rows are marked.
    func curvePoints(_ axis: ProgressAxis, isOfRows: Bool = false, _ figure: (TrainingPoint) -> Double?) -> [Figure
        .Point]
    {
        var points = runs.map(\.evaluations)
        // Keep only the epochs that all seeds evaluated. The default evaluation schedule depends on measured times, so
        // it can differ between seeds.
        if Set(runs.map(\.epochsPerEvaluation)).count > 1 {
            let epochs = points.map { Set($0.map(\.epoch)) }
            points = points.map { $0.filter { point in epochs.allSatisfy { $0.contains(point.epoch) } } }
        }
        let count = points.map(\.count).min() ?? 0
        return (0..<count).compactMap { index in
            let places = zip(runs, points).compactMap { axis.value($1[index], of: $0) }
            let heights = points.compactMap { figure($0[index]) }.filter(\.isFinite)
            guard places.count == runs.count, heights.count == runs.count else { return nil }
            let height = Estimate(heights)
            var point = Figure.Point(Double.mean(of: places), height.mean, error: height.standardError)
            point.isSampled = isOfRows && zip(runs, points).contains { $0.isSampled($1[index]) }
            return point
        }
    }

    /// The mean over the runs that have a finite value; nil if none has.
    func mean(_ value: (RunRecord) -> Double?) -> Estimate? {
        Estimate(any: runs.compactMap(value).filter(\.isFinite))
    }

    /// The mean position on `axis` at which the runs first reached `loss`, and how many did; nil if none did.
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
