// Finds the constant delay at which plain SGD needs twice the rows. One thread uses this code.

import Glibc
import Measurement

extension Race {
    /// Sets `tolerated` for a single worker of plain SGD. It makes trials of twice the rows that this worker needs,
    /// with growing delays, until they miss the target.
    func findToleratedDelay(of config: Config, seeds: Int) throws {
        let planned = Seeds.planned(for: config)
        let seedsSoFar = config.tolerated?.seeds ?? 0
        guard config.isSingle, !config.plan.hasGivenStep, seedsSoFar < seeds,
            let target = targets[config.plan.raceKey], let undelayed = config.rowsOfPlannedSeeds,
            !undelayed.isLowerBound,
            let placeOfRows = config.placeOfRows
        else { return }
        let rows = (2 * undelayed.meanRows).rounded()
        // With a delay of over half the updates, much of the trial would not see it.
        let longestDelay = min(config.plan.longestDelay, UInt64(rows / config.plan.fewestRows / 2))
        guard longestDelay >= 2 else { return }
        // The tolerated tau grows about like the square root of the updates, so start at a power of two near that root.
        let guess = UInt64(exp2((log2(Double(longestDelay)) / 2).rounded()))
        let start = config.placeOfDelay ?? LossTable.Place(rows: rows, stepSize: undelayed.stepSize / 2, tau: guess)
        try config.unlessOmitted(in: search.ledger) {
            func rung(near place: LossTable.Place, seeds: Int) throws -> Target.Rung {
                try target.rung(of: config, near: place, seeds: seeds, on: .halfSteps, search)
            }
            // Two rungs without delays show how unlucky the seeds are. The target is eased by as much.
            let reached = try rung(near: placeOfRows, seeds: planned)
            let fresh = try rung(near: LossTable.Place(rows: rows, stepSize: start.stepSize), seeds: seeds)
            let (lastRung, crossing) = try target.eased(for: fresh, after: reached).enclose(
                for: config, from: start, isNear: config.placeOfDelay != nil, seeds: seeds, search
            ) { rung in
                var next = rung.best
                next.tau = next.tau.map { rung.reaches ? 2 * $0 : $0 / 2 }
                return (1...longestDelay).contains(next.tau ?? 0) ? next : nil
            }
            config.placeOfDelay = lastRung.best
            let delay = ToleratedDelay(
                tau: crossing?.position ?? lastRung.side.position, isLowerBound: crossing == nil && lastRung.reaches,
                standardError: undelayed.resampledRows.flatMap { crossing?.standardError(withRows: $0) })
            config.tolerated = (delay, seeds)
        }
    }
}
