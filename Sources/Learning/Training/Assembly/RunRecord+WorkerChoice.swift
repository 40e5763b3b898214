// Defines how a record describes the choice of the number of workers.

public import Measurement
internal import Platform

extension RunRecord {
    /// How the number of workers was chosen; nil if it was given.
    package var workerChoice: WorkerChoice? { figures["workerChoice"] }

    /// How the number of workers was chosen.
    public struct WorkerChoice: Codable, Sendable, Equatable {
        /// The measured or estimated speed of one worker count.
        public struct Trial: Codable, Sendable, Equatable {
            /// The worker count that this speed belongs to.
            public let workers: Int
            /// The layout of `hogwild`; nil if it was not chosen together with the workers.
            package var layout: String?
            /// The training speed of all these workers together.
            public let rowsPerSecond: Double
        }

        /// The chosen number of workers.
        public let workers: Int
        /// The layout of `hogwild`; nil if it was not chosen together with the workers.
        package var layout: String?
        /// The number of cores that the workers could use.
        public let cores: Int
        /// The counts that were tried; empty without a trial.
        public let trial: [Trial]
        /// For `hogwild` on sparse rows: the estimated speed of each count, in its best layout.
        public var estimates: [Trial]?
        /// How long the trial and the estimate took. The time of training does not include it.
        public let trialSeconds: Double

        /// Whether a larger step size could change the choice, because it would make replicas merge more often.
        package var dependsOnStepSize: Bool { layout == HogwildLayout.perCore.rawValue }

        private var chosenSpeed: Double { trial.filter { $0.workers == workers }.map(\.rowsPerSecond).max() ?? 0 }

        /// How the number was found, and the option that overrides it.
        private var summary: FigureText {
            let option = Setting.workers.description
            if !trial.isEmpty { return "chosen by a trial on \(cores) cores (\(option) changes it)" }
            if estimates != nil { return "estimated to be best on \(cores) cores (\(option) changes it)" }
            return "the run is too short to try more (\(option) changes it)"
        }

        /// The choice as an entry of the record, with a sentence that explains it.
        package var figure: AlgorithmFigure {
            let isEstimate = trial.isEmpty && estimates != nil
            let verb = if isEstimate { "should be" } else if workers == 1 { "is" } else { "are" }
            let wasCompared = !trial.isEmpty || isEstimate
            let verdict = wasCompared ? "\(verb) best" : "\(verb) used"
            var text: FigureText =
                "\(workers) worker\(workers == 1 ? "" : "s") \(verdict) for this job, of up to \(cores) ("
            if isEstimate {
                text += "estimated, because the run is too short for a trial"
            } else {
                text += trial.isEmpty ? "the run is too short for a trial" : "rows/s in a trial: "
            }
            for (index, speed) in trial.enumerated() {
                let layout = speed.workers == 1 ? nil : speed.layout.map { " \($0)" }
                text += "\(index == 0 ? "" : ", ")\(.rate(speed.rowsPerSecond)) with \(speed.workers)\(layout ?? "")"
            }
            let moreWereFaster = trial.contains { $0.workers > workers && $0.rowsPerSecond > chosenSpeed }
            if moreWereFaster {
                let requiredPercent = Int((100 * (Shortlist.minSpeedUp - 1)).rounded())
                text += "; more workers must gain \(requiredPercent)%"
            }
            text += "); \(Setting.workers.description) sets their number"
            return AlgorithmFigure("workerChoice", self, text: text, isRemark: true)
                .summarised(under: .workers, as: summary)
        }
    }
}

extension TrainingOptions {
    /// Makes `hogwild` take the layout of `choice`, if that has one.
    package mutating func use(_ choice: RunRecord.WorkerChoice) {
        let layout = choice.layout.flatMap { HogwildLayout(rawValue: $0) }
        attached.chosenLayout = layout.flatMap {
            $0 == .auto ? nil : ChosenLayout(layout: $0, wasTimed: !choice.trial.isEmpty)
        }
    }
}
