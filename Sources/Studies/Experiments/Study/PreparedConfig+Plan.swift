// Derives the plain values of a study's configuration from its checked runs.

import DataRows
import Losses
import Measurement
import Messaging
import Platform
import SwitchModel
import Training

extension PreparedConfig {
    /// A model with fewer operations in a step is replayed on one thread. Its workers are no faster than that, and its
    /// trials are too short for them to overlap.
    private static let fewOperations = 2e4
    /// The time to check a run, and to make its record.
    private static let secondsOfRecord = 1e-3

    /// The plan of this configuration, which has the index `number` in `study`. At most `mostAtOnce` trials run at the
    /// same time.
    func makeConfigPlan(number: Int, in study: StudyPlan, mostAtOnce: Int) -> ConfigPlan {
        let run = firstRun
        let recipe = TrialRecipe(run)
        var plan = ConfigPlan(single: single ?? number, raceKey: entersRace ? run.identity.ofRace : nil)
        plan.algorithm = ([run.label] + run.varied.sorted(by: <).map { "\($0) \($1)" }).joined(separator: ", ")
        plan.workers = run.workers
        if case .alternative(let other) = role { plan.alternativeTo = other }
        plan.runCount = role == .run ? runs.count : 0
        plan.seed = run.options.seed
        plan.epochRows = Double(run.problem.rowCount)
        plan.fewestRows = recipe.fewestRows
        plan.lengths = lengths(fewestRows: recipe.fewestRows)
        plan.hasOpenLength = makeShorterRuns != nil
        plan.rowsOfTauRun = hasTauRuns ? TauRuns.updates * Double(run.options.rowsPerUpdate) : nil
        plan.storedLength = storedLength
        plan.mostSeconds = (run.options.clock.kind.isVirtual ? nil : run.options.maxSeconds) ?? .infinity
        plan.automaticStep = run.needs.stepSize
        plan.hasGivenStep = hasGivenStep
        plan.isTuned = run.isTuned && !hasGivenStep
        plan.repeatCount = scope.repeatCount
        plan.hasGivenRepeats = hasGivenRepeats && plan.repeatCount > 0
        plan.hasControls = scope.measuresControls
        plan.isQuick = isQuick || isOnlyTimed
        plan.isOnlyTimed = isOnlyTimed
        plan.isModelled = run.options.clock.kind.isModel
        plan.isVirtual = run.options.clock.kind.isVirtual
        plan.isPadded = run.options.clock.paddedSeconds != nil
        plan.mayBeTimedFirst = mayBeTimedFirst
        describeTrials(in: &plan, recipe, single: study.configs[plan.single].runs[0], mostAtOnce: mostAtOnce)
        describeLoss(in: &plan, recipe)
        plan.work = countedPace(isReplayed: plan.isReplayed, recipe)
        plan.workOfRun = countedPace(isReplayed: false, recipe)
        return plan
    }

    /// Whether its tau depends on timing, so that many updates are needed to show the distribution.
    private var hasTauRuns: Bool {
        let run = firstRun
        let facts = run.options.algorithm.facts
        // Replicas of the model have no tau.
        let sharesOneModel = run.needs.hasTwin || run.needs.comparesGradients
        let countsTau = run.needs.isInPlace ? sharesOneModel : facts.evaluates.countsUpdates && !facts.takesRounds
        return mayHaveTauRuns && run.workers > 1 && facts.isRacing && run.options.needsStaleness && countsTau
    }

    /// The time of its long runs at their shortest length. It comes from counted work, and from the delays that a real
    /// clock waits for.
    package var leastSeconds: Double {
        let run = firstRun
        let clock = run.options.clock
        let recipe = TrialRecipe(run)
        let rows = lengths(fewestRows: recipe.fewestRows).map(\.rows).min() ?? 0
        let pace = countedPace(isReplayed: false, recipe)
        let onOneCore = pace.secondsPerRun + rows * pace.secondsPerRow
        guard !clock.kind.isVirtual else { return Double(runs.count) * onOneCore }
        let cores = Double(run.workers) / Double(max(1, run.placement.oversubscription))
        let megabytes = 4e-6 * Double(run.problem.parameterCount)
        let ofMessage = clock.kind.cost.map { $0.latencySeconds + megabytes * $0.secondsPerMegabyte } ?? 0
        let waiting = rows / recipe.fewestRows * (ofMessage + (clock.computeSeconds ?? 0))
        return Double(runs.count) * (onOneCore / cores + waiting)
    }

    /// The counted time of a trial or a run, with its evaluation. It decides the planned seeds, and the length of runs on
    /// the virtual clock.
    private func countedPace(isReplayed: Bool, _ recipe: TrialRecipe) -> TimeEstimates.Pace {
        let run = firstRun
        let cost = RunCost(of: run.problem, run.options, run.needs, callsHost: run.usesHostedParts)
        let judgedRows = Double(run.problem.summary.test?.rows ?? run.problem.rowCount) / (recipe.judgesSample ? 8 : 1)
        let fixed = Self.secondsOfRecord + judgedRows * cost.perEvaluatedRow
        return isReplayed ? (cost.perPlainRow, fixed) : (cost.perTrainedRow, fixed + cost.setUp)
    }

    /// Says which threads make the trials, and which configurations share them.
    private func describeTrials(in plan: inout ConfigPlan, _ recipe: TrialRecipe, single: PreparedRun, mostAtOnce: Int)
    {
        let run = firstRun
        // A replay is plain SGD on one thread, with delays drawn from those that the workers had.
        let isPlain = run.needs.isPlainSGDWithDelays && !run.hasHostedParts
        let isSmall = run.problem.operationsPerRow * Double(run.options.rowsPerUpdate) < Self.fewOperations
        let differsFromSingle =
            run.identity.without([.seed, .straggler]) != single.identity.without([.seed, .straggler])
        plan.hasTrials = run.needs.mayBeRepeated && !isOnlyTimed && recipe.mayAnneal
        let isParallel = run.workers > 1 && !run.options.algorithm.facts.isSerial
        plan.hasDelays = isParallel || differsFromSingle
        // The delays of a straggler belong to its rows, which a histogram does not show.
        let mayReplayDelays = isSmall && run.identity[.straggler] == nil
        plan.isReplayed = isPlain && !run.callsHost && (!plan.hasDelays || mayReplayDelays)
        plan.needsRealTrials =
            plan.isReplayed && plan.hasDelays && run.needs.isInPlace && run.placement.oversubscription <= 1
        plan.longestDelay = isPlain && run.needs.hasTwin ? recipe.longestDelay : 0
        let plain = recipe.replaying(TrialRecipe.noDelays)
        let used = plan.isReplayed ? plain : recipe
        plan.width = TrialRecipe.width(of: [used], most: mostAtOnce)
        plan.stepsPerPass = used.stepsPerPass
        // With one worker, many algorithms are the same plain SGD, so their trials are made once.
        let trial = (isPlain && !plan.hasDelays ? plain : recipe).complete(rows: plan.lengths[0].rows, step: 1, seed: 0)
        plan.identity = run.identity.ofRace
        plan.identity.add(trial)
        // "code" is the fingerprint of a host program's own parts.
        let ofDelays: [Setting] = plan.hasDelays ? [.workers, .placement] : []
        for setting in [.seed, "code", .targetLoss] + ofDelays {
            plan.identity[setting] = run.identity[setting]
        }
    }

    /// Says on which rows the trials are evaluated, and where their loss begins.
    private func describeLoss(in plan: inout ConfigPlan, _ recipe: TrialRecipe) {
        let run = firstRun
        plan.target = RaceTarget(
            loss: run.options.targetLoss ?? 0, isOnTestRows: run.problem.summary.test != nil,
            isSample: recipe.judgesSample, isGiven: run.options.targetLoss != nil)
        let needsConstantLoss = plan.isTuned || entersRace
        let builtIn = needsConstantLoss ? run.problem as? any SampledProblem : nil
        plan.constantLoss = plan.target.isOnTestRows ? builtIn?.constantLoss : builtIn?.constantTrainingLoss
        plan.continuesModel = run.options.startParameters != nil
    }
}
