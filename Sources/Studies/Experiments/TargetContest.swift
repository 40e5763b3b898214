// Finds which of several ways to train reaches a target first, with the search of a study. The main thread uses this code.

package import Measurement
package import Platform
package import Training

/// A race whose speeds are known, so that it needs no long runs and no timings. It searches only for the rows needed.
package struct TargetContest {
    package struct Contestant {
        let run: PreparedRun
        /// It is known to need more rows than these.
        let leastRows: Double
        /// The modelled time of a run on that many rows.
        let seconds: (_ rows: Double) -> Double

        package init(_ run: PreparedRun, leastRows: Double, seconds: @escaping (_ rows: Double) -> Double) {
            self.run = run
            self.leastRows = leastRows
            self.seconds = seconds
        }
    }

    /// A search ends at this multiple of the best time so far.
    private static let mostTimesOfBest = 2.0
    /// Contestants within this factor of the best time get more seeds.
    private static let closeTimesOfBest = 1.5

    package let target: RaceTarget
    /// By contestant: the rows needed, or a bound on them. Nil if the budget has left no time, or if its trials failed.
    package let rows: [RowsToTarget?]
    /// The rows that one worker needs.
    package let singleRows: Double?
    /// By contestant: why it has no `rows`.
    package let omissions: [String?]

    /// Searches in the order of `contestants`. The run `single` has one worker, and sets the target unless it has one.
    /// `knownSeconds` is the best time of earlier contests. `progress` gets the index of each contestant.
    package init(
        _ contestants: [Contestant], single: PreparedRun, knownSeconds: Double, budget: Double, on machine: Topology,
        team: WorkerTeam, stop: StopRequest, progress: (Int) -> Void
    ) throws {
        var prepared =
            contestants.map { PreparedConfig([$0.run], role: .run) } + [PreparedConfig([single], role: .single)]
        for index in prepared.indices {
            prepared[index].entersRace = true
            prepared[index].single = contestants.count
        }
        let plan = StudyPlan(prepared, budget: budget, on: realClock)
        let mostAtOnce = machine.defaultWorkerCount
        let trials = TrainedStudy(
            prepared, RunScheduler(contestants.map { [$0.run] }, on: machine, team: team),
            RunScheduler.Call(mostAtOnce: mostAtOnce, stop: stop, checkpoint: nil, observer: ExperimentObserver()))
        defer { withExtendedLifetime(trials) {} }
        let configs = Config.all(
            prepared.indices.map { prepared[$0].makeConfigPlan(number: $0, in: plan, mostAtOnce: mostAtOnce) }, trials)
        let ledger = Ledger(budget: budget, trials, on: realClock)
        let race = Race(LossSearch(configs: configs, ledger: ledger, queue: TrialQueue(ledger)))
        race.admit(Array(configs.dropLast()))

        func seconds(of index: Int) -> Double {
            configs[index].rowsToTarget.flatMap { $0.isLowerBound ? nil : contestants[index].seconds($0.meanRows) }
                ?? .infinity
        }
        var best: Double { contestants.indices.map(seconds).reduce(knownSeconds, min) }
        func search(_ index: Int, seeds: Int, share: Double) throws {
            progress(index)
            let config = configs[index]
            // The least time keeps the speed finite if nothing takes any time.
            config.speeds = [config.rows / max(1e-12, contestants[index].seconds(config.rows))]
            race.mostSeconds = Self.mostTimesOfBest * max(1e-12, best)
            try ledger.stage(share: share) {
                try race.search.queue.complete([(config, { try race.findRows(of: config, seeds: seeds) })])
            }
        }
        for (index, contestant) in contestants.enumerated() {
            let leastRows = max(contestant.leastRows, configs[index].plan.fewestRows)
            if contestant.seconds(leastRows) <= Self.mostTimesOfBest * best {
                // The first search also finds the target. No later one may take the time of all others.
                let share = index == 0 ? 1 : min(1, 3 / Double(contestants.count - index))
                try search(index, seeds: Seeds.fewest, share: share)
            } else {
                configs[index].rowsToTarget = RowsToTarget(
                    rows: [leastRows], isLowerBound: true, isReplayed: false, stepSize: 0)
            }
        }
        for index in contestants.indices {
            let isOpen = configs[index].rowsToTarget == nil || seconds(of: index) < Self.closeTimesOfBest * best
            if isOpen { try search(index, seeds: Seeds.usual, share: 0.5) }
        }
        guard let found = race.targets.values.first else {
            let reason = configs.compactMap(\.omission).first ?? "one worker takes too long"
            throw InputError(at: single.problem.summary.train.name, "gives no target to race for: \(reason)")
        }
        target = found.record
        singleRows = configs[contestants.count].firstRows
        rows = configs.dropLast().map(\.rowsToTarget)
        omissions = configs.dropLast().map { $0.rowsToTarget == nil ? $0.omission ?? "the time has run out" : nil }
    }
}
