// Defines what a record says about `--step-size pilot`.

internal import Platform

/// The result of a pilot: short trial runs, and the step size that they chose.
///
/// `auto` is the automatic step size, which a run gets without a pilot.
package struct PilotResult: Codable, Sendable, Equatable {
    package struct Trial: Codable, Sendable, Equatable {
        package let stepSize: Double
        /// A built-in model has `heldOutLoss`, and a user's own model has `trainLoss`. Both are nil if the trial has
        /// diverged.
        package let heldOutLoss, trainLoss: Double?
        /// The trial's value of `PilotResult.denseShare`; nil unless the pilot chooses that share.
        package var denseShare: Double?

        package init(stepSize: Double, heldOutLoss: Double? = nil, trainLoss: Double? = nil) {
            self.stepSize = stepSize
            self.heldOutLoss = heldOutLoss
            self.trainLoss = trainLoss
        }
    }

    fileprivate static let key = "pilot"

    /// The trials in the order in which they ran, starting with the step size `auto`. Empty if the run was too
    /// short, or had too few rows.
    package var trials: [Trial] = []
    /// The number of rows in the sample, including the held-out ones.
    package var rows = 0
    /// The first step size of the schedule; nil if the run keeps `auto`.
    package var stepSize: Double?
    /// The Nesterov momentum of `trials`, if the pilot has added it; otherwise nil.
    package var momentum: Double?
    /// For a neural network on sparse rows: the step size of its dense part, divided by that of its first layer's
    /// weights. Nil unless the pilot has chosen it.
    package var denseShare: Double?
    /// The duration of the pilot. No other time in the record includes it.
    package var seconds = 0.0
    /// True if the run failed with the pilot's choice, and was repeated with `saferStepSize`; otherwise nil.
    package var wasDiscarded: Bool?
    /// True if the sample was too small for the rare features, which may have kept the step size small; otherwise nil.
    package var wasLimited: Bool?

    package init() {}

    /// The chosen step size as a multiple of `auto`.
    package var factor: Double {
        guard let stepSize else { return 1 }
        let auto = trials.first?.stepSize ?? stepSize
        return stepSize / auto
    }

    /// The step size for a second run, if the first one fails. It is nil, which stands for `auto`, if the pilot has
    /// exceeded `auto` or has added momentum to it. Otherwise it is a quarter of the failed step size.
    package var saferStepSize: Double? {
        let isBeyondAuto = factor > 1 || (factor == 1 && momentum != nil)
        guard !isBeyondAuto, let failedStepSize = stepSize ?? trials.first?.stepSize else { return nil }
        return failedStepSize / 4
    }

    package var note: Note? {
        guard wasLimited == true else { return nil }
        return Note(
            "many features are too rare for the pilot's sample, so the step size may be too small; \(Setting("tune")) step-size tries all rows"
        )
    }

    /// The entry for the run record. `options` are the command-line options that repeat the run without a pilot.
    /// A run that continues a saved model uses only `share` times the step size that the pilot finds for a new model.
    package func figure(repeatedBy options: String, share: Double = 1) -> AlgorithmFigure {
        if wasDiscarded == true {
            return AlgorithmFigure(Self.key, self).summarised(
                under: .stepSize, as: "lowered after a run with the pilot's choice failed")
        }
        let times = FigureText.Part.number(share, digits: 2)
        if trials.isEmpty {
            var text: FigureText = "the run is too short for a pilot, so the step size is "
            if share != 1 { text += "\(times) times " }
            text += "auto"
            return AlgorithmFigure(Self.key, self, text: text, isRemark: true).summarised(under: .stepSize, as: nil)
        }
        let size = factor < 1 ? "auto / \(Int((1 / factor).rounded()))" : "\(Int(factor.rounded())) x auto"
        var text: FigureText =
            stepSize == nil ? "a pilot kept the step size auto" : "a pilot chose the step size \(size)"
        if momentum != nil { text += " and added momentum" }
        if let denseShare { text += ", and \(.number(denseShare, digits: 3)) of that for the dense part," }
        text += " in \(.seconds(seconds))"
        if share != 1 { text += " for a new model; the saved model continues with \(times) times that step size" }
        if !options.isEmpty { text += "; to repeat: \(options)" }
        var summary: FigureText = "chosen by a pilot (short trials)"
        if share != 1 { summary = "\(times) times a pilot's choice for a new model" }
        return AlgorithmFigure(Self.key, self, text: text).summarised(under: .stepSize, as: summary)
    }
}

extension RunRecord {
    /// The result of `--step-size pilot`; nil if no pilot ran.
    package var pilot: PilotResult? { figures[PilotResult.key] }
}
