// Defines what a record says about `--step-size pilot`.

internal import Platform

/// The result of a pilot: short trial runs, and the step size that they chose.
///
/// `auto` is the automatic step size, which a run gets without a pilot.
package struct PilotResult: Codable, Sendable, Equatable {
    package struct Trial: Codable, Sendable, Equatable {
        package let stepSize: Double
        /// A trial has `trainLoss` if no rows could be held out. Both are nil if the trial has diverged.
        package let heldOutLoss, trainLoss: Double?
        /// The updates after which the trial reached the run's target; nil if it did not.
        package var updatesToTarget: Double?
        /// The trial's values of `PilotResult.momentum` and `PilotResult.denseShare`.
        package var momentum, denseShare: Double?

        package init(stepSize: Double, heldOutLoss: Double? = nil, trainLoss: Double? = nil) {
            self.stepSize = stepSize
            self.heldOutLoss = heldOutLoss
            self.trainLoss = trainLoss
        }
    }

    fileprivate static let key = "pilot"

    /// The trials in the order in which they ran, starting with the step size `auto`. Empty if no trial could run.
    package var trials: [Trial] = []
    /// The number of rows in the sample, including the held-out ones.
    package var rows = 0
    /// The first step size of the schedule; nil if the run keeps `auto`.
    package var stepSize: Double?
    /// The Nesterov momentum, if the pilot has added it; otherwise nil.
    package var momentum: Double?
    /// For a neural network on sparse rows: the step size of its dense part, divided by that of its first layer's
    /// weights. Nil unless the pilot has chosen it.
    package var denseShare: Double?
    /// The duration of the pilot. No other time in the record includes it.
    package var seconds = 0.0
    /// True if the run failed with the pilot's choice, and was repeated with a smaller step size; otherwise nil.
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
            var text: FigureText = "no trial of the pilot could run, so the step size is "
            if share != 1 { text += "\(times) times " }
            text += "auto"
            return AlgorithmFigure(Self.key, self, text: text, isRemark: true).summarised(under: .stepSize, as: nil)
        }
        let ratio = max(factor, 1 / factor)
        let multiple = ratio < 1.5 ? "1.4" : "\(Int(ratio.rounded()))"
        let size = factor < 1 ? "auto / \(multiple)" : "\(multiple) x auto"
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
