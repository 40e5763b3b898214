// Defines the part of a run record that explains where workers on a shared model spent their time.

extension RunRecord {
    /// The seconds that a worker takes for one update, in the actual run and in control runs.
    package struct Controls: Codable, Sendable, Equatable {
        /// Four control runs, made one after the other. Each adds one more source of cost.
        package struct Round: Codable, Sendable, Equatable {
            /// Seconds per update with one worker.
            package let aloneSeconds: Double
            /// Seconds per update with N workers that each have a private model. Nil if these need too much memory.
            package let privateSeconds: Double?
            /// Seconds per update with N private models, while the workers measure staleness.
            package let measuringSeconds: Double?
            /// Seconds per update with N workers on one shared model, while they measure staleness.
            package let sharedSeconds: Double

            package init(
                aloneSeconds: Double, privateSeconds: Double?, measuringSeconds: Double?, sharedSeconds: Double
            ) {
                self.aloneSeconds = aloneSeconds
                self.privateSeconds = privateSeconds
                self.measuringSeconds = measuringSeconds
                self.sharedSeconds = sharedSeconds
            }
        }

        /// An algorithm whose workers share less memory, in trials against one shared model. Neither side of a trial
        /// measures staleness.
        package struct Remedy: Codable, Sendable, Equatable {
            package let algorithm: String
            /// The mean speed in the trials.
            package let updatesPerSecond: Double
            /// The mean of `losses`.
            package let loss: Double?
            /// For each trial, how many times as fast as one shared model it was.
            package let gains: [Double]?
            /// The final loss of each trial, on the same rows as the run's loss. Nil if a trial ran out of time.
            package let losses: [Double]?

            package init(algorithm: String, updatesPerSecond: Double, gains: [Double], losses: [Double]?) {
                self.algorithm = algorithm
                self.updatesPerSecond = updatesPerSecond
                self.gains = gains
                self.losses = losses
                loss = losses.map { Double.mean(of: $0) }
            }
        }

        /// Something that the workers share, and what a control run without it has shown.
        package struct Suspect: Codable, Sendable, Equatable {
            /// A phrase such as `the intercept`.
            package let name: String
            /// An update takes N workers longer than it takes one. For each trial, this is the share of that extra time
            /// which the control saved.
            package let savedShares: [Double]

            package init(name: String, savedShares: [Double]) {
                self.name = name
                self.savedShares = savedShares
            }
        }

        /// The means over the rounds: see `Round`.
        package let aloneSeconds: Double
        package let privateSeconds: Double?
        package let measuringSeconds: Double?
        package let sharedSeconds: Double
        /// Seconds per update in the actual run.
        package let runSeconds: Double
        /// Nil means one round.
        private let rounds: [Round]?
        /// The memory that N private models would have taken, if the controls with them were left out.
        package var omittedModelsBytes: Int?
        /// The suspects that were tested, the narrowest first.
        package var suspects: [Suspect]?
        /// Nil if sharing costs little, or if workers cannot have copies of this model.
        package var remedy: Remedy?

        /// `rounds` must not be empty.
        package init(rounds: [Round], runSeconds: Double) {
            aloneSeconds = .mean(of: rounds.map(\.aloneSeconds))
            privateSeconds = SampleMean(rounds.compactMap(\.privateSeconds))?.value
            measuringSeconds = SampleMean(rounds.compactMap(\.measuringSeconds))?.value
            sharedSeconds = .mean(of: rounds.map(\.sharedSeconds))
            self.runSeconds = runSeconds
            self.rounds = rounds
        }

        package var allRounds: [Round] {
            rounds ?? [
                Round(
                    aloneSeconds: aloneSeconds, privateSeconds: privateSeconds, measuringSeconds: measuringSeconds,
                    sharedSeconds: sharedSeconds)
            ]
        }

        /// The parts of the run's time, which add up to 1.
        package struct Shares {
            /// `computing` is the time of one worker alone. `parallel` is what N workers with private models add to it,
            /// and `measuring` is what the measurement of staleness adds.
            package let computing, parallel, measuring: Double
            /// Without the controls with private models, this includes `parallel` and `measuring`.
            package let sharing: Double
            /// The share by which the run was slower than the last control.
            package let unexplained: Double
        }

        /// Splits the run's time by cause, once for each round. Each share is the time that one control adds to the
        /// previous control. No share is negative.
        package var shares: [Shares] {
            // Noise alone can make a run up to a third slower than its control. Only more counts as unexplained.
            let isExplained = 3 * runSeconds <= 4 * sharedSeconds
            return allRounds.map { round in
                let total = isExplained ? round.sharedSeconds : max(runSeconds, round.sharedSeconds)
                // Each control's time as a share of the total, clamped so that it never falls from one to the next.
                let shared = round.sharedSeconds / total
                let alone = min(shared, round.aloneSeconds / total)
                let parallel = min(shared, max(alone, (round.privateSeconds ?? 0) / total))
                let measuring = min(shared, max(parallel, (round.measuringSeconds ?? 0) / total))
                return Shares(
                    computing: alone, parallel: parallel - alone, measuring: measuring - parallel,
                    sharing: shared - measuring, unexplained: 1 - shared)
            }
        }
    }
}
