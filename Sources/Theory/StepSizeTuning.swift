// Finds the step size with the lowest training loss for one run, for `--tune step-size`. Any thread may use it.

package import Measurement
internal import Platform
package import Training

/// The step sizes that were tried for a run, and the best one. Test rows play no part in the choice.
package struct StepSizeTuning: Codable, Sendable, Equatable {
    package struct Trial: Codable, Sendable, Equatable {
        /// The first step size of the schedule.
        package let stepSize: Double
        /// The training loss plus the penalty at the end of the run; nil if the run has diverged.
        package let objective: Double?
    }

    /// The key in a run's record.
    package static let key = "tuning"
    /// One step size more than needed on each side, because the loss of a single run is noisy.
    private static let search = StepSizeSearch(factor: 2, reach: 0x1p20, patience: 2)

    /// By increasing step size.
    package let trials: [Trial]
    /// The best step size, or the smallest if all runs have diverged.
    package let stepSize: Double
    /// The seed of the trials.
    package let seed: UInt64

    /// Searches from the step size of `options`, which may be `auto`, and keeps the form of its schedule. `train` makes
    /// one run. The search ends early if `stop` is requested.
    package init(_ options: TrainingOptions, stop: StopRequest, train: (TrainingOptions) throws -> RunRecord) throws {
        var options = options
        // These rules look at the test rows.
        (options.targetLoss, options.targetAccuracy, options.patience) = (nil, nil, nil)
        (options.limitsEvaluation, options.evaluationsPerEpoch) = (false, 0)
        (options.trainLoss, options.gradientNorm, options.recordingCost) = (.end, .never, .never)
        options.isOnlyRun = false
        let first = try train(options)
        let start = try StepSize(parsing: first.settings.stepSize).start ?? 1
        var trials: [Trial] = []
        var best: (stepSize: Double, objective: Double)?
        try Self.search.run(from: start) { size in
            guard trials.isEmpty || !stop.isRequested && Float(size).isNormal else { return .worse }
            options.stepSize.start = size
            let record = trials.isEmpty ? first : try train(options)
            let objective = record.status == .diverged ? nil : record.points[record.keptPoint].objective
            trials.append(Trial(stepSize: size, objective: objective?.isFinite == true ? objective : nil))
            guard let objective, objective < best?.objective ?? .infinity else { return .worse }
            best = (size, objective)
            return .better
        }
        self.trials = trials.sorted { $0.stepSize < $1.stepSize }
        stepSize = best?.stepSize ?? self.trials[0].stepSize
        seed = options.seed
    }

    package var figure: AlgorithmFigure {
        let (least, most) = (trials[0].stepSize, trials[trials.count - 1].stepSize)
        let range: FigureText =
            "\(trials.count) step sizes from \(.number(least, digits: 3)) to \(.number(most, digits: 3))"
        let isAtEdge = stepSize == least || stepSize == most
        var text: FigureText = isAtEdge ? "tuning found no minimum within " : "the training loss is the lowest of "
        text += range
        return AlgorithmFigure(Self.key, self, text: text, isRemark: isAtEdge)
    }
}
