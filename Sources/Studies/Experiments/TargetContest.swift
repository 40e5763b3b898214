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
        team: WorkerTeam, stop: StopRequest, clock: @escaping BudgetClock = realClock, progress: (Int) -> Void
    ) throws {
        var prepared =
            contestants.map { PreparedConfig([$0.run], role: .run) } + [PreparedConfig([single], role: .single)]
        for index in prepared.indices {
            prepared[index].entersRace = true
            prepared[index].single = contestants.count
        }
        let plan = StudyPlan(prepared, budget: budget, on: clock)
        let mostAtOnce = machine.defaultWorkerCount
        let trials = TrainedStudy(
            prepared, RunScheduler(contestants.map { [$0.run] }, on: machine, team: team),
            RunScheduler.Call(mostAtOnce: mostAtOnce, stop: stop, checkpoint: nil, observer: ExperimentObserver()))
        defer { withExtendedLifetime(trials) {} }
        let configs = Config.all(
            prepared.indices.map { prepared[$0].makeConfigPlan(number: $0, in: plan, mostAtOnce: mostAtOnce) }, trials)
        let ledger = Ledger(budget: budget, trials, on: clock)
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
        // All searches need the target and the rows of one worker, so these may take all the time.
        let baseline = configs[contestants.count]
        try ledger.stage(share: 1) {
            try race.search.queue.complete([(baseline, { try race.findRows(of: baseline, seeds: Seeds.fewest) })])
        }
        for (index, contestant) in contestants.enumerated() {
            let leastRows = max(contestant.leastRows, configs[index].plan.fewestRows)
            if contestant.seconds(leastRows) <= Self.mostTimesOfBest * best {
                // No search may take the time of all others.
                try search(index, seeds: Seeds.fewest, share: min(0.5, 3 / Double(contestants.count - index)))
            } else {
                configs[index].rowsToTarget = RowsToTarget(
                    rows: [leastRows], isLowerBound: true, isReplayed: false, stepSize: 0)
            }
        }
        // Searches that have run out of time go on, unless they have already lost.
        let unfinished = contestants.indices.filter { configs[$0].placeOfRows == nil }
        for index in unfinished where contestants[index].seconds(configs[index].rowsToTarget?.meanRows ?? 0) < best {
            try search(index, seeds: Seeds.fewest, share: index == unfinished.last ? 1 : 0.5)
        }
        for index in contestants.indices where seconds(of: index) < Self.closeTimesOfBest * best {
            try search(index, seeds: Seeds.usual, share: 0.5)
        }
        guard let found = race.targets.values.first else {
            let reason = configs.compactMap(\.omission).first ?? "one worker takes too long"
            throw InputError(at: single.problem.summary.train.name, "gives no target to race for: \(reason)")
        }
        target = found.record
        singleRows = baseline.firstRows
        rows = configs.dropLast().map(\.rowsToTarget)
        omissions = configs.dropLast().map { $0.rowsToTarget == nil ? $0.omission ?? "the time has run out" : nil }
    }
}
