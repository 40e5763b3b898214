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

/// Runs with the same algorithm, codec, number of workers and network, but different seeds.
struct RunGroup {
    /// The algorithm and its codec, without N. The network and the file name are added if groups would otherwise have
    /// equal names.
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
        let runs = records.flatMap { record in record.runs.map { (run: $0, file: record.path) } }
        let networks = Set(runs.compactMap(\.run.network))
        func name(_ run: RunRecord) -> String {
            run.algorithmLabel + (networks.count > 1 ? run.network.map { ", " + $0 } ?? "" : "")
        }
        let bySeed = Dictionary(grouping: runs) { "\(name($0.run)) \($0.run.settings.workers) \($0.run.settings.seed)" }
        let repeated = Set(bySeed.values.filter { Set($0.map(\.file)).count > 1 }.map { name($0[0].run) })
        var (groups, names, counts) = ([RunGroup](), [String](), [Int]())
        for (run, file) in runs {
            let base = name(run)
            let algorithm =
                repeated.contains(base) ? "\(base) (\(file.split(separator: "/").last.map(String.init) ?? file))" : base
            let workers = run.settings.workers
            if let index = groups.firstIndex(where: { $0.algorithm == algorithm && $0.workers == workers }) {
                groups[index].runs.append(run)
                continue
            }
            let place = Self.place(of: algorithm, in: &names)
            groups.append(
                RunGroup(
                    algorithm: algorithm, workers: workers,
                    // Every eighth colour is reserved for reference curves.
                    color: place / 7 * 8 + place % 7, dash: Self.place(of: workers, in: &counts), runs: [run]))
        }
        return groups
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
        let count = runs.map(\.points.count).min() ?? 0
        return (0..<count).compactMap { index in
            let places = runs.compactMap { axis.value($0.points[index], of: $0) }
            let heights = runs.compactMap { figure($0.points[index]) }.filter(\.isFinite)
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

    var finalLoss: Estimate? { mean { $0.points[$0.keptPoint].loss } }
    /// The different ways in which the runs ended, separated by commas.
    var endings: String { Set(runs.map(\.status.rawValue)).sorted().joined(separator: ", ") }
}

extension RunRecord {
    /// The algorithm with its settings, and the codec.
    var algorithmLabel: String { settings.algorithm + (exchange?.codec.map { " " + $0 } ?? "") }

    fileprivate var network: String? {
        if let file = exchange?.networkFile { return file }
        guard let latency = exchange?.latencySeconds, let transfer = exchange?.secondsPerMegabyte else { return nil }
        return "\(Quantity.seconds(latency)) + \(Quantity.seconds(transfer))/MB"
    }
}
