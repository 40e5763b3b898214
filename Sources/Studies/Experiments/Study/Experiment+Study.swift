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

    /// Creates the study, and shortens the runs that are too slow for its budget. Call this before resuming, because it
    /// changes the identities of those runs. Returns the note that the study will exceed its budget; nil if it will
    /// not.
    @discardableResult package func begin(_ studyPlan: StudyPlan, stop: StopRequest) throws -> String? {
        try wakeHost()
        let call = RunScheduler.Call(
            mostAtOnce: mostAtOnce, stop: stop, checkpoint: nil, observer: ExperimentObserver())
        let trials = TrainedStudy(studyPlan.configs, scheduler, call)
        let configPlans = studyPlan.configs.enumerated().map { number, config in
            config.makeConfigPlan(number: number, in: studyPlan, mostAtOnce: mostAtOnce)
        }
        // This initializer times the configurations briefly, and chooses the length of their runs.
        let study = Study(configPlans, trials, budget: studyPlan.budget, on: studyPlan.clock)
        studyState = (studyPlan, study, trials)
        let shortenedAlgorithms = try shortenRuns(asChosenBy: study, trials)

        let budget = Setting("budget")
        let overrunNote = study.secondsOverBudget.map {
            "\(Self.overrunPrefix) \(Quantity.seconds($0)), which is longer than its \(budget) of "
                + "\(Quantity.seconds(studyPlan.budget)); "
                + "fewer \(Setting.workers) or \(Setting.epochs) would shorten it"
        }
        let names = shortenedAlgorithms.distinct.listed("and")
        let shorteningNote = "to fit \(budget), runs of \(names) are shortened; \(Setting.epochs) sets their length"
        // The runs of a quick study are short anyway.
        let needsShorteningNote = !shortenedAlgorithms.isEmpty && !studyPlan.configs[0].isQuick
        let notes = [needsShorteningNote ? shorteningNote : nil, overrunNote].compactMap(\.self).map { Note($0) }
        for index in runs.indices { scheduler.runs[index].origin.notes += notes }
        return overrunNote
    }

    /// Replaces the runs of each configuration for which `study` has chosen a shorter length. Returns the name of the
    /// algorithm of each such configuration whose loss matters.
    private func shortenRuns(asChosenBy study: Study, _ trials: TrainedStudy) throws -> [String] {
        var algorithmNames: [String] = []
        for (config, runIndices) in zip(study.configs, scheduler.series) {
            let prepared = trials.prepared(config)
            guard let shorterLength = config.length.shortening, let makeShorterRuns = prepared.makeShorterRuns else {
                continue
            }
            for (index, var run) in zip(runIndices, try makeShorterRuns(shorterLength)) {
                run.origin.options = runs[index].origin.options
                run.origin.notes = runs[index].origin.notes
                scheduler.runs[index] = run
            }
            if !prepared.isOnlyTimed { algorithmNames.append(runs[runIndices.lowerBound].options.algorithm.name) }
        }
        return algorithmNames
    }

    /// The share of its budget that the study has used; nil for other experiments.
    package var shareOfBudget: Double? { studyState.map { $0.study.ledger.secondsUsed / $0.plan.budget } }

    /// Makes the missing runs, and all that a study adds to them.
    func make(_ call: RunScheduler.Call) throws {
        guard let (studyPlan, study, trials) = studyState else {
            try scheduler.run(call)
            return noteMissingRuns(wasStopped: call.stop.isRequested)
        }
        // The closures of the call refer to this experiment, so keeping the study would be a reference cycle.
        defer { studyState = nil }
        trials.call = call
        for index in runs.indices {
            scheduler.records[index]?.notes.removeAll { $0.text.hasPrefix(Self.overrunPrefix) }
        }
        try study.make()
        try remakeLastRunForHost(after: studyPlan, call)
    }

    // MARK: Hosts

    /// The problem of a host (a program in Python or C that supplies the model) that is not told when runs begin; nil
    /// for all other problems.
    private var hostUnawareOfRuns: HostedProblem? {
        (runs[0].problem as? HostedProblem).flatMap { $0.facts.followsRuns ? nil : $0 }
    }

    /// Makes the last run again for a `hostUnawareOfRuns`, if the study may have trained since that run.
    ///
    /// Such a host keeps only the state of the latest training, such as the statistics of batch normalisation. That
    /// state must belong to the last run, and not to a trial or a repeat.
    private func remakeLastRunForHost(after studyPlan: StudyPlan, _ call: RunScheduler.Call) throws {
        let last = runs.count - 1
        guard hostUnawareOfRuns != nil, !call.stop.isRequested, let studiedRecord = records[last] else { return }
        let hasTrialsOrRepeats = studyPlan.configs.contains { $0.entersRace || $0.scope.repeatCount > 0 }
        guard hasTrialsOrRepeats else { return }
        // The scheduler makes the runs that have no record.
        scheduler.records[last] = nil
        try scheduler.run(call)
        scheduler.records[last]?.takeStudy(of: studiedRecord)
    }

    /// Makes a first request to a `hostUnawareOfRuns`.
    ///
    /// Such a host may start the threads of its workers only after its first request, so that must belong to no worker.
    private func wakeHost() throws {
        let clock = runs[0].options.clock
        guard let hosted = hostUnawareOfRuns, !clock.kind.isVirtual, clock.processes == nil else { return }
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
