// Fits a probability distribution to a histogram of the staleness tau.

internal import Glibc
internal import Platform

extension StalenessSummary {
    /// The probability distribution that was fitted to the measured staleness tau.
    public struct Fit: Codable, Sendable, Equatable {
        /// The distribution as `delayed-sgd:law=` takes it, such as `poisson:7.02`; nil if none fits.
        public var law: String?
        /// The total variation distance between the histogram and the distribution, from 0 to 1. If no distribution
        /// fits, this is the distance of the best one that was tried.
        public var distance: Double
        /// The estimated parameters, in the order in which `law` lists them. Nil for a constant delay, or if nothing
        /// fits.
        public var estimates: [Estimate]?

        /// One parameter of a fitted distribution.
        public struct Estimate: Codable, Sendable, Equatable {
            /// `mean`, `shape`, `trials`, `ratio`, `centre` or `nu`.
            public let parameter: String
            /// The estimate of the parameter.
            public let value: Double
            /// The standard error if the updates are independent; nil for `trials`, and if the histogram does not
            /// determine it.
            public internal(set) var standardError: Double?
        }

        package init(law: String?, distance: Double) {
            self.law = law
            self.distance = distance
        }

        /// Encodes `law` as null if no distribution fits.
        public func encode(to encoder: any Encoder) throws {
            var container = encoder.container(keyedBy: CodingKeys.self)
            try container.encode(law, forKey: .law)
            try container.encode(distance, forKey: .distance)
            try container.encodeIfPresent(estimates, forKey: .estimates)
        }
    }
}

/// Chooses the simplest distribution that fits a histogram as well as any other, within sampling noise.
///
/// A distribution fits if its distance is small, and if its p99 is within a tenth of the measured one, or within 1.
package struct DelayFitter {
    package typealias Family = DelayDistribution.Family

    /// The best distribution of one family, and its total variation distance from the histogram.
    package struct Candidate: Sendable {
        /// Nil if the estimated parameters are out of range. `distance` then keeps its largest possible value.
        package var law: DelayDistribution?
        package var distance = 1.0
        package var fits = false
    }

    private typealias Cell = DelayEstimator.Cell

    /// A distribution fits if its distance from the histogram is below this tolerance plus the distance expected from
    /// sampling noise.
    private static let tolerance = 0.1

    private let cells: [Cell]
    private let estimator: DelayEstimator
    /// The most frequent tau, and the 99th percentile, as they were measured.
    private let mode, p99: Double
    /// The number of updates that were observed.
    private let samples: Double
    /// The sampling noise in the difference of two distances. One update changes a distance by at most 1 / `samples`.
    private var margin: Double { 1 / samples.squareRoot() }

    /// `distribution` must not be empty. `every` is the sampling period: one update in this many was observed.
    package init(_ distribution: StalenessSummary.Distribution, every: Int) {
        let count = Double(distribution.count)
        // The histogram has pairs [tau, count]. A large tau stands for a bucket of several values.
        cells = distribution.histogram.map { pair in
            let last = StalenessRecorder.bucketEnd(pair[0])
            let width = Int(StalenessRecorder.bucketWidth(last))
            return Cell(middle: Int(last) - width / 2, width: width, share: Double(pair[1]) / count)
        }
        estimator = DelayEstimator(cells)
        let mostFrequent = distribution.histogram.max { $0[1] < $1[1] }
        mode = Double(mostFrequent?[0] ?? 0)
        let p99Index = cells.quantile(0.99, weight: \.share)
        p99 = Double(p99Index.map { distribution.histogram[$0][0] } ?? 0)
        samples = max(1, count / Double(max(1, every)))
    }

    /// Tries the families from the simplest to the most flexible.
    var fit: StalenessSummary.Fit {
        var best = candidate(.constant)
        // If a constant delay already fits, skip the binomial distribution. Its fit would have a mean close to its
        // number of trials, and would just reproduce the constant.
        let flexible: [Family] = best.fits ? [.negativeBinomial] : [.binomial, .negativeBinomial]
        // Once a fit is within the noise, no other family can be closer by more than the noise.
        for families in [[.geometric, .poisson], flexible] where !best.fits || best.distance > margin {
            best = preferring(best, to: closest(candidates(families)))
        }
        if !best.fits { best = preferring(best, to: candidate(.conwayMaxwellPoisson)) }
        var fit = StalenessSummary.Fit(law: best.fits ? best.law?.description : nil, distance: best.distance)
        if best.fits, let law = best.law, law.family != .constant { fit.estimates = estimates(of: law) }
        return fit
    }

    /// The best distribution of each family.
    package func candidates(_ families: [Family]) -> [Candidate] {
        // A search through a wide histogram takes so long that each family gets a thread.
        let found = Blocks.map(of: families.count, length: cells.count > 256 ? 1 : families.count) { block in
            families[block].map(candidate)
        }
        return Array(found.joined())
    }

    private func candidate(_ family: Family) -> Candidate {
        let isConstant = family == .constant
        guard let law = isConstant ? DelayDistribution(.constant, [mode]) : law(family, estimator.point(family)) else {
            return Candidate()
        }
        // The distance, half the sum of |share - P|, equals 1 minus the mass that both have in common. Empty cells add
        // nothing to that, so they can be skipped.
        let common =
            isConstant
            ? cells.map(\.share).max() ?? 0
            : cells.reduce(0) { $0 + min($1.share, Double($1.width) * law.probability(of: $1.middle)) }
        let distance = max(0, 1 - common)
        // Rounding must not let a distance of exactly `tolerance` pass.
        let isClose = distance + 1e-9 < Self.tolerance + (isConstant ? 0 : samplingDistance)
        let fits = isClose && abs(Double(law.p99) - p99) <= max(1, p99 / 10)
        return Candidate(law: law, distance: distance, fits: fits)
    }

    private func estimates(of law: DelayDistribution) -> [StalenessSummary.Fit.Estimate] {
        // These are errors of logarithms. Multiplying by d(parameter) / d(logarithm) gives the parameter's own error.
        let errors = estimator.relativeErrors(of: law, samples: samples)
        if law.family == .binomial {
            return [
                .init(parameter: "mean", value: law.mean, standardError: errors.map { law.mean * $0.x }),
                .init(parameter: "trials", value: law.parameters[1], standardError: nil),
            ]
        }
        let names =
            switch law.family {
            case .geometric: ["ratio"]
            case .conwayMaxwellPoisson: ["centre", "nu"]
            default: ["mean", "shape"]
            }
        return law.parameters.enumerated().map { k, value in
            // The ratio r is mean / (1 + mean), so dr / dlog(mean) = r (1 - r).
            let slope = law.family == .geometric ? value * (1 - value) : value
            return .init(parameter: names[k], value: value, standardError: errors.map { slope * $0[k] })
        }
    }

    /// The expected distance between a histogram of `samples` updates and the distribution that they come from.
    ///
    /// Each cell adds half its mean absolute error, which is sigma / sqrt(2 pi) with sigma^2 = p (1 - p) / samples.
    private var samplingDistance: Double {
        cells.reduce(0) { $0 + min($1.share, ($1.share * (1 - $1.share) / (2 * .pi * samples)).squareRoot()) }
    }

    /// Returns `simple`, unless only `other` fits, or `other` is closer by more than the sampling noise.
    private func preferring(_ simple: Candidate, to other: Candidate) -> Candidate {
        if simple.fits != other.fits { return simple.fits ? simple : other }
        return other.distance < simple.distance - margin ? other : simple
    }

    /// The closest of the candidates that fit, or of all if none fits.
    private func closest(_ candidates: [Candidate]) -> Candidate {
        candidates.min { $0.fits != $1.fits ? $0.fits : $0.distance < $1.distance } ?? Candidate()
    }

    /// The distribution with the parameters `point`, rounded as they are printed.
    private func law(_ family: Family, _ point: SIMD2<Double>) -> DelayDistribution? {
        /// Rounds to the decimals that give `scale` four significant digits, but to at most 12.
        func rounded(_ value: Double, scale: Double) -> Double {
            let decimals = min(12, max(0, 3 - floor(log10(scale))))
            let multiplier = pow(10, decimals)
            return (value * multiplier).rounded() / multiplier
        }
        let ratio = point.x / (1 + point.x)
        var parameters = [
            family == .geometric ? rounded(ratio, scale: min(ratio, 1 - ratio)) : rounded(point.x, scale: point.x)
        ]
        if family.parameterCount == 2 {
            parameters.append(family == .binomial ? point.y : rounded(point.y, scale: point.y))
        }
        return DelayDistribution(family, parameters)
    }
}
