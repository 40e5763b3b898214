// Defines how a record says what staleness did to the gradients. Any thread may use these plain values.

extension RunRecord {
    /// How far the gradients that were applied are from those at the model of their write, in the first epoch.
    package struct GradientError: Codable, Sendable, Equatable {
        /// sqrt(mean norm(g_write - g_read)^2 / mean norm(g_write)^2).
        package let value: Double
        /// The number of updates that the means are over.
        package let samples: Int

        package init(value: Double, samples: Int) {
            self.value = value
            self.samples = samples
        }
    }

    /// Nil unless `relaxed staleness` has measured it, which it does for the largest N.
    package var gradientError: GradientError? {
        get { figures["gradientError"] }
        set { figures["gradientError"] = newValue }
    }
}
