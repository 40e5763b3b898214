// Derives the options of a tuning trial, a pilot or a control run from those of a run.
//
// A tuning trial tries one step size. A pilot trains on a sample of the rows. `attached.probing` asks for extra
// evaluations of the loss between the regular ones.

internal import DataRows
internal import Messaging
package import Platform
internal import SwitchModel

extension TrainingOptions {
    /// The minimum number of evaluations in a trial. Without a target, few are needed, because they only have to show
    /// whether the loss ever rose.
    private var evaluationsOfTrial: Int { hasTarget ? 24 : 6 }

    /// The options for a tuning trial: no stop rules, no padding of gradients, and enough evaluations of the training
    /// loss to show its curve. If the user asked for more evaluations, they are kept.
    package func forTuningTrial(on problem: any MinibatchProblem) -> TrainingOptions {
        var trial = self
        trial.clock.removePadding()
        trial.attached.probing = hasTarget ? .forTrial : .off
        trial.targetLoss = nil
        trial.targetAccuracy = nil
        trial.patience = nil
        trial.limitsEvaluation = false
        trial.attached.isOnlyRun = false
        trial.trainLoss = .every
        trial.gradientNorm = .never
        trial.recordingCost = .never
        // Without test rows, a target refers to all training rows, so it cannot be checked on a sample.
        trial.samplesTrainingRows =
            problem.rowCount >= EvaluationBudget.fewRows && (!hasTarget || problem.summary.test != nil)
        // A host program's model gets fewer evaluations, because their cost is unknown.
        let evaluations = evaluationsOfTrial / (problem.capabilities.isHosted ? 3 : 1)
        if let steps, evaluationsPerEpoch <= 1 {
            trial.stepsPerEvaluation = min(stepsPerEvaluation ?? steps, max(1, steps / evaluations))
            trial.evaluationsPerEpoch = 1
        } else if stepsPerEvaluation == nil {
            let perEpochRoundedUp = (evaluations - 1) / max(1, epochs) + 1
            trial.evaluationsPerEpoch = max(evaluationsPerEpoch, perEpochRoundedUp)
            trial.epochsPerEvaluation = hasTarget ? 1 : max(1, epochs / evaluations)
        }
        if trial.pausesDelayClients {
            trial.evaluationsPerEpoch = 0
            trial.stepsPerEvaluation = nil
        }
        return trial
    }

    /// The same training without stop rules, logs and traces. It pauses after each epoch, unless that would delay
    /// asynchronous clients.
    package var withoutOutputs: TrainingOptions {
        var pass = self
        pass.targetLoss = nil
        pass.targetAccuracy = nil
        pass.patience = nil
        pass.limitsEvaluation = false
        pass.evaluationsPerEpoch = 1
        pass.epochsPerEvaluation = 1
        pass.stepsPerEvaluation = nil
        pass.attached.probing = .off
        pass.gradientNorm = .never
        pass.recordingCost = .never
        pass.keepsUpdateLog = false
        pass.recordsOrder = false
        pass.keepsComputeTrace = false
        pass.keptEvents = 0
        pass.attached.isOnlyRun = false
        pass.attached.appliedOrder = nil
        if pass.pausesDelayClients { pass.evaluationsPerEpoch = 0 }
        return pass
    }

    /// The options with which one worker would train on `problem`: without delays, stragglers, faults and attacks. If
    /// the algorithm needs several workers, plain minibatch SGD takes its place.
    package func forOneWorker(on problem: any MinibatchProblem) -> TrainingOptions {
        var single = self
        (algorithm.type as? any DelayingOwnGradients.Type)?.removeDelays(from: &single.algorithm.tree)
        single.clock.straggler = .none
        single.faults = .none
        single.exchange.attack = nil
        single.startSpread = nil
        single.attached.chosenLayout = nil
        if partition?.groupColumn != nil {
            single.partition = nil
            single.attached.rowGroups = nil
        }
        let runsAlone = (try? RunParts.check(problem, workers: 1, single)) != nil
        if !runsAlone {
            single.algorithm = Algorithm(GradientAggregation.self)
            single.exchange = ExchangeOptions()
        }
        return single
    }

    /// Replaces the step size with the one that a run has derived from it.
    mutating func use(_ resolved: StepSize) {
        stepSize = resolved
        derived.epochsOfStepSize = nil
    }

    /// Ends the run after `most` epochs, if it is longer. The warm-up keeps its share of the run.
    package mutating func shorten(toEpochs most: Int) {
        guard most < epochs else { return }
        stepRule.warmUpEpochs *= Double(most) / Double(epochs)
        epochs = most
    }

    /// The options for a pilot on a sample of the rows. The pilot makes the same kind of steps as the run, and measures
    /// nothing. Its result depends neither on the run's seed nor on the machine.
    package func forPilot(sendsMessages: Bool) throws(InputError) -> TrainingOptions {
        var pilot = TrainingOptions(algorithm)
        pilot.batchSize = batchSize
        pilot.order = order
        pilot.orderVariant = orderVariant
        pilot.stepRule = stepRule
        pilot.optimizerKinds = optimizerKinds
        pilot.exchange = exchange
        pilot.startParameters = startParameters
        pilot.searchesLine = searchesLine
        pilot.derived.shareOfUsualBatch = derived.shareOfUsualBatch
        pilot.evaluationsPerEpoch = 0
        pilot.trainLoss = .never
        pilot.staleness = .off
        pilot.attached.probing = .off
        pilot.epochs = epochs
        pilot.stepSize = stepSize
        if partition?.groupColumn == nil { pilot.partition = partition }
        guard sendsMessages else {
            pilot.exchange.collective = nil
            return pilot
        }
        // On this clock, every gradient takes the same time, and messages take none.
        pilot.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
        pilot.clock.computeSeconds = 1
        // Without a codec, all collectives give the same sum, and some do not work on this clock.
        if exchange.codec == nil { pilot.exchange.collective = nil }
        return pilot
    }
}
