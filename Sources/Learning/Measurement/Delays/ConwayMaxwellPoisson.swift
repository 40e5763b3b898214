// Defines the distribution that Bäckström et al. (2019) propose for the staleness of asynchronous SGD.

internal import Glibc

/// P(tau) is proportional to (centre^tau / tau!)^nu.
///
/// With nu = 1 this is a Poisson distribution, and a larger nu makes it narrower. The mode is `centre`, rounded down.
/// The usual parameter lambda is centre^nu.
struct ConwayMaxwellPoisson: Sendable, Equatable {
    /// The allowed range of nu.
    static let exponents = 0.02...10_000.0

    private let centre, nu: Double
    /// The logarithm of the sum of the weights (centre^tau / tau!)^nu over all tau.
    private var logSum = 0.0
    private(set) var mean = 0.0

    /// `centre` must be positive.
    init(centre: Double, nu: Double) {
        self.centre = centre
        self.nu = nu
        let mode = centre.rounded(.down)
        let logPeak = logWeight(of: mode)
        // A wide bell far from 0 is so smooth that one value can stand for `width` neighbours in the sum.
        let deviation = (centre / nu).squareRoot()
        let width = centre > 10 * deviation ? max(1, (deviation / 8).rounded(.down)) : 1
        var sum = 0.0
        var moment = 0.0
        // Walk up and then down from the mode, until a weight relative to the peak is below a double's precision.
        for (first, step) in [(mode, width), (mode - width, -width)] {
            var tau = first
            while tau >= 0, case let weight = exp(logWeight(of: tau) - logPeak), weight > 1e-17 {
                sum += weight
                moment += weight * tau
                tau += step
            }
        }
        logSum = logPeak + log(width * sum)
        mean = moment / sum
    }

    func probability(of tau: Double) -> Double { exp(logWeight(of: tau) - logSum) }

    private func logWeight(of tau: Double) -> Double { nu * (tau * log(centre) - DelayDistribution.logGamma(tau + 1)) }
}
