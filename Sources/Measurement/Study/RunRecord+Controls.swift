// Defines the part of a run record that explains where workers on a shared model spent their time. Any thread may use
// these plain values.

extension RunRecord {
    /// The seconds that a worker takes for one update, in the actual run and in four control runs. Each control adds
    /// one more source of cost.
    package struct Controls: Codable, Sendable, Equatable {
        /// An algorithm whose workers share less memory, and its speed in a trial with the same workers.
        package struct Remedy: Codable, Sendable, Equatable {
            package let algorithm: String
            package let updatesPerSecond: Double
            /// Its final loss, on the same rows as the run's loss. Nil if the trial had no time for all epochs.
            package let loss: Double?

            package init(algorithm: String, updatesPerSecond: Double, loss: Double? = nil) {
                self.algorithm = algorithm
                self.updatesPerSecond = updatesPerSecond
                self.loss = loss
            }
        }

        /// Seconds per update with one worker.
        package let aloneSeconds: Double
        /// Seconds per update with N workers that each have a private model.
        package let privateSeconds: Double
        /// Seconds per update with N private models, while the workers measure staleness.
        package let measuringSeconds: Double
        /// Seconds per update with N workers on one shared model, while they measure staleness.
        package let sharedSeconds: Double
        /// Seconds per update in the actual run.
        package let runSeconds: Double
        /// A suggested alternative. Nil if sharing costs little, or if workers cannot have copies of this model.
        package var remedy: Remedy?

        package init(
            aloneSeconds: Double, privateSeconds: Double, measuringSeconds: Double, sharedSeconds: Double,
            runSeconds: Double
        ) {
            self.aloneSeconds = aloneSeconds
            self.privateSeconds = privateSeconds
            self.measuringSeconds = measuringSeconds
            self.sharedSeconds = sharedSeconds
            self.runSeconds = runSeconds
        }

        /// The parts of the run's time, which add up to 1.
        package struct Shares {
            package let computing, parallel, measuring, sharing: Double
            /// The share by which the run was slower than the last control.
            package let unexplained: Double
        }

        /// Splits the run's time by cause. Each share is the time that one control adds to the previous control. No
        /// share is negative.
        package var shares: Shares {
            // Noise alone can make a run up to a third slower than its control. Only a larger difference counts as
            // unexplained time.
            let total = 3 * runSeconds > 4 * sharedSeconds ? runSeconds : sharedSeconds
            let shared = sharedSeconds / total
            let alone = min(shared, aloneSeconds / total)
            let parallel = min(shared, max(alone, privateSeconds / total))
            let measuring = min(shared, max(parallel, measuringSeconds / total))
            return Shares(
                computing: alone, parallel: parallel - alone, measuring: measuring - parallel,
                sharing: shared - measuring,
                unexplained: 1 - shared)
        }

        /// Whether sharing the model takes at least a quarter of the time. The controls are too short to tell a smaller
        /// share from noise.
        package var isSharingCostly: Bool { shares.sharing >= 0.25 }
    }

    /// The timings of the control runs. `relaxed staleness` makes control runs only for its `hogwild` run with the most
    /// workers. Nil for all other runs.
    package var controls: Controls? {
        get { figures["controls"] }
        set { figures["controls"] = newValue }
    }
}
