// Gives more seeds to the lines whose answer is imprecise. One thread uses this code.

import Measurement
import Platform

extension Race {
    /// Sets `chosenSeeds` for the lines that have all their planned seeds, and for their baselines.
    func chooseSeeds() {
        for line in admitted where line.plan.mayGetMoreSeeds {
            guard let own = line.rowsOfPlannedSeeds, !own.isLowerBound, let baseline = baseline(for: line),
                let single = baseline.rowsOfPlannedSeeds
            else { continue }
            let seeds =
                line.chosenSeeds
                ?? Seeds.needed(for: own, over: single, errorOfSpeed: line.errorOfSpeed(over: baseline))
            line.chosenSeeds = max(seeds, own.seeds ?? seeds)
            // The luck of the baseline counts as much. Lines with the same trials must keep the same result.
            for other in admitted where other.losses === baseline.losses || other.losses === line.losses {
                other.chosenSeeds = max(seeds, other.chosenSeeds ?? Seeds.planned(for: other))
            }
        }
    }

    /// The searches with the chosen seeds. The seeds grow level by level, so that the budget can stop them at any
    /// level. Single workers come first in each, because all other lines depend on them.
    var searchesWithMoreSeeds: [TrialQueue.Search] {
        Seeds.levels.flatMap { seeds in
            let due = admitted.filter { seeds > Seeds.planned(for: $0) && seeds <= $0.chosenSeeds ?? 0 }
            return (due.filter(\.isSingle) + due.filter { !$0.isSingle }).map { line in
                (line, { try self.findRows(of: line, seeds: seeds) })
            }
        }
    }

    /// The single worker that reaches the target first, by its planned seeds.
    private func baseline(for line: Line) -> Line? {
        let singles = admitted.filter { $0.isSingle && $0.plan.race == line.plan.race }
        let times = singles.compactMap { single -> (line: Line, seconds: Double)? in
            guard let rows = single.rowsOfPlannedSeeds, !rows.isLowerBound, let speed = single.speeds.median else {
                return nil
            }
            return (single, rows.meanRows / speed)
        }
        return times.min { $0.seconds < $1.seconds }?.line
    }
}

extension Line {
    /// The relative error of this line's speed over that of `other`, in the rounds at the usual distance.
    fileprivate func errorOfSpeed(over other: Line) -> Double {
        let ratios = zip(speeds, other.speeds).map(/)
        let rounds = DistanceStates(spans)?.usual.rounds ?? Array(ratios.indices)
        return MeanRatio(rounds.filter(ratios.indices.contains).map { ratios[$0] })?.logarithm.standardError ?? 0
    }
}
