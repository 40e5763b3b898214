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
        plan.work = countedWork(isReplayed: plan.isReplayed, recipe)
        plan.workOfRun = workOfRun(recipe)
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
        let work = workOfRun(recipe)
        let onOneCore = CountedWork.secondsPerUnit * (work.perTrial + rows * work.perRow)
        guard !clock.kind.isVirtual else { return Double(runs.count) * onOneCore }
        let cores = Double(run.workers) / Double(max(1, run.placement.oversubscription))
        let megabytes = 4e-6 * Double(run.problem.parameterCount)
        let ofMessage = clock.kind.cost.map { $0.latencySeconds + megabytes * $0.secondsPerMegabyte } ?? 0
        let waiting = rows / recipe.fewestRows * (ofMessage + (clock.computeSeconds ?? 0))
        return Double(runs.count) * (onOneCore / cores + waiting)
    }

    private func workOfRun(_ recipe: TrialRecipe) -> (perRow: Double, perTrial: Double) {
        let run = firstRun
        var work = countedWork(isReplayed: false, recipe)
        // Workers with models of their own average them whole, even if their steps are sparse.
        let averagesModels = run.workers > 1 && run.options.algorithm.facts.evaluates == .windows
        if run.needs.hasDenseSteps || averagesModels {
            work.perRow += Work.ofParameter * Double(run.problem.parameterCount) / Double(run.options.rowsPerUpdate)
        }
        return work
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

    /// Very rough nanoseconds. They decide the planned seeds, and the length of runs on the virtual clock. So they
    /// must not be measured, nor changed lightly.
    private enum Work {
        static let ofTrial = 1e6
        static let ofRow = 100.0
        static let operationsInUnit = 10.0
        static let ofMessage = 1e3
        /// A dense step passes over each parameter several times.
        static let ofParameter = 0.5
        static let ofCallToHost = 3e5
        /// Training on a row takes as long as evaluating this many.
        static let judgedRowsPerRow = 3.0
        /// A sample has one of this many rows.
        static let rowsPerSampledRow = 8.0
    }

    /// The work of a trial for each row that it trains on, and its fixed work of setting up and evaluating.
    private func countedWork(isReplayed: Bool, _ recipe: TrialRecipe) -> (perRow: Double, perTrial: Double) {
        let run = firstRun
        let problem = run.problem
        // One thread simulates all messages of a collective, and a ring has N for each worker.
        let isSimulatedRing = run.options.clock.kind.isVirtual && run.options.algorithm.facts.isDataParallel
        let sendsNothing = isReplayed || run.needs.isInPlace
        let messages: Double = if sendsNothing { 0 } else if isSimulatedRing { Double(run.workers) } else { 1 }
        let ofStep = run.callsHost ? Work.ofCallToHost : Work.ofMessage * messages
        let ofRow = Work.ofRow + problem.operationsPerRow / Work.operationsInUnit
        let judgedRows =
            Double(problem.summary.test?.rows ?? problem.rowCount) / (recipe.judgesSample ? Work.rowsPerSampledRow : 1)
        return (
            ofRow + ofStep / Double(run.options.rowsPerUpdate),
            Work.ofTrial + judgedRows * ofRow / Work.judgedRowsPerRow + Double(problem.parameterCount)
        )
    }
}
