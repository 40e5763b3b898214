// Gives more seeds to the configurations whose answer is imprecise. One thread uses this code.

import Measurement
import Platform

extension Race {
    /// The report chooses the baseline from the final results. A single worker that is this close to the first may
    /// still become it.
    private static let closeToBaseline = 1.25

    /// Sets `chosenSeeds` for the configurations that have all their planned seeds, and for their baselines.
    func chooseSeeds() {
        for config in admitted {
            guard let rowsNeeded = config.rowsOfPlannedSeeds, !rowsNeeded.isLowerBound else { continue }
            let baselines = possibleBaselines(for: config)
            guard let baseline = baselines.first, let baselineRows = baseline.rowsOfPlannedSeeds else { continue }
            let seeds =
                config.chosenSeeds
                ?? Seeds.needed(for: rowsNeeded, over: baselineRows, errorOfSpeed: config.errorOfSpeed(over: baseline))
            config.chosenSeeds = max(seeds, rowsNeeded.seeds ?? seeds)
            // The baseline's error counts as much, so it gets these seeds, too. So do all configurations that share a
            // table of losses with either, because they must keep the same result.
            let compared = baselines + [config]
            for other in admitted where compared.contains(where: { $0.losses === other.losses }) {
                other.chosenSeeds = max(seeds, other.chosenSeeds ?? Seeds.planned(for: other))
            }
        }
    }

    /// The searches with the chosen seeds. The seeds grow level by level, so that the budget can stop them at any
    /// level. Single workers come first in each, because all other configurations depend on them.
    var searchesWithMoreSeeds: [TrialQueue.Search] {
        Seeds.levels.flatMap { seeds in
            let due = admitted.filter { seeds > Seeds.planned(for: $0) && seeds <= ($0.chosenSeeds ?? 0) }
            return (due.filter(\.isSingle) + due.filter { !$0.isSingle }).map { config in
                (config, { try self.settleRows(of: config, seeds: seeds) })
            }
        }
    }

    /// The single worker that reaches the target first by its planned seeds, followed by those that are close.
    private func possibleBaselines(for config: Config) -> [Config] {
        let singles = admitted.filter { $0.isSingle && $0.plan.raceKey == config.plan.raceKey }
        let times = singles.compactMap { single -> (config: Config, seconds: Double)? in
            guard let rows = single.rowsOfPlannedSeeds, !rows.isLowerBound, let speed = single.speeds.median
            else {
                return nil
            }
            return (single, rows.meanRows / speed)
        }
        let sorted = times.sorted { $0.seconds < $1.seconds }
        return sorted.filter { $0.seconds <= Self.closeToBaseline * sorted[0].seconds }.map(\.config)
    }
}

extension Config {
    /// The relative error of this configuration's speed over that of `other`, in the rounds at the usual distance.
    fileprivate func errorOfSpeed(over other: Config) -> Double {
        let ratios = zip(speeds, other.speeds).map(/)
        let rounds = DistanceStates(spans)?.usual.rounds ?? Array(ratios.indices)
        return MeanRatio(rounds.filter(ratios.indices.contains).map { ratios[$0] })?.logarithm.standardError ?? 0
    }
}
