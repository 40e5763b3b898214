// Estimates the parameters of a distribution from a histogram of the staleness tau.

internal import Glibc
internal import Platform

/// The minimum density power divergence estimator with exponent 1/2 (Basu et al. 1998).
///
/// It minimises the sum of P(tau)^1.5 over all tau, minus 3 times the mean of P(tau)^0.5 over the updates. This is
/// nearly as precise as maximum likelihood, also on sparse histograms. But updates with an unlikely tau get little
/// weight, so a few interrupted updates do not move the result.
struct DelayEstimator {
    typealias Family = DelayDistribution.Family
    /// The parameters of a distribution. `x` is the mean, or the centre for Conway-Maxwell-Poisson. `y` is the family's
    /// second parameter, if it has one.
    typealias Point = SIMD2<Double>

    /// A bar of the histogram: the share of the updates that had one of `width` values around `middle`.
    struct Cell {
        let middle: Int
        let width: Int
        let share: Double
    }

    private let cells: [Cell]
    private let median: Int
    private let quartileRange: Int

    /// `cells` are in increasing order, and must not be empty.
    init(_ cells: [Cell]) {
        func quantile(_ share: Double) -> Int {
            cells.quantile(share, weight: \.share).map { min(cells[$0].middle, DelayDistribution.longest) } ?? 0
        }
        self.cells = cells
        median = quantile(0.5)
        quartileRange = quantile(0.75) - quantile(0.25)
    }

    /// The estimate, from a compass search that multiplies and divides both parameters by ever smaller factors.
    func point(_ family: Family) -> Point {
        // Start from the best of four moment estimates, which leave out more and more of the upper tail.
        let starts = [1, 0.99, 0.9, 0.5].map { start(family, ofLowest: $0) }.map {
            (point: $0, value: divergence(family, $0))
        }
        var best = starts.min { $0.value < $1.value } ?? starts[0]
        var factor = 1.5
        for _ in 0..<200 where factor > 1 + 1e-5 {
            let moves = [Point(factor, 1), Point(1 / factor, 1), Point(1, factor), Point(1, 1 / factor)]
            let valueBeforeMoves = best.value
            for move in moves.prefix(2 * family.parameterCount) {
                var point = best.point * move
                // The number of trials is an integer, so it must change by at least 1.
                if family == .binomial { point.y.round(move.y > 1 ? .up : .down) }
                let value = divergence(family, point)
                if value < best.value { best = (point, value) }
            }
            if best.value == valueBeforeMoves { factor = pow(factor, 0.25) }
        }
        return best.point
    }

    /// The standard errors of log(mean) and log(shape), for an estimate from `samples` independent updates.
    /// They come from the sandwich formula, which also holds if the distribution fits only approximately. Nil if `law`
    /// is not a minimum of the divergence.
    func relativeErrors(of law: DelayDistribution, samples: Double) -> Point? {
        let family = law.family
        let hasShape = family == .negativeBinomial || family == .conwayMaxwellPoisson
        let h = 0.003
        let second = law.parameters.count > 1 ? law.parameters[1] : 1
        let estimate = Point(family == .geometric ? law.mean : law.parameters[0], second)
        /// The estimate, moved by `a` steps of h in log(x), and by `b` steps in log(y).
        func moved(_ a: Double, _ b: Double) -> Point { estimate * Point(exp(a * h), hasShape ? exp(b * h) : 1) }
        func value(_ a: Double, _ b: Double) -> Double { divergence(family, moved(a, b)) / (h * h) }
        // The Hessian of the divergence in the logarithms of the parameters, by central differences with step h.
        // Without a shape, yy = 1 and xy = 0 reduce the formulas to one parameter.
        let xx = value(1, 0) - 2 * value(0, 0) + value(-1, 0)
        let yy = hasShape ? value(0, 1) - 2 * value(0, 0) + value(0, -1) : 1
        let xy = hasShape ? (value(1, 1) - value(1, -1) - value(-1, 1) + value(-1, -1)) / 4 : 0
        let determinant = xx * yy - xy * xy
        let laws = [moved(1, 0), moved(-1, 0), moved(0, 1), moved(0, -1)].compactMap { Self.law(family, $0) }
        guard laws.count == 4, xx > 0, determinant > 0, determinant.isFinite else { return nil }
        // An update's influence on the estimate is the inverse Hessian times the slope of its term 3 P(tau)^0.5. The
        // variance of the estimate is that of the influences, divided by `samples`.
        var sum = Point.zero
        var squares = Point.zero
        for cell in cells {
            let roots = laws.map { $0.probability(of: cell.middle).squareRoot() }
            let slope = 3 * Point(roots[0] - roots[1], roots[2] - roots[3]) / (2 * h)
            let influence = Point(yy * slope.x - xy * slope.y, xx * slope.y - xy * slope.x) / determinant
            sum += cell.share * influence
            squares += cell.share * influence * influence
        }
        return (pointwiseMax(squares - sum * sum, .zero) / samples).squareRoot()
    }

    /// The distribution at `point`. A geometric one takes the ratio mean / (1 + mean) as its parameter.
    private static func law(_ family: Family, _ point: Point) -> DelayDistribution? {
        let first = family == .geometric ? point.x / (1 + point.x) : point.x
        return DelayDistribution(family, family.parameterCount == 2 ? [first, point.y] : [first])
    }

    /// Infinite if the parameters are out of range.
    private func divergence(_ family: Family, _ point: Point) -> Double {
        guard let law = Self.law(family, point) else { return .infinity }
        var sum = 0.0
        var tau = 0
        while tau < DelayDistribution.longest {
            // Where P changes slowly, evaluate it only once for `width` neighbouring values. The width is odd, so that
            // it has a middle. It grows with the distance from 0 and from the median.
            let width = (min(tau, abs(tau - median) + quartileRange) / 64) | 1
            let probability = law.probability(of: tau + width / 2)
            sum += Double(width) * probability * probability.squareRoot()
            tau += width
            if probability < 1e-12 && Double(tau) > point.x { break }  // The rest of the upper tail is negligible.
        }
        for cell in cells { sum -= 3 * cell.share * law.probability(of: cell.middle).squareRoot() }
        return sum
    }

    /// The parameters that give the mean and the variance of the lowest `share` of the delays.
    private func start(_ family: Family, ofLowest share: Double) -> Point {
        var remainingShare = share
        var mean = 0.0
        var meanSquare = 0.0
        for cell in cells where remainingShare > 0 {
            let weight = min(remainingShare, cell.share) / share
            let tau = Double(cell.middle)
            remainingShare = remainingShare - cell.share
            mean = mean + weight * tau
            meanSquare = meanSquare + weight * tau * tau
        }
        // The variance minus the mean, which is 0 for a Poisson distribution.
        let overdispersion = meanSquare - mean * mean - mean
        // The search multiplies the parameters, so it would be stuck at a mean of 0, or at a second parameter too large
        // to have any effect.
        let positiveMean = max(mean, 1e-3)
        let upperLimit = 100 * (1 + mean)
        if family == .binomial {
            // The variance is mean - mean^2 / trials.
            let matchingTrials = overdispersion < 0 ? mean * mean / -overdispersion : upperLimit
            let trials = min(matchingTrials, upperLimit, Double(DelayDistribution.longest - 1))
            return Point(positiveMean, max(trials.rounded(), positiveMean.rounded(.up)))
        }
        if family == .conwayMaxwellPoisson {
            // The variance is about centre / nu, and for a large nu the centre is about mean + 1/2.
            let variance = overdispersion + mean
            let nu = positiveMean / max(0.1, variance)
            let exponents = ConwayMaxwellPoisson.exponents
            return Point(mean + 0.5, min(max(nu, exponents.lowerBound), exponents.upperBound))
        }
        // A negative binomial has the variance mean + mean^2 / shape. Families with one parameter ignore the shape.
        let shape = min(overdispersion > 0 ? mean * mean / overdispersion : upperLimit, upperLimit)
        let shapes = DelayDistribution.shapes
        return Point(positiveMean, min(max(shape, shapes.lowerBound), shapes.upperBound))
    }
}
