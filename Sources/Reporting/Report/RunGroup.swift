// Groups runs that differ only in their seeds, and averages their figures. Any thread may use it.

import Measurement

/// An x axis for figures of a run over time.
enum ProgressAxis: String, CaseIterable {
    case epochs, seconds
    case virtualSeconds = "virtual-seconds"
    case bytes

    /// `label` appears on the axis and on the button that selects it. `column` appears in table headers.
    var names: (label: String, column: String) {
        switch self {
        case .epochs: ("epochs", "epochs")
        case .seconds: ("seconds of training", "time")
        case .virtualSeconds: ("seconds on the modelled network", "modelled time")
        case .bytes: ("megabytes sent by all workers", "MB sent")
        }
    }

    /// A value for the page's table, with its unit if the header has none.
    func text(_ value: Double, digits: Int) -> String {
        self == .epochs || self == .bytes ? Quantity.number(value, digits: digits) : Quantity.seconds(value)
    }

    /// The position of an evaluation on the axis; nil if the run has no such figure.
    func value(_ point: TrainingPoint, of run: RunRecord) -> Double? {
        let isModelled = run.exchange.map { $0.clock != "native" && $0.clock != "mpi" } ?? false
        switch self {
        case .epochs: return point.epoch
        case .seconds: return isModelled ? nil : point.seconds
        case .virtualSeconds: return isModelled ? point.seconds : nil
        case .bytes:
            let bytes = run.exchange?.bytesPerIteration ?? 0
            return bytes > 0 ? Double(point.updates) * bytes / 1e6 : nil
        }
    }
}

typealias Estimate = RunSummary.Figure

/// Runs that differ only in their seeds.
struct RunGroup {
    /// The algorithm and its codec, without N. The network, other settings and the file name are added if they differ
    /// between groups.
    let algorithm: String
    let workers: Int
    /// Each algorithm has a colour, and each N a dash pattern.
    private let color: Int
    private let dash: Int
    private(set) var runs: [RunRecord]

    var label: String { "\(algorithm), N = \(workers)" }

    /// Groups the runs of all records, in order of first appearance.
    ///
    /// Two files may have a run with the same settings and the same seed. Such runs do not count as repetitions, and
    /// each file gets a group of its own.
    static func all(_ records: [StoredRecord]) -> [RunGroup] {
        let runs = records.flatMap(\.runs)
        let files = zip(records, StoredRecord.shortNames(of: records)).flatMap { record, name in
            record.runs.map { _ in name }
        }
        let series = seriesNames(of: runs, records.flatMap(RunSettings.all))
        let bySeed = Dictionary(grouping: runs.indices) {
            "\(series[$0]) \(runs[$0].settings.workers) \(runs[$0].settings.seed)"
        }
        let repeated = Set(bySeed.values.filter { Set($0.map { files[$0] }).count > 1 }.map { series[$0[0]] })
        var (groups, names, counts) = ([RunGroup](), [String](), [Int]())
        for (number, run) in runs.enumerated() {
            let algorithm = series[number] + (repeated.contains(series[number]) ? " (\(files[number]))" : "")
            let workers = run.settings.workers
            if let index = groups.firstIndex(where: { $0.algorithm == algorithm && $0.workers == workers }) {
                groups[index].runs.append(run)
                continue
            }
            let place = Self.place(of: algorithm, in: &names)
            groups.append(
                RunGroup(
                    algorithm: algorithm, workers: workers, color: Figure.Curve.color(ofSeries: place),
                    dash: Self.place(of: workers, in: &counts), runs: [run]))
        }
        return groups
    }

    /// The name of each run's series: its algorithm, and the settings that differ between runs.
    private static func seriesNames(of runs: [RunRecord], _ settings: [RunSettings]) -> [String] {
        let exact = runs.map { $0.network { "\($0) s" } }
        let rounded = runs.map { $0.network(Quantity.seconds) }
        let networks = Set(rounded).count == Set(exact).count ? rounded : exact
        let showsNetwork = Set(networks.compactMap(\.self)).count > 1
        let peers = Dictionary(grouping: runs.indices) { "\(runs[$0].algorithmLabel) \(runs[$0].settings.workers)" }
        let shown = RunSettings.distinguishing(settings, peers: Array(peers.values))
        return runs.indices.map { index in
            let network = showsNetwork ? networks[index].map { ", " + $0 } : nil
            return runs[index].algorithmLabel + (network ?? "") + settings[index].text(of: shown)
        }
    }

    /// The index of `value` in `values`. A new value is appended.
    private static func place<Value: Equatable>(of value: Value, in values: inout [Value]) -> Int {
        if let place = values.firstIndex(of: value) { return place }
        values.append(value)
        return values.count - 1
    }

    /// The group with those of its runs that `isIncluded` accepts; nil if there are none.
    func filter(_ isIncluded: (RunRecord) -> Bool) -> RunGroup? {
        var group = self
        group.runs = runs.filter(isIncluded)
        return group.runs.isEmpty ? nil : group
    }

    /// A curve in the colour of the algorithm, with the dash pattern of N. Default for `label`: the group's label.
    func curve(_ points: [Figure.Point], style: Figure.Curve.Style = .line, label: String? = nil) -> Figure.Curve {
        var curve = Figure.Curve(label ?? self.label, points, style: style, color: color)
        curve.dash = dash
        return curve
    }

    /// The mean of `figure` over the runs. There is a point for each evaluation that all runs have. The error range is
    /// ± one standard error.
    func curvePoints(_ axis: ProgressAxis, _ figure: (TrainingPoint) -> Double?) -> [Figure.Point] {
        var points = runs.map(\.points)
        // The default schedule of evaluations depends on measured times, so it can differ between seeds.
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
            return Figure.Point(Double.mean(of: places), height.mean, error: height.standardError)
        }
    }

    /// The mean over the runs that have a finite value; nil if none has.
    func mean(_ value: (RunRecord) -> Double?) -> Estimate? {
        Estimate(any: runs.compactMap(value).filter(\.isFinite))
    }

    /// The mean position on `axis` at which the runs first reached `loss`. Runs that did not reach it are left out. Nil
    /// if no run reached it.
    func untilLoss(_ loss: Double, _ axis: ProgressAxis) -> Estimate? {
        mean { run in run.points.first { $0.loss <= loss }.flatMap { axis.value($0, of: run) } }
    }

    /// `untilLoss` for a table. It says how many runs reached the loss, unless all did.
    func text(untilLoss loss: Double, _ axis: ProgressAxis) -> String? {
        let reached = runs.count { $0.points.contains { $0.loss <= loss } }
        return untilLoss(loss, axis).map {
            $0.text(axis.text) + (reached < runs.count ? " (\(reached) of \(runs.count))" : "")
        }
    }

    var finalLoss: Estimate? { mean { $0.points[$0.keptPoint].loss } }
    /// The different ways in which the runs ended, separated by commas.
    var endings: String { Set(runs.map { TrainingTables.ending($0.status) }).sorted().joined(separator: ", ") }
}

extension RunRecord {
    /// The algorithm with its settings, and the codec.
    var algorithmLabel: String { settings.algorithm + (exchange?.codec.map { " " + $0 } ?? "") }

    fileprivate func network(_ seconds: (Double) -> String) -> String? {
        if let file = exchange?.networkFile { return file }
        guard let latency = exchange?.latencySeconds, let transfer = exchange?.secondsPerMegabyte else { return nil }
        return "\(seconds(latency)) + \(seconds(transfer))/MB"
    }
}
