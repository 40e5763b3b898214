// Defines the part of a run record that says how much staleness changed the gradients.

extension RunRecord {
    /// The relative error of stale gradients in the first epoch. Each applied gradient is compared with the gradient at
    /// the model to which it was applied.
    package struct GradientError: Codable, Sendable, Equatable {
        /// sqrt(mean norm(g_write - g_read)^2 / mean norm(g_write)^2).
        package let value: Double
        /// The number of sampled updates.
        package let samples: Int
        /// The error of `value` that comes from sampling. Nil for a single sample.
        package let standardError: Double?

        package init(value: Double, samples: Int, standardError: Double? = nil) {
            self.value = value
            self.standardError = standardError
            self.samples = samples
        }
    }
}
