// Computes means and standard deviations of runs that differ only in their seeds.

package import Measurement

/// The combined metrics of runs that differ only in their seeds. All tables, pages and files take them from here.
///
/// Interrupted runs do not count. If a seed has diverged, the loss and the other results are not finite.
public struct RunSummary: Codable, Sendable {
    /// One metric, averaged over all runs. If a value is not finite, the mean is not finite either.
    public struct Figure: Codable, Sendable, Equatable {
        /// The arithmetic mean over the runs.
        public let mean: Double
        /// The standard deviation of the sample, which divides by n - 1; nil for one run.
        public let standardDeviation: Double?
        /// The standard error of the mean; nil for one run.
        public let standardError: Double?

        /// Takes one value per run, at least one.
        package init(_ values: [Double]) {
            precondition(!values.isEmpty, "the mean needs at least one value")
            let mean = Double.mean(of: values)
            self.mean = mean
            let squares = values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) }
            standardDeviation = values.count < 2 ? nil : (squares / Double(values.count - 1)).squareRoot()
            standardError = standardDeviation.map { $0 / Double(values.count).squareRoot() }
        }

        init(mean: Double, standardError: Double) {
            self.mean = mean
            self.standardError = standardError
            standardDeviation = nil
        }

        /// Decodes the metric. JSON stores a mean that is not finite as null.
        public init(from decoder: any Decoder) throws {
            let object = try decoder.container(keyedBy: CodingKeys.self)
            mean = try object.decodeIfPresent(Double.self, forKey: .mean) ?? .nan
            standardDeviation = try object.decodeIfPresent(Double.self, forKey: .standardDeviation)
            standardError = try object.decodeIfPresent(Double.self, forKey: .standardError)
        }

        /// Combines a metric over `runs`. Nil if no run has a value; a mean is also nil if any run lacks one.
        init?(_ pooling: RunColumn.Pooling, of runs: [RunRecord], _ value: (RunRecord) -> Double?) {
            let values = runs.compactMap(value)
            switch pooling {
            case .largest: self.init(any: values.max().map { [$0] } ?? [])
            case .result where runs.contains { $0.status == .diverged }: self.init(any: values.isEmpty ? [] : [.nan])
            case .result, .mean: self.init(any: values.count == runs.count ? values : [])
            }
        }

        /// Averages `values`. Returns nil if there are none.
        init?(any values: [Double]) {
            if values.isEmpty { return nil }
            self.init(values)
        }

        /// The mean and its standard error, such as `12.3 ± 0.4`. An error that is too small for the mean's digits is
        /// left out. `format` gets a value and its number of significant digits.
        func text(_ format: (_ value: Double, _ digits: Int) -> String) -> String {
            guard let standardError, standardError > 1e-4 * abs(mean) else { return format(mean, 4) }
            return format(mean, 4) + " ± " + format(standardError, 2)
        }
    }

    /// The algorithm that all these runs used.
    public let algorithm: String
    /// N, the number of workers in each run.
    public let workers: Int
    /// The swept values, and the options that only this algorithm got; nil if there are none.
    let varied: [String: String]?
    /// The seeds in the order of the runs.
    public let seeds: [UInt64]
    /// The number of runs by `RunStatus`.
    public let endings: [String: Int]
    /// The number of runs that were left out because they were interrupted; nil if there are none.
    let interruptedRuns: Int?
    /// Warnings about why the results could mislead; nil if there are none.
    public let warnings: [String]?
    /// The metric of each column that the runs have, by the column's key.
    let columns: [String: Figure]?
    /// The loss of the models that were kept, as in the records' `points`.
    public let loss: Figure
    /// The accuracy of the kept models; nil for regression.
    public let accuracy: Figure?
    /// The R2 of the kept models; nil for classification.
    public let r2: Figure?
    /// The runs' training times, without evaluations.
    public let seconds: Figure
    /// The runs' speeds, in updates of the model per second.
    public let updatesPerSecond: Figure
    /// The mean staleness of each run, in updates; nil if it was not recorded, or a run had replicas.
    public let meanStaleness: Figure?
    /// The mean merge delay of the replicas of each run, in updates; nil if a run had one shared model.
    public let meanMergeDelay: Figure?

    /// The runs that this summary includes. They are not encoded.
    private(set) var runs: [RunRecord] = []

    private enum CodingKeys: CodingKey {
        case algorithm, workers, varied, seeds, endings, interruptedRuns, columns, loss, accuracy, r2, seconds
        case updatesPerSecond, meanStaleness, meanMergeDelay, warnings
    }

    /// Summarises the records of one algorithm. Interrupted runs are left out. Returns nil if all runs were
    /// interrupted.
    package init?(of records: [RunRecord]) {
        if records.allSatisfy({ $0.status == .interrupted }) { return nil }
        self.init(ofAll: records)
    }

    /// Summarises at least one run. Interrupted runs count only if there are no others.
    init(ofAll records: [RunRecord], columns: [RunColumn] = RunColumn.all) {
        let uninterrupted = records.filter { $0.status != .interrupted }
        let runs = uninterrupted.isEmpty ? records : uninterrupted
        var figures: [String: Figure] = [:]
        for column in columns { figures[column.key] = Figure(column.pooling, of: runs, column.value) }
        self.runs = runs
        self.columns = figures
        interruptedRuns = runs.count < records.count ? records.count - runs.count : nil
        algorithm = runs[0].settings.algorithm
        workers = runs[0].settings.workers
        varied = runs[0].varied
        let warnings = RunWarnings.on(seeds: runs)
        self.warnings = warnings.isEmpty ? nil : warnings
        seeds = runs.map(\.settings.seed)
        endings = runs.reduce(into: [:]) { $0[$1.status.rawValue, default: 0] += 1 }
        loss = figures[RunColumn.loss.key] ?? Figure([.nan])
        accuracy = figures[RunColumn.accuracy.key]
        r2 = figures[RunColumn.r2.key]
        seconds = figures[RunColumn.seconds.key] ?? Figure([.nan])
        updatesPerSecond = figures[RunColumn.updatesPerSecond.key] ?? Figure([.nan])
        meanStaleness = figures[RunColumn.meanStaleness.key]
        meanMergeDelay = figures[RunColumn.meanMergeDelay.key]
    }

    subscript(column: RunColumn) -> Figure? { columns?[column.key] }

    var divergedRuns: Int { endings[RunStatus.diverged.rawValue] ?? 0 }

    /// The cell of `column`: the mean, with its standard error unless that is too small for the column to show.
    func text(of column: RunColumn) -> String {
        if let specialCell = column.specialCell(runs) { return specialCell }
        // `Quantity.mean` writes all digits before the point, so a huge mean is left to the column's own format.
        guard column.showsError, let figure = self[column], let error = figure.standardError, abs(figure.mean) < 1e6,
            column.format(error) != column.format(0)
        else { return text(of: column, \.mean) }
        return Quantity.mean(figure.mean, standardError: error, digits: 1)
    }

    /// One statistic of `column`. If a seed has diverged, the loss shows `diverged`, and the scores show `-`.
    func text(of column: RunColumn, _ statistic: (Figure) -> Double?) -> String {
        if column.pooling == .result && divergedRuns > 0 {
            return column.isLoss && self[column].flatMap(statistic) != nil ? "diverged" : "-"
        }
        return self[column].flatMap(statistic).map(column.format) ?? "-"
    }

    /// How the runs ended: `completed`, or with counts if they ended differently, such as `4 completed, 1 diverged`.
    var ending: String {
        let mostFrequentFirst = endings.sorted { $0.value != $1.value ? $0.value > $1.value : $0.key < $1.key }
        var counts = mostFrequentFirst.map { (status: RunStatus(rawValue: $0.key) ?? .completed, count: $0.value) }
        if let interruptedRuns { counts.append((.interrupted, interruptedRuns)) }
        if counts.count == 1 { return TrainingTables.ending(counts[0].status) }
        return counts.map { "\($0.count) \(TrainingTables.ending($0.status))" }.joined(separator: ", ")
    }
}

extension Quantity {
    /// A suffix such as " (3 of 5)" for a mean over only `count` of `all` seeds; empty if the mean covers all seeds.
    static func some(_ count: Int, of all: Int) -> String { count < all ? " (\(count) of \(all))" : "" }

    /// Formats the mean of the `values` that are not nil. If some are nil, a suffix such as " (3 of 5)" follows.
    /// Returns nil if all are nil.
    static func mean(ofSome values: [Double?], _ format: (Double) -> String) -> String? {
        let known = values.compactMap(\.self)
        return known.isEmpty ? nil : format(Double.mean(of: known)) + some(known.count, of: values.count)
    }
}
