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
        /// Where the table begins in the wide model.
        let wideStart: Int
        /// Where the table begins in the common copy.
        let start: Int
        let count: Int
        /// Creates the merge of this table. `factor` scales the curvature along the mean row.
        let merge: (_ factor: Float) -> RacingMerge
    }

    private let tables: [Table]
    private let wide: UnsafeMutablePointer<Float>
    private let common: ParameterPointer
    /// This worker's parts of `FrequentCopies.bases` and `FrequentCopies.remainders`.
    private let base: UnsafeMutablePointer<Float>
    private let remainder: UnsafeMutablePointer<Float>
    private let curvatures: UnsafePointer<UInt16>
    private let discount: DampingDiscount
    private let penalty: Float
    private let turns: MergeTurns?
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
        penalty = copies.source.penaltyCurvature
        tables = copyTables.widths.enumerated().map { table, width in
            let inWide = copies.wideTables.start(of: first, in: table)
            let start = copyTables.start(of: 0, in: table)
            let count = (frequent.features.count * width + lineFloats - 1) / lineFloats * lineFloats
            let lossCurvature = copies.source.curvatures[table]
            let penalty = copies.source.penaltyCurvature
            let weight = frequent.meanRow.weight
            return Table(wideStart: inWide, start: start, count: count) { factor in
                unsafe RacingMerge(
                    from: wide + inWide, since: base + start, count: count, width: width, direction: direction + start,
                    curvature: lossCurvature * (factor * weight) + penalty, scratch: scratch)
            }
        }
        unsafe self.wide = wide
        unsafe self.base = base
        unsafe common = copies.common.pointer
        turns = unsafe copies.turns.count == 0 ? nil : MergeTurns(copies.turns.pointer)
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

    /// Does not merge. All workers finish at about the same time, so their merges would overwrite each other. `settle`
    /// adds their last changes instead.
    func finish(rows: Int, rowStep: Double) {
        for table in tables { unsafe (remainder + table.start).update(repeating: 0, count: table.count) }
        unsafe merge(into: atomics(remainder), nil, rows: rows, rowStep: rowStep)
    }

    private func merge(into total: ParameterPointer, _ turns: MergeTurns?, rows: Int, rowStep: Double) {
        let divisor = discount.divisor(atStep: rowStep)
        var measured = meter?.take(rows: rows) ?? MeasuredCurvature(penalty: penalty)
        measured.ratio /= divisor
        let shares = unsafe MergeShares(
            curvatures: curvatures, replicas: workers, steps: Float(rowStep * Double(rows)), measured: measured)
        for table in tables {
            // The curvature along the mean row is exact, so that direction always needs its full damping.
            unsafe table.merge(divisor).merge(into: total + table.start, shares: shares.from(table.start), turns: turns)
        }
    }
}
