// Defines what a record says about `--step-size pilot`. Any thread may use these plain values.

/// The trials on a sample of the training rows, and the step size that they have given.
package struct PilotResult: Codable, Sendable, Equatable {
    package struct Trial: Codable, Sendable, Equatable {
        package let stepSize: Double
        /// Nil if the trial has diverged.
        package let heldOutLoss: Double?

        package init(stepSize: Double, heldOutLoss: Double?) {
            (self.stepSize, self.heldOutLoss) = (stepSize, heldOutLoss)
        }
    }

    fileprivate static let key = "pilot"

    /// By increasing step size, from `auto` on. Empty if the sample was too small for the run.
    package var trials: [Trial] = []
    /// The rows of the sample, the held-out ones included.
    package var rows = 0
    /// The first step size of the schedule; nil if the run keeps `auto`.
    package var stepSize: Double?
    /// The Nesterov momentum of `trials`, if the pilot has added it; otherwise nil.
    package var momentum: Double?
    /// No other time in the record includes it.
    package var seconds = 0.0
    /// True if the run failed with the pilot's choice, and was repeated with `auto`; otherwise nil.
    package var wasDiscarded: Bool?

    package init() {}

    /// How many times `auto` the step size is.
    package var factor: Double { stepSize.map { $0 / (trials.first?.stepSize ?? $0) } ?? 1 }

    package var warning: String? {
        wasDiscarded == true ? "the run diverged with the pilot's step size, so it was repeated with auto" : nil
    }

    /// `options` repeat the run without a pilot.
    package func figure(repeatedBy options: String) -> AlgorithmFigure {
        var text: FigureText = "the pilot has too few rows, so the step size is auto"
        if !trials.isEmpty {
            text =
                stepSize == nil
                ? "a pilot kept the step size auto" : "a pilot chose the step size \(Int(factor.rounded())) x auto"
            if momentum != nil { text += " and added momentum" }
            text += " in \(.seconds(seconds)); to repeat: \(options)"
        }
        return AlgorithmFigure(Self.key, self, text: warning == nil ? text : nil, isRemark: true)
    }
}

extension RunRecord {
    /// Nil unless a pilot has looked for the step size.
    package var pilot: PilotResult? { figures[PilotResult.key] }
}
