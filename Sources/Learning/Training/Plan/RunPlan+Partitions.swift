// Divides the rows as `--partition` says, and decides the weight of each worker. The coordinator's thread uses this
// code.

internal import DataRows
internal import Measurement
internal import Platform

extension RunPlan {
    /// The rows of each worker if `--partition` is given and the algorithm supports it; otherwise nil.
    func partitions() throws(InputError) -> RowPartitions? {
        guard let rule = options.partition, options.algorithm.facts.options.contains(.partition) else { return nil }
        if let groups = try rowGroups() {
            try groups.require(workers: workers)
            return RowPartitions(groups, weighsByRows: !hasEqualVotes)
        }
        let column: String? = if case .column(let name) = rule.base { name } else { nil }
        return try RowPartitions(
            rule, rowCount: problem.rowCount, values: rule.base.looksAtValues ? problem.values(ofColumn: column) : [],
            workers: workers, seed: options.seed, name: problem.summary.train.name, weighsByRows: !hasEqualVotes)
    }

    /// The groups of `by:COLUMN`; nil for other partitions.
    private func rowGroups() throws(InputError) -> RowGroups? {
        guard let column = options.partition?.groupColumn else { return nil }
        if let known = options.attached.rowGroups { return known }
        return try RowGroups(column: column, floats: problem.values(ofColumn: column))
    }

    /// Whether all workers get the same weight although their row counts differ. A robust aggregation rule needs this,
    /// because it would mistake the scaled vectors of large workers for an attack.
    var hasEqualVotes: Bool {
        options.partition?.hasUnequalSizes == true && options.algorithm.facts.canUse(.aggregate)
            && (options.exchange.aggregate ?? .mean) != .mean
    }
}
