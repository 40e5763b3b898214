// Computes means and standard deviations of runs that differ only in their seeds. Any thread may use it.

public import Measurement

/// The figures of one algorithm's runs with several seeds.
@_documentation(visibility: internal)
public struct RunSummary: Codable, Sendable {
    /// One figure over all runs. If a value is not finite, such as the loss of a run that diverged, the mean is not
    /// finite either.
    public struct Figure: Codable, Sendable, Equatable {
        public let mean: Double
        /// The standard deviation of the sample, which divides by n - 1; nil for one run.
        public let standardDeviation: Double?
        /// The standard error of the mean; nil for one run.
        public let standardError: Double?

        /// Takes one value per run, at least one.
        public init(_ values: [Double]) {
            precondition(!values.isEmpty, "the mean needs at least one value")
            let mean = Double.mean(of: values)
            self.mean = mean
            let squares = values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) }
            standardDeviation = values.count < 2 ? nil : (squares / Double(values.count - 1)).squareRoot()
            standardError = standardDeviation.map { $0 / Double(values.count).squareRoot() }
        }

        /// Nil without values.
        init?(any values: [Double]) {
            if values.isEmpty { return nil }
            self.init(values)
        }

        /// The mean and its standard error, such as `12.3 ± 0.4`. An error that is too small for the mean's digits is
        /// left out.
        func text(_ unit: (_ value: Double, _ digits: Int) -> String) -> String {
            guard let standardError, standardError > 1e-4 * abs(mean) else { return unit(mean, 4) }
            return unit(mean, 4) + " ± " + unit(standardError, 2)
        }
    }

    public let algorithm: String
    public let workers: Int
    /// The swept values, and the options that only this algorithm got; nil if there are none.
    let varied: [String: String]?
    /// The seeds in the order of the runs.
    public let seeds: [UInt64]
    /// The number of runs by `RunStatus`.
    public let endings: [String: Int]
    /// The loss of the models that were kept, as in the records' `points`.
    public let loss: Figure
    /// Nil for regression.
    public let accuracy: Figure?
    /// Nil for classification.
    public let r2: Figure?
    public let seconds: Figure
    public let updatesPerSecond: Figure
    /// The mean staleness of each run, in updates; nil if it was not recorded, or a run had replicas.
    public let meanStaleness: Figure?
    /// The mean merge delay of the replicas of each run, in updates; nil if a run had one shared model.
    public let meanMergeDelay: Figure?

    /// Summarises the records of one algorithm. Interrupted runs are left out. Returns nil if all runs were interrupted.
    public init?(of records: [RunRecord]) {
        let whole = records.filter { $0.status != .interrupted }
        if whole.isEmpty { return nil }
        self.init(ofAll: whole)
    }

    /// Summarises at least one run.
    init(ofAll runs: [RunRecord]) {
        /// Nil unless every run has the figure.
        func figure(_ value: (RunRecord) -> Double?) -> Figure? {
            let values = runs.compactMap(value)
            return values.count == runs.count ? Figure(values) : nil
        }
        func mean(_ counted: StalenessSummary.Counted) -> Figure? {
            figure { $0.staleness.counts == counted && $0.staleness.all.count > 0 ? $0.staleness.all.mean : nil }
        }
        algorithm = runs[0].settings.algorithm
        workers = runs[0].settings.workers
        varied = runs[0].varied
        seeds = runs.map(\.settings.seed)
        endings = runs.reduce(into: [:]) { $0[$1.status.rawValue, default: 0] += 1 }
        loss = Figure(runs.map { $0.points[$0.keptPoint].loss })
        accuracy = figure { $0.points[$0.keptPoint].accuracy }
        r2 = figure { $0.points[$0.keptPoint].r2 }
        seconds = Figure(runs.map(\.seconds))
        updatesPerSecond = Figure(runs.map(\.updatesPerSecond))
        meanStaleness = mean(.staleness)
        meanMergeDelay = mean(.mergeDelay)
    }
}
