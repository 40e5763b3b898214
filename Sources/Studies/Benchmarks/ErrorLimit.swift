// Decides which codecs are accurate enough to compete.

/// The largest relative squared error that a codec may have.
package struct ErrorLimit: Sendable {
    /// The user's limit; nil for the defaults.
    package let given: Double?

    /// Up to this error, an average differs from the exact mean only by the rounding of float32.
    package static let rounding = 1e-13

    package init(_ given: Double? = nil) { self.given = given }

    /// The limit for a codec with or without error feedback.
    ///
    /// Error feedback corrects a bias, but amplifies an error above 1. Between 0.5 and 1, training often gains much
    /// less in each step.
    package func value(withFeedback: Bool) -> Double { withFeedback ? min(given ?? 0.5, 1) : (given ?? 1) }

    /// Whether a codec is within the limit. A biased codec needs error feedback.
    package func allows(_ error: Double, isUnbiased: Bool) -> Bool { error <= value(withFeedback: !isUnbiased) }
}
