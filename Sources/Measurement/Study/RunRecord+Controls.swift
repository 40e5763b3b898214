// Defines how a record says where the workers on one shared model spent their time. Any thread may use these plain values.

extension RunRecord {
    /// The seconds that a worker takes for an update, in four controls and in the run.
    package struct Controls: Codable, Sendable, Equatable {
        /// An algorithm that shares less, and its speed in a trial with the same workers.
        package struct Remedy: Codable, Sendable, Equatable {
            package let algorithm: String
            package let updatesPerSecond: Double
            /// Its final loss, on the rows that the run's loss is of. Nil unless the trial had time for all epochs.
            package let loss: Double?

            package init(algorithm: String, updatesPerSecond: Double, loss: Double? = nil) {
                self.algorithm = algorithm
                self.updatesPerSecond = updatesPerSecond
                self.loss = loss
            }
        }

        /// With one worker.
        package let aloneSeconds: Double
        /// With N workers that each have a private model.
        package let privateSeconds: Double
        /// The same while they measure tau.
        package let measuringSeconds: Double
        /// The same on one shared model.
        package let sharedSeconds: Double
        /// In the run itself.
        package let runSeconds: Double
        /// Nil if sharing costs little, or if the model has no layout with copies.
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
            /// What the run took beyond the last control.
            package let unexplained: Double
        }

        /// Each part is what a control adds to the one before it. A control that is faster than an earlier one, or
        /// slower than the last, adds nothing.
        package var shares: Shares {
            // A run and a control differ by up to a third through noise alone.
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

        /// Whether sharing takes a quarter of the time or more. Short controls cannot tell less from noise.
        package var isSharingCostly: Bool { shares.sharing >= 0.25 }
    }

    /// Nil unless `relaxed staleness` has timed them, which it does for `hogwild` with the largest N.
    package var controls: Controls? {
        get { figures["controls"] }
        set { figures["controls"] = newValue }
    }
}
