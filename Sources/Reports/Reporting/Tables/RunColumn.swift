// Lists the metrics by which runs are compared.

import Measurement

/// One metric of a run, as a table column. The terminal's tables, the HTML page, its CSV file, the record's `summary`
/// and Python's data frame all take their columns from `all`. To add a column, add one entry there.
struct RunColumn: Sendable {
    /// How the values of several seeds are combined.
    enum Pooling {
        /// For the loss and the scores: the mean, but no value if any seed has diverged. A diverged run's loss would
        /// mislead, because the run keeps an earlier model. Leaving that run out would make the mean look too good.
        case result
        case mean
        case largest
    }

    /// The name in records, CSV files and data frames.
    let key: String
    let header: String
    /// The width of a single number.
    var width = 6
    /// If a table is too wide, it drops the column with the highest value first. A column with 0 always stays.
    let dropPriority: Int
    var pooling = Pooling.mean
    /// Whether short tables show the standard error next to the mean.
    var showsError = true
    /// Extracts the metric from a run; nil if the run does not have it.
    let value: @Sendable (RunRecord) -> Double?
    let format: @Sendable (Double) -> String
    /// Formats a special cell for these runs. If it returns nil, the usual cell is shown.
    var specialCell: @Sendable ([RunRecord]) -> String? = { _ in nil }

    static let all: [RunColumn] = [
        secondsPerIteration, bytesPerIteration, updatesPerSecond, seconds, secondsToTarget, loss, rmse, accuracy, auc,
        r2,
        meanStaleness, maxStaleness, meanMergeDelay, pricedBytes,
    ]

    static let secondsPerIteration = RunColumn(
        key: "secondsPerIteration", header: "s/iteration", dropPriority: 7, showsError: false,
        value: { $0.exchange?.secondsPerIteration }, format: { Quantity.seconds($0) })
    static let bytesPerIteration = RunColumn(
        key: "bytesPerIteration", header: "bytes/iteration", dropPriority: 6, showsError: false,
        value: { $0.exchange?.bytesPerIteration },
        format: { Int(exactly: $0.rounded()).map { Quantity.bytes($0) } ?? "-" })
    /// The bytes for which a modelled clock has charged time, if the run simulates a model of another size.
    static let pricedBytes = RunColumn(
        key: "pricedBytesSent", header: "timed bytes", dropPriority: 2, showsError: false,
        value: { $0.points.last?.pricedBytesSent },
        format: bytesPerIteration.format)
    static let updatesPerSecond = RunColumn(
        key: "updatesPerSecond", header: "updates/s", dropPriority: 7, showsError: false,
        value: { $0.updatesPerSecond },
        format: { Quantity.count($0) })
    static let seconds = RunColumn(
        key: "seconds", header: "seconds", width: 7, dropPriority: 2, value: { $0.seconds },
        format: { Quantity.fixed($0, decimals: 3) })
    static let secondsToTarget = RunColumn(
        key: "secondsToTarget", header: "to target", dropPriority: 0, value: { $0.secondsToTarget },
        format: seconds.format,
        specialCell: { runs in
            let reached = runs.count { $0.secondsToTarget != nil }
            if reached < runs.count { return reached > 0 ? "\(reached) of \(runs.count)" : nil }
            let mean = Double.mean(of: runs.compactMap(\.secondsToTarget))
            let isUpperBound = runs.contains { $0.targetCrossing?.isBound == true }
            if isUpperBound { return "< " + timeToTarget(mean) }
            return mean < shortTime ? timeToTarget(mean) : nil
        })
    static let loss = result("loss", "loss", dropPriority: 0) { $0.loss }
    static let rmse = result("rmse", "RMSE", dropPriority: 0) { $0.rmse }
    static let accuracy = result("accuracy", "accuracy", dropPriority: 3) { $0.accuracy }
    static let auc = result("auc", "AUC", dropPriority: 3) { $0.auc }
    static let r2 = result("r2", "R2", dropPriority: 3) { $0.r2 }
    static let meanStaleness = RunColumn(
        key: "meanStaleness", header: "mean tau", dropPriority: 4,
        value: { $0.staleness.countsTau ? $0.staleness.all.mean : nil }, format: { Quantity.number($0) },
        specialCell: { $0.count == 1 ? $0[0].staleness.meanText : nil })
    static let maxStaleness = RunColumn(
        key: "maxStaleness", header: "max tau", dropPriority: 8, pooling: .largest,
        value: { $0.staleness.countsTau ? Double($0.staleness.all.max) : nil },
        format: { Int(exactly: $0).map { Quantity.grouped($0) } ?? Quantity.number($0) })
    static let meanMergeDelay = RunColumn(
        key: "meanMergeDelay", header: "merge delay", dropPriority: 9, showsError: false,
        value: { $0.staleness.counts == .mergeDelay && $0.staleness.all.count > 0 ? $0.staleness.all.mean : nil },
        format: { Quantity.number($0) })

    /// With three decimals, shorter times would have only one digit.
    private static let shortTime = 0.01

    /// Formats a time to the target, with more decimals if it is short.
    static func timeToTarget(_ time: Double) -> String {
        time > 0 && time < shortTime ? Quantity.fixed(time, decimals: 5) : seconds.format(time)
    }

    /// Makes a column for a metric of the model that the run kept.
    private static func result(
        _ key: String, _ header: String, dropPriority: Int, _ value: @escaping @Sendable (TrainingPoint) -> Double?
    ) -> RunColumn {
        RunColumn(
            key: key, header: header, width: 7, dropPriority: dropPriority, pooling: .result,
            value: { value($0.kept) },
            format: { TrainingTables.text($0) })
    }
}

extension RunColumn {
    /// The column that tables show as the loss of `run`. For ratings it is the RMSE, as in other tools.
    static func loss(of run: RunRecord) -> RunColumn { run.points[0].rmse == nil ? loss : rmse }

    /// The accuracy, the AUC if one class dominates, or R2 for regression; nil if `run` has none.
    static func score(of run: RunRecord) -> RunColumn? {
        if run.points[0].prefersAUC == true { return auc }
        if run.points[0].accuracy != nil { return accuracy }
        return run.points[0].r2 != nil ? r2 : nil
    }

    /// The columns for runs like `run`. Of the alternative losses and scores, only those that apply to it are included.
    static func all(for run: RunRecord) -> [RunColumn] {
        let chosen = [loss(of: run).key, score(of: run)?.key]
        let unused = [loss, rmse, accuracy, auc, r2].map(\.key).filter { !chosen.contains($0) }
        return all.filter { !unused.contains($0.key) }
    }

    /// Whether the column shows the loss, either directly or as the RMSE. Accuracy and R2 can be dropped.
    var isLoss: Bool { pooling == .result && dropPriority == 0 }

    /// The header in a table of runs like `run`.
    func header(for run: RunRecord) -> String { (isLoss && run.test != nil ? "test " : "") + header }

    /// The column in a table with a line for each run.
    func field(for first: RunRecord, width: Int = 0) -> TableField<RunRecord> {
        .number(header(for: first), width: width) { RunSummary(ofAll: [$0], columns: [self]).text(of: self) }
    }
}
