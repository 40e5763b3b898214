internal import Glibc
public import Measurement
public import Training

/// Which version of a formula to use: as the book prints it, or corrected.
public enum Reading: String, Sendable, CaseIterable, Codable {
    /// The formula exactly as the book prints it.
    case asPrinted
    /// The formula with the book's slips corrected.
    case corrected
}

/// The cause of a term in a convergence rate.
package enum RateCause: String, Sendable, CaseIterable, Codable {
    /// The distance from the optimum at the start: L and f(x_1) - f*.
    case start
    /// The noise of minibatch gradients: sigma.
    case noise
    /// The error of compression: sigma'.
    case codec
    /// The staleness of gradients: tau.
    case delay
    /// The differences between the workers' data, and how slowly their models mix: varsigma and rho.
    case spread
}

/// A bound on (1/T) sum_t E norm(f'(x_t))^2, as a sum of terms with different causes.
package struct RateBound: Sendable, Equatable {
    /// The terms that occur in the theorem, in the order of `RateCause`.
    package internal(set) var terms: [(cause: RateCause, value: Double)]

    package var total: Double { terms.reduce(0) { $0 + $1.value } }
    /// The cause of the largest term.
    package var dominant: RateCause { terms.max { $0.value < $1.value }!.cause }

    package static func == (a: RateBound, b: RateBound) -> Bool {
        a.terms.map(\.cause) == b.terms.map(\.cause) && a.terms.map(\.value) == b.terms.map(\.value)
    }
}

extension RateTheorem {
    /// The terms whose sum is 1 / gamma, where gamma is the step size that the theorem prescribes for T `iterations`.
    /// The book's letters are those of `RateCause`: sigma is `c.noise`, sigma' `c.codecNoise`, and varsigma `c.spread`.
    private func inverseStep(
        _ c: TheoremConstants, _ iterations: Double, _ reading: Reading
    ) -> [(cause: RateCause, value: Double)] {
        let l = c.lipschitz
        let t = iterations
        let n = Double(c.workers)
        let isPrinted = reading == .asPrinted
        switch self {
        case .gradientDescent: return [(.start, l)]
        case .stochasticGradient: return [(.start, l), (.noise, c.noise * (t * l / n).squareRoot())]
        case .compression:
            // The total variance sigma_c^2 consists of sampling noise and codec noise. Split its term between these two
            // causes, in proportion to their variances. That term is sigma_c sqrt(T L).
            let samplingVariance = c.noise * c.noise / n
            let codecVariance = (1 + 1 / n) * c.codecNoise * c.codecNoise
            let totalVariance = samplingVariance + codecVariance
            let termPerVariance = totalVariance > 0 ? (t * l / totalVariance).squareRoot() : 0
            return [
                (.start, l), (.noise, samplingVariance * termPerVariance), (.codec, codecVariance * termPerVariance),
            ]
        case .errorCompensation:
            let noise = c.noise * (t / n).squareRoot()
            // The book's formula differs in two ways. It has sigma instead of sigma'. And it has 2 L instead of 4 L,
            // which can give a step size that violates the theorem's condition.
            return [
                (.start, isPrinted ? 2 * l : 4 * l), (.noise, noise),
                (.codec, cbrt(t * square(isPrinted ? c.noise : c.codecNoise))),
            ]
        case .asynchrony:
            let factor = isPrinted ? 1.0 : 2
            return [(.start, factor * l), (.noise, c.noise * (t * l).squareRoot()), (.delay, factor * l * c.delay)]
        case .decentralization:
            let spread = cbrt(t * square(c.spread * c.rho / (1 - c.rho)))
            if isPrinted { return [(.start, 1), (.noise, c.noise * (t * n).squareRoot()), (.spread, spread)] }
            let noise = c.noise * (t / n).squareRoot()
            // If T is too small for condition (5.11) of the book, gamma is the largest step size that satisfies it.
            let leastInverseStep = max(4 * l / (1 - c.rho), 8 * n * l * square(c.rho / (1 - c.rho)))
            return [(.start, max(l, leastInverseStep - noise - spread)), (.noise, noise), (.spread, spread)]
        }
    }

    /// The step size gamma for T iterations.
    ///
    /// - Precondition: L is positive and rho below 1.
    public func stepSize(_ constants: TheoremConstants, iterations: Double, _ reading: Reading = .corrected) -> Double {
        precondition(constants.lipschitz > 0 && constants.rho < 1, "\(constants)")
        return 1 / inverseStep(constants, iterations, reading).reduce(0) { $0 + $1.value }
    }

    /// The bound for T iterations with the corrected step size.
    ///
    /// It follows the theorem's proof but keeps all constants, which the book rounds up. Each term has the order in T
    /// that the theorem states. With D = f(x_1) - f*:
    ///
    /// - gradient descent (1.1.1), SGD (1.2.1) and compression (3.6):
    ///   (D / (gamma T) + gamma L s^2 / 2) / (1 - gamma L / 2), where s^2 is 0, sigma^2 / N and sigma_c^2, respectively
    /// - error compensation (3.4.2):
    ///   (D / (gamma T) + gamma L sigma^2 / (2 N) + 2 gamma^2 L^2 sigma'^2) / (1/2 - gamma L / 2)
    /// - asynchrony (4.2.2): 2 D / (gamma T) + gamma L sigma^2 (1 + 2 gamma L tau)
    /// - decentralization (5.2.6): (2 D / (gamma T) + gamma L sigma^2 / N + k (sigma^2 + 4 varsigma^2)) / (1 - 2 k),
    ///   with k = drift / (1 - 4 drift) and drift = (gamma L rho / (1 - rho))^2
    package func bound(_ c: TheoremConstants, iterations: Double) -> RateBound {
        let inverse = inverseStep(c, iterations, .corrected)
        let step = 1 / inverse.reduce(0) { $0 + $1.value }
        let l = c.lipschitz
        let n = Double(c.workers)
        let gammaL = step * c.lipschitz
        // D / (gamma T), split by the causes of 1 / gamma.
        var terms = inverse.map { (cause: $0.cause, value: c.gap * $0.value / iterations) }
        func scale(_ factor: Double) { for i in terms.indices { terms[i].value *= factor } }
        func add(_ value: Double, to cause: RateCause) {
            for i in terms.indices where terms[i].cause == cause { terms[i].value += value }
        }
        switch self {
        case .gradientDescent, .stochasticGradient, .compression:
            add(gammaL * square(c.noise) / n / 2, to: .noise)
            add(gammaL * (1 + 1 / n) * square(c.codecNoise) / 2, to: .codec)
            scale(1 / (1 - gammaL / 2))
        case .errorCompensation:
            add(gammaL * square(c.noise) / n / 2, to: .noise)
            add(2 * square(gammaL * c.codecNoise), to: .codec)
            scale(2 / (1 - gammaL))
        case .asynchrony:
            scale(2)
            add(step * l * square(c.noise), to: .noise)
            add(2 * c.delay * square(gammaL * c.noise), to: .delay)
        case .decentralization:
            scale(2)
            let drift = square(gammaL * c.rho / (1 - c.rho))
            let k = drift / (1 - 4 * drift)
            add(gammaL * square(c.noise) / n + k * square(c.noise), to: .noise)
            add(4 * k * square(c.spread), to: .spread)
            scale(1 / (1 - 2 * k))
        }
        return RateBound(terms: terms)
    }

    /// The smallest number of iterations for which the bound is at most `accuracy`, a squared gradient norm above 0.
    package func iterations(to accuracy: Double, _ constants: TheoremConstants) -> Double {
        precondition(accuracy > 0, "an accuracy of \(accuracy)")
        func isReached(_ iterations: Double) -> Bool { bound(constants, iterations: iterations).total <= accuracy }
        if isReached(1) { return 1 }
        var (few, many) = (1.0, 2.0)
        while !isReached(many) && many.isFinite { (few, many) = (many, 2 * many) }
        while many - few > max(1, many * 1e-9) {
            let middle = (few + many) / 2
            if isReached(middle) { many = middle } else { few = middle }
        }
        return many.rounded(.up)
    }
}

private func square(_ x: Double) -> Double { x * x }

extension ProblemConstants {
    /// The constants for a theorem. Each is the largest value that was measured at any point of the survey.
    ///
    /// - Parameters:
    ///   - batchSize: the rows per gradient, which determine sigma.
    ///   - workers: N, the number of such gradients per iteration.
    ///   - codec: the description of the codec that determines sigma'.
    ///   - withFeedback: whether the codec has error feedback. Then sigma' is infinite if the errors keep growing.
    ///   - rho: the second-largest eigenvalue modulus of the mixing matrix.
    ///   - delay: tau, the largest delay.
    package func theorem(
        batchSize: Int, workers: Int = 1, codec: String? = nil, withFeedback: Bool = false, rho: Double = 0,
        delay: Double = 0
    ) -> TheoremConstants {
        func largest(_ value: (Place) -> Double?) -> Double { places.compactMap(value).max() ?? 0 }
        var constants = TheoremConstants(
            lipschitz: max(largest(\.lipschitz.value), .leastNormalMagnitude), gap: max(0, gap.value))
        constants.noise = (largest(\.noiseVariance.value) / Double(batchSize)).squareRoot()
        constants.workers = workers
        constants.spread = largest { $0.spreadVariance?.value }.squareRoot()
        constants.codecNoise = largest { place in
            guard let errors = place.codecs.first(where: { $0.codec == codec }) else { return nil }
            return withFeedback ? (errors.varianceWithFeedback?.value ?? .infinity) : errors.variance.value
        }.squareRoot()
        constants.rho = rho
        constants.delay = delay
        return constants
    }
}
