// Finds the constant delay at which plain SGD needs twice the rows. One thread uses this code.

import Glibc
import Measurement

extension Race {
    /// Makes trials of twice the rows that a single worker of plain SGD needs, with growing delays, until they miss.
    func findToleratedDelay(of line: Line, seeds: Int) throws {
        let planned = Seeds.planned(for: line)
        guard line.isSingle, !line.plan.hasGivenStep, let target = targets[line.plan.race],
            let own = line.rowsToTarget, !own.isLowerBound, own.seeds == planned, let placeOfRows = line.placeOfRows
        else { return }
        let rows = (2 * own.meanRows).rounded()
        // With a delay of over half the updates, much of the trial would not see it.
        let longest = min(line.plan.longestDelay, UInt64(rows / line.plan.fewestRows / 2))
        guard longest >= 2 else { return }
        // The tolerated tau grows about like the square root of the updates.
        let guess = UInt64(exp2((log2(Double(longest)) / 2).rounded()))
        let start = line.placeOfDelay ?? LossTable.Place(rows: rows, stepSize: own.stepSize / 2, tau: guess)
        try line.race(in: search.ledger) {
            let fresh = LossTable.Place(rows: rows, stepSize: start.stepSize)
            let reached = try target.rung(of: line, near: placeOfRows, seeds: planned, search)
            let eased = target.eased(for: try target.rung(of: line, near: fresh, seeds: seeds, search), after: reached)
            let (last, crossing) = try eased.enclose(for: line, from: start, seeds: seeds, search) { rung in
                var next = rung.best
                next.tau = next.tau.map { rung.reaches ? 2 * $0 : $0 / 2 }
                return (1...longest).contains(next.tau ?? 0) ? next : nil
            }
            line.placeOfDelay = last.best
            line.tolerated = ToleratedDelay(
                tau: crossing?.position ?? last.side.position, isLowerBound: crossing == nil && last.reaches,
                standardError: own.resampledRows.flatMap { crossing?.standardError(withRows: $0) })
        }
    }
}
