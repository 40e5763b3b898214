// Merges one worker's copy of the frequent features. Runs on the worker's thread.

internal import Kernels
internal import Platform

/// Merges one worker's copy into the common copy, without a lock. The time of a merge does not grow with N, until
/// workers have to queue for the common copy.
///
/// It holds raw pointers into `FrequentCopies`, which must stay alive. With a strong reference, all workers would
/// contend for one reference count.
@safe final class FrequentWorker: PrivateChanges {
    /// One table of the worker's copy.
    private struct Table {
        /// Where the table begins in the wide model, which is the model with all workers' copies appended.
        let wideStart: Int
        /// Where the table begins in the common copy.
        let start: Int
        let count: Int
        /// Creates the merge of this table. `factor` scales the curvature along the mean row.
        let makeMerge: (_ factor: Float) -> RacingMerge
    }

    private let tables: [Table]
    private let wide: UnsafeMutablePointer<Float>
    private let common: ParameterPointer
    /// The worker's copy as it was after its last merge.
    private let base: UnsafeMutablePointer<Float>
    /// Receives the changes that are not merged when a segment ends.
    private let remainder: UnsafeMutablePointer<Float>
    private let curvatures: UnsafePointer<UInt16>
    private let discount: DampingDiscount
    private let penaltyCurvature: Float
    private let turns: MergeLocks?  // Nil unless workers merge one at a time.
    /// Measures the curvature of the worker's rows; nil if the assumed curvature is used.
    private let meter: CurvatureMeter?
    private let workers: Int

    init(_ copies: FrequentCopies, _ worker: SharedWorker) {
        workers = worker.workers
        meter = worker.meter
        let copyTables = copies.copyTables
        let first = copies.firstFeature(of: worker.rank)
        let wide = unsafe copies.wide.floats
        let base = unsafe copies.bases.pointer + worker.rank * copies.common.count
        let scratch = unsafe copies.scratch.pointer + worker.rank * (copies.scratch.count / copies.workers)
        let direction = unsafe copies.direction.pointer
        let frequent = copies.frequent
        discount = frequent.discount
        penaltyCurvature = copies.source.penaltyCurvature
        tables = copyTables.widths.enumerated().map { table, width in
            let inWide = copies.wideTables.start(of: first, in: table)
            let start = copyTables.start(of: 0, in: table)
            let count = (frequent.features.count * width + lineFloats - 1) / lineFloats * lineFloats
            let lossCurvature = copies.source.curvatures[table]
            let penalty = copies.source.penaltyCurvature
            let meanRowWeight = frequent.meanRow.weight
            return Table(wideStart: inWide, start: start, count: count) { factor in
                unsafe RacingMerge(
                    from: wide + inWide, since: base + start, count: count, width: width, direction: direction + start,
                    curvature: lossCurvature * (factor * meanRowWeight) + penalty, scratch: scratch)
            }
        }
        unsafe self.wide = wide
        unsafe self.base = base
        unsafe common = copies.common.pointer
        turns = unsafe copies.turns.count == 0 ? nil : MergeLocks(copies.turns.pointer)
        unsafe remainder = copies.remainders.pointer + worker.rank * copies.common.count
        unsafe curvatures = UnsafePointer(copies.curvatures.pointer)
    }

    func begin() {
        for table in tables {
            unsafe copyShared(
                common + table.start, to: wide + table.wideStart, and: base + table.start, count: table.count)
        }
    }

    func merge(rows: Int, rowStep: Double) { unsafe merge(into: common, turns, rows: rows, rowStep: rowStep) }

    /// Writes the last changes to `remainder`, and `FrequentCopies.settle` adds them later. All workers finish at about
    /// the same time, so merges into the common copy would overwrite each other.
    func finish(rows: Int, rowStep: Double) {
        for table in tables { unsafe (remainder + table.start).update(repeating: 0, count: table.count) }
        unsafe merge(into: atomics(remainder), nil, rows: rows, rowStep: rowStep)
    }

    /// Adds the worker's changes since its last merge to `total`. The higher a parameter's curvature, the more its
    /// change is scaled down (damped), so that the changes of all workers together do not overshoot.
    private func merge(into total: ParameterPointer, _ turns: MergeLocks?, rows: Int, rowStep: Double) {
        let divisor = discount.divisor(atStep: rowStep)
        var measured = meter?.take(rows: rows) ?? MeasuredCurvature(penalty: penaltyCurvature)
        measured.ratio /= divisor
        let shares = unsafe MergeShares(
            curvatures: curvatures, replicas: workers, steps: Float(rowStep * Double(rows)), measured: measured)
        for table in tables {
            // The curvature along the mean row is exact and needs its full damping, so `divisor` undoes the discount.
            unsafe table.makeMerge(divisor).merge(
                into: total + table.start, shares: shares.from(table.start), turns: turns)
        }
    }
}
