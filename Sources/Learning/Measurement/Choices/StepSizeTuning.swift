// Defines what a record says about `--tune step-size`.

internal import Platform

/// The step sizes that were tried for a series of runs, and the best one.
package struct StepSizeTuning: Codable, Sendable, Equatable {
    package struct Trial: Codable, Sendable, Equatable {
        /// The first step size of the schedule.
        package let stepSize: Double
        /// The schedule, such as `auto*cosine`. It is nil in records whose search kept the run's own schedule.
        package let schedule: String?
        /// The final training loss plus the penalty, or the loss on the held-out rows if `byHeldOutRows` is set. Nil if
        /// the run diverged.
        package let objective: Double?
        /// The final loss on the test rows, which plays no part in the choice; nil if it was not computed.
        package let testLoss: Double?
        /// True if the objective rose to more than twice its initial value on the way; otherwise nil.
        package var blewUp: Bool?
        /// The time from which on every evaluation met the target. An earlier, isolated evaluation that met the target
        /// does not count, because it may have been luck.
        package let secondsToTarget: Double?
        /// The mean `objective` of all seeds, if all were run and none has diverged.
        package var meanObjective: Double?
        /// The trial's values of `StepSizeTuning.momentum` and `StepSizeTuning.denseShare`.
        package var momentum, denseShare: Double?

        /// What tells the trial from others with the same step size, such as `auto*cosine, dense share 0.5`.
        package var variant: String {
            [schedule, momentum.map { "Nesterov momentum \($0)" }, denseShare.map { "dense share \($0)" }].compactMap(
                \.self
            )
            .joined(separator: ", ")
        }

        /// A trial of which only the final loss is known.
        package init(stepSize: Double, schedule: String, loss: Double) {
            self.stepSize = stepSize
            self.schedule = schedule
            objective = loss.isFinite ? loss : nil
            testLoss = nil
            secondsToTarget = nil
        }

        /// Summarises one trial run. If `endsByChance` is set, the final value is noisy, so the objective is the
        /// highest value in the last third of the evaluations.
        package init(
            stepSize: Double, schedule: String, _ record: RunRecord, byHeldOutRows: Bool, endsByChance: Bool,
            isTarget: (TrainingPoint) -> Bool
        ) {
            func value(_ point: TrainingPoint) -> Double? { byHeldOutRows ? point.loss : point.objective }
            let values = record.points.compactMap(value)
            let keptPoint = record.status == .diverged ? nil : record.points[record.keptPoint]
            let noisyTail = values.suffix(endsByChance ? values.count / 3 : 0)
            let finalValue = keptPoint.flatMap(value).map { noisyTail.reduce($0, max) }
            let isLossOnTestRows = record.test != nil && !byHeldOutRows
            testLoss = isLossOnTestRows ? keptPoint?.loss : nil
            self.stepSize = stepSize
            self.schedule = schedule
            let endedFinite = finalValue?.isFinite == true
            objective = endedFinite ? finalValue : nil
            // Unlike `$0 > 2 * values[0]`, this also works for a negative initial value.
            let hasDoubled = values.contains { $0 - values[0] > abs(values[0]) }
            blewUp = endedFinite && hasDoubled ? true : nil
            let evaluations = record.evaluations
            let afterLastMiss = evaluations.lastIndex { !isTarget($0) }.map { $0 + 1 } ?? 0
            secondsToTarget = endedFinite ? evaluations.dropFirst(afterLastMiss).first?.seconds : nil
        }
    }

    fileprivate static let key = "tuning"

    /// All trials, sorted by schedule and then by increasing step size.
    package let trials: [Trial]
    /// The step size and the schedule of the best trial.
    package let stepSize: Double
    package let schedule: String?
    /// The Nesterov momentum and the dense share of the best trial, if the search has chosen them.
    package let momentum, denseShare: Double?
    /// The seed of the trials.
    package let seed: UInt64
    /// True if some training rows were held out, and the trials were ranked by their loss on these rows; otherwise nil.
    package var byHeldOutRows: Bool?

    /// True if a study has ranked the trials by their loss on the test rows; otherwise nil.
    package var byTestRows: Bool?

    /// The name of the loss by which the trials were ranked.
    package var lossName: String {
        if byHeldOutRows == true { "held-out loss" } else if byTestRows == true { "test loss" } else { "training loss" }
    }

    package init(_ trials: [Trial], best: Trial, seed: UInt64) {
        self.trials = trials
        stepSize = best.stepSize
        schedule = best.schedule
        momentum = best.momentum
        denseShare = best.denseShare
        self.seed = seed
    }

    /// The trial that was chosen.
    package var best: Trial? {
        trials.first {
            $0.stepSize == stepSize && $0.schedule == schedule && $0.momentum == momentum && $0.denseShare == denseShare
        }
    }

    /// A warning that the chosen step size may be poor; nil if there is no sign of that.
    package var warning: String? {
        let sizes = trials.map(\.stepSize)
        if stepSize == sizes.min() || stepSize == sizes.max() {
            return "tuning found no minimum: the step size is at the edge of those that were tried"
        }
        return best?.blewUp == true ? "at the tuned step size, the loss first rose to twice its start" : nil
    }

    /// The entry for the run record.
    package var figure: AlgorithmFigure {
        let sizes = trials.map(\.stepSize)
        let isByTime = trials.contains { $0.secondsToTarget != nil }
        var text: FigureText = isByTime ? "the time to the target is the shortest" : "the \(lossName) is the lowest"
        text += " of \(trials.count) trials with step sizes from \(.number(sizes.min() ?? 0, digits: 3))"
        text += " to \(.number(sizes.max() ?? 0, digits: 3))"
        let options = [
            momentum.map { "\(Setting.momentum) \($0) \(Setting.nesterov)" },
            denseShare.map { "\(Setting.denseShare) \($0)" },
        ]
        for case let option? in options { text += "; the search also chose \(option)" }
        return AlgorithmFigure(Self.key, self, text: text)
            .summarised(under: .stepSize, as: "the best of \(trials.count) trials")
    }
}

extension RunRecord {
    /// The result of `--tune step-size`; nil if the step size was not tuned.
    package var tuning: StepSizeTuning? { figures[StepSizeTuning.key] }
}
