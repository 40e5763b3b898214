// Writes the rows of `relaxed data generate quadratic`. The main thread uses this code.

package import Datasets
package import Platform
import Reporting

/// Generates a least-squares problem whose constants at x = 0 are known exactly.
///
/// Each row has one nonzero value a, at a coordinate i, so its loss is (1/2) (a x_i - y)^2. For a row of worker n:
///
/// - a = sqrt(d lambda_i), where d is the number of parameters. The Hessian's eigenvalues lambda_i have the mean m.
/// - y = sqrt(2 gap) ± u p_n ± s, where the workers' offsets p_n have mean 0 and mean square 1. `gap` is the loss at
///   x = 0 minus the least loss.
///
/// The workers' gradients then have the variance varsigma^2 = m u^2.
/// The rows' gradients have the variance sigma^2 = m (d (2 gap + u^2 + s^2) - 2 gap).
package struct QuadraticRows {
    private let eigenvalues: [Double]
    private let workers: Int
    /// sqrt(2 gap), the mean of y.
    private let center: Double
    /// u, the shift between workers.
    private let shift: Double
    /// s, the noise of a row.
    private let noise: Double

    package init(lipschitz: Double, sigma: Double, varsigma: Double, gap: Double, parameters: Int, workers: Int)
        throws(InputError)
    {
        // Within these limits all numbers of the rows are finite as 32-bit floats.
        for (option, value, least) in [
            (Setting("lipschitz"), lipschitz, 1e-15), (Setting("sigma"), sigma, 0), (Setting("varsigma"), varsigma, 0),
            (Setting("gap"), gap, 0),
        ] where !(least...1e15).contains(value) {
            throw InputError(at: option, found: "\(value)", expected: "\(least.shortest) to 1e15")
        }
        guard (1...100_000).contains(parameters) else {
            throw InputError(at: Setting("parameters"), found: "\(parameters)", expected: "1 to 100000")
        }
        guard 2 * parameters * workers <= 100_000_000 else {
            throw InputError(
                at: Setting("parameters"), found: "\(parameters) for \(workers) workers",
                expected: "at most \(50_000_000 / workers): each parameter needs 2 rows per worker, "
                    + "and the limit is 100000000 rows")
        }
        if workers == 1 && varsigma > 0 {
            throw InputError(at: Setting("varsigma"), "needs \(Setting.workers) 2 or more")
        }
        let d = Double(parameters)
        let intervals: Double = max(1, d - 1)
        // The eigenvalues fall linearly from the Lipschitz constant to a quarter of it.
        eigenvalues = (0..<parameters).map { k -> Double in
            let decline: Double = 0.75 * Double(k) / intervals
            return lipschitz * (1 - decline)
        }
        let mean = eigenvalues.reduce(0, +) / d
        // Solves the two equations for the variances above for u^2 and s^2.
        let shiftSquared = varsigma * varsigma / mean
        let noiseSquared = (sigma * sigma / mean + 2 * gap) / d - 2 * gap - shiftSquared
        guard noiseSquared >= 0 else {
            // The value of sigma for s = 0.
            let least = (mean * (d * (2 * gap + shiftSquared) - 2 * gap)).squareRoot()
            throw InputError(
                at: Setting("sigma"), found: "\(sigma)",
                // Print a slightly larger limit, so that the printed number is still accepted after rounding.
                expected:
                    "at least \(Quantity.number(1.001 * least)), or a smaller \(Setting("gap")), \(Setting("varsigma")) "
                    + "or \(Setting("parameters"))"
            )
        }
        self.workers = workers
        center = (2 * gap).squareRoot()
        shift = shiftSquared.squareRoot()
        noise = noiseSquared.squareRoot()
    }

    /// Writes at least `rows` rows, worker after worker. In the rows of each worker, every coordinate and both signs of
    /// s occur equally often.
    package func write(rows: Int, to file: inout RowWriter) throws {
        let d = eigenvalues.count
        let n = Double(workers)
        let rowsPerRound = 2 * d * workers
        let rounds = max(1, (rows + rowsPerRound - 1) / rowsPerRound)
        for worker in 0..<workers {
            // p_n. The numbers 2 worker - n + 1 have mean 0 and mean square (n^2 - 1) / 3, which is scaled to 1.
            let offset = workers == 1 ? 0 : (2 * Double(worker) - n + 1) * (3 / (n * n - 1)).squareRoot()
            for _ in 0..<rounds {
                for (i, eigenvalue) in eigenvalues.enumerated() {
                    for signedNoise in [noise, -noise] {
                        // The sign of the shift alternates between coordinates. Otherwise one worker would have the
                        // largest targets in every coordinate.
                        let target = center + (i.isMultiple(of: 2) ? shift : -shift) * offset + signedNoise
                        try file.add("\(Float(target)) \(i + 1):\(Float((Double(d) * eigenvalue).squareRoot()))\n")
                    }
                }
            }
        }
    }
}
