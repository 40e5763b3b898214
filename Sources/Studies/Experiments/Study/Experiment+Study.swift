// Lets an experiment make its runs as a study. The main thread uses this code.

import Losses
internal import Measurement
import Messaging
import Platform
import Reporting
package import Training

/// What makes the runs of an experiment a study.
package struct StudyPlan {
    /// The configurations: one for each series of the experiment, followed by those that only have trials.
    package var configs: [PreparedConfig]
    /// The time to plan for, in seconds.
    let budget: Double
    let clock: BudgetClock

    package init(_ configs: [PreparedConfig], budget: Double, on clock: @escaping BudgetClock) {
        self.configs = configs
        self.budget = budget
        self.clock = clock
    }
}

extension Experiment {
    private static let overrunPrefix = "the study will take about"

    /// Times the configurations briefly, and shortens those that are too slow. Call this before resuming, because it
    /// changes the identities of their runs. Returns the note that the study will exceed its budget; nil if it will
    /// not.
    @discardableResult package func begin(_ plan: StudyPlan, stop: StopRequest) throws -> String? {
        try wakeHost()
        let call = RunScheduler.Call(
            mostAtOnce: mostAtOnce, stop: stop, checkpoint: nil, observer: ExperimentObserver())
        let trials = TrainedStudy(plan.configs, scheduler, call)
        let plans = plan.configs.enumerated().map { $1.plan(number: $0, in: plan, mostAtOnce: mostAtOnce) }
        let owner = Study(plans, trials, budget: plan.budget, on: plan.clock)
        study = (plan, owner, trials)
        var shortenedNames: [String] = []
        for (config, runIndices) in zip(owner.configs, scheduler.series) {
            let prepared = trials.prepared(config)
            guard let length = config.length.shortening, let shorten = prepared.shortened else { continue }
            for (index, var run) in zip(runIndices, try shorten(length)) {
                run.origin.options = runs[index].origin.options
                run.origin.notes = runs[index].origin.notes
                scheduler.runs[index] = run
            }
            shortenedNames.append(runs[runIndices.lowerBound].options.algorithm.name)
        }
        let budget = Setting("budget")
        let overrun = owner.secondsOverBudget.map {
            "\(Self.overrunPrefix) \(Quantity.seconds($0)), which is longer than its \(budget) of "
                + "\(Quantity.seconds(plan.budget)); fewer \(Setting.workers) or \(Setting.epochs) would shorten it"
        }
        let names = shortenedNames.distinct.listed("and")
        let shorteningNote = "to fit \(budget), runs of \(names) are shortened; \(Setting.epochs) sets their length"
        // The runs of a quick study are short anyway.
        let needsShorteningNote = !shortenedNames.isEmpty && !plan.configs[0].isQuick
        let notes = [needsShorteningNote ? shorteningNote : nil, overrun].compactMap(\.self).map { Note($0) }
        for index in runs.indices { scheduler.runs[index].origin.notes += notes }
        return overrun
    }

    /// The share of its budget that the study has used; nil for other experiments.
    package var shareOfBudget: Double? { study.map { $0.owner.ledger.secondsUsed / $0.plan.budget } }

    /// Makes the missing runs, and all that a study adds to them.
    func make(_ call: RunScheduler.Call) throws {
        guard let (plan, owner, trials) = study else {
            try scheduler.run(call)
            return noteMissingRuns(wasStopped: call.stop.isRequested)
        }
        // The closures of the call refer to this experiment, so keeping the study would be a reference cycle.
        defer { study = nil }
        trials.call = call
        for index in runs.indices {
            scheduler.records[index]?.notes.removeAll { $0.text.hasPrefix(Self.overrunPrefix) }
        }
        try owner.make()
        // A host that is not told of runs knows only the state of the latest, such as the statistics of batch
        // normalisation. So the last run is made again after all trials.
        let last = runs.count - 1
        guard unguidedHost != nil, !call.stop.isRequested, let studied = records[last],
            plan.configs.contains(where: { $0.entersRace || $0.scope.repeatCount > 0 })
        else { return }
        scheduler.records[last] = nil
        try scheduler.run(call)
        scheduler.records[last]?.takeStudy(of: studied)
    }

    /// The problem of a host (a program in Python or C that supplies the model), if it is not told when runs begin.
    private var unguidedHost: HostedProblem? {
        (runs[0].problem as? HostedProblem).flatMap { $0.facts.followsRuns ? nil : $0 }
    }

    /// Makes a first request to an `unguidedHost`.
    ///
    /// Such a host may start the threads of its workers only after its first request, so that must belong to no worker.
    private func wakeHost() throws {
        let clock = runs[0].options.clock
        guard let hosted = unguidedHost, !clock.kind.isVirtual, clock.processes == nil else { return }
        var gradient: [Double] = []
        let start = hosted.facts.start
        _ = try hosted.makeEvaluator(team: scheduler.team).evaluate(
            start.span, TrialRecipe(runs[0]).figures, gradient: &gradient)
    }
}

extension RunRecord {
    /// Copies the study's results from an earlier record of the same run.
    fileprivate mutating func takeStudy(of other: RunRecord) {
        race = other.race
        rival = other.rival
        lossTables = other.lossTables
        repeats = other.repeats
        notes = other.notes
        if !repeats.isEmpty { addDelays(ofRepeats: [other.allDelays]) }
    }
}
