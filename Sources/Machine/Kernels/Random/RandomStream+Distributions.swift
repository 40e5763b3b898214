// Draws random numbers that are not uniform, and creates streams for synthetic data. Any thread may run this code with
// its own streams.

internal import Glibc

extension RandomStream {
    /// A stream for synthetic data in benchmarks and tests. It is independent of the streams that a run uses.
    @inlinable public init(seed: UInt64, rank: UInt32 = 0, step: UInt64 = 0) {
        self.init(seed: seed, for: .madeUpData, rank: rank, step: step)
    }

    /// A standard normal number (Marsaglia's polar method).
    public mutating func nextNormal() -> Double {
        let (u, radiusSquared) = nextInDisc()
        return u * (-2 * log(radiusSquared) / radiusSquared).squareRoot()
    }

    /// A number from Student's t distribution with 3 degrees of freedom (Bailey's polar method, 1994). It has heavy
    /// tails, like gradients: its variance is 3, and it has no fourth moment.
    public mutating func nextStudentT() -> Double {
        let (u, radiusSquared) = nextInDisc()
        return u * (3 * (cbrt(1 / (radiusSquared * radiusSquared)) - 1) / radiusSquared).squareRoot()
    }

    /// The logarithm of a gamma variable with scale 1 and any `shape` above 0. With a small shape, the variable itself
    /// would mostly be rounded to 0.
    ///
    /// Draws a gamma variable for shape + 1 as in Marsaglia and Tsang (2000), whose names d, c, x and v these are. Its
    /// product with U^(1/shape), for a uniform U, has the requested shape.
    package mutating func nextLogGamma(shape: Double) -> Double {
        let d = shape + 1 - 1.0 / 3
        let c = 1 / (9 * d).squareRoot()
        while true {
            let x = nextNormal()
            let root = 1 + c * x
            guard root > 0 else { continue }
            let v = root * root * root
            // 1 - U is above 0, so its logarithm is finite.
            if log(1 - nextUnitDouble()) < 0.5 * x * x + d - d * v + d * log(v) {
                return log(d * v) + log(1 - nextUnitDouble()) / shape
            }
        }
    }

    /// One coordinate of a uniform point in the unit disc, and the square of the point's distance from the centre,
    /// which is never 0.
    private mutating func nextInDisc() -> (u: Double, radiusSquared: Double) {
        while true {
            let u = 2 * nextUnitDouble() - 1
            let v = 2 * nextUnitDouble() - 1
            let radiusSquared = u * u + v * v
            if radiusSquared < 1 && radiusSquared > 0 { return (u, radiusSquared) }
        }
    }
}
