// Defines the part of a run record that says how much staleness changed the gradients.

extension RunRecord {
    /// The relative error of stale gradients in the first epoch. Each applied gradient is compared with the gradient at
    /// the model to which it was applied.
    package struct GradientError: Codable, Sendable, Equatable {
        /// sqrt(mean norm(g_write - g_read)^2 / mean norm(g_write)^2).
        package let value: Double
        /// The number of sampled updates.
        package let samples: Int
        /// The error of `value` that comes from sampling. Nil for a single sample, and in records of earlier versions.
        package let standardError: Double?

        package init(value: Double, samples: Int, standardError: Double? = nil) {
            self.value = value
            self.standardError = standardError
            self.samples = samples
        }
    }

    /// The error of stale gradients. `relaxed staleness` measures it only for the runs with the most workers. Nil for
    /// all other runs.
    package var gradientError: GradientError? {
        get { figures["gradientError"] }
        set { figures["gradientError"] = newValue }
    }
}
