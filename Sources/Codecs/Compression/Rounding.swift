// Defines rounding modes and their errors.

/// How a codec chooses between the two representable values on either side of a float.
package enum Rounding: String, Sendable, CaseIterable {
    /// The upper value, with the probability that makes the mean exact; otherwise the lower one.
    case stochastic
    /// The nearer value.
    case nearest

    /// The mean squared error, in squared steps, of a float that lies this fraction (0 ... 1) of the way from the
    /// lower value to the upper one. A step is the distance between these values.
    func squaredError(atFraction fraction: Double) -> Double {
        switch self {
        case .stochastic: fraction * (1 - fraction)
        case .nearest: min(fraction, 1 - fraction) * min(fraction, 1 - fraction)
        }
    }
}
