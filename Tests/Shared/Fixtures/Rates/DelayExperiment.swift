// Runs delayed-sgd on quadratics, to measure how a prescribed delay changes the rate and the largest stable step size.
// The coordinator's thread uses it.

internal import DataRows
internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel
internal import Theory
internal import Training

/// A family of runs that differ in tau, T, gamma and seed. They share a quadratic with L = 1.
package struct DelayExperiment: Sendable {
    /// The number of parameters, d.
    package var elements = 32
    package var sigma: Double
    /// The initial error, f(x_0) - f*.
    package var gap = 1.0

    package init(sigma: Double, elements: Int = 32) {
        self.sigma = sigma
        self.elements = elements
    }

    /// The step size gamma of equation 4.10, as corrected.
    package func stepSize(iterations: Int, delay: Int) -> Double {
        var constants = TheoremConstants(lipschitz: 1, gap: gap)
        (constants.noise, constants.delay) = (sigma, Double(delay))
        return RateTheorem.asynchrony.stepSize(constants, iterations: Double(iterations))
    }

    /// norm(f'(x_t))^2 for t below `iterations`, or nil if x grew without limit.
    ///
    /// - Precondition: the problem has at least `iterations` + tau rows.
    private static func squares(
        _ problem: SampledQuadratic, delay: Int, iterations: Int, seed: UInt64, stepSize: Double
    ) throws -> ArraySlice<Double>? {
        precondition(problem.rowCount >= iterations + delay, "\(problem.rowCount) steps, delayed by \(delay)")
        var options = TrainingOptions(Algorithm(DelayedSGD.self, settings: "law=constant:\(delay)"))
        options.order = .withReplacement
        options.epochs = 1
        options.seed = seed
        options.stepSize = StepSize(stepSize)
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
        options.clock.computeSeconds = 1
        let record = try TrainingRun(
            problem: problem, workers: 1, team: WorkerTeam(placement: .unpinned(workers: 1)), options: options
        ).run().record
        guard record.status == .completed else { return nil }
        // Step t + tau uses the gradient of x_t. The steps before that all use the gradient of x_0.
        return problem.squaredGradientNorms[delay..<delay + iterations]
    }

    /// (1/T) sum_t norm(f'(x_t))^2 of one run.
    package func meanSquaredGradientNorm(
        delay: Int, iterations: Int, seed: UInt64, stepSize: Double? = nil
    ) throws -> Double {
        // A multiple of the 128 centres, so that all terms of the noise are equally likely.
        let steps = (iterations + delay + 127) / 128 * 128
        let problem = SampledQuadratic(elements: elements, sigma: sigma, gap: gap, rowCount: steps, seed: seed)
        let squares = try Self.squares(
            problem, delay: delay, iterations: iterations, seed: seed,
            stepSize: stepSize ?? self.stepSize(iterations: iterations, delay: delay))
        return squares.map { $0.reduce(0, +) / Double(iterations) } ?? .infinity
    }

    /// The largest gamma for which x_(t+1) = x_t - gamma L x_(t - tau) does not grow. Bisection finds it to within
    /// 1/500.
    ///
    /// Theory gives 2 sin(pi / (2 (2 tau + 1))) / L.
    package static func largestStableStep(delay: Int, curvature: Double) throws -> Double {
        // At the limit, one oscillation takes 2 (2 tau + 1) steps.
        let iterations = 40 * (2 * delay + 1) + 40
        let problem = SampledQuadratic(
            curvatures: [Float(curvature)], centres: [[0]], start: [1], rowCount: iterations + delay)
        func isStable(_ gamma: Double) throws -> Bool {
            guard
                let squares = try squares(problem, delay: delay, iterations: iterations, seed: 1, stepSize: gamma)
            else { return false }
            func sum(_ quarter: Int) -> Double {
                squares.dropFirst(quarter * iterations / 4).prefix(iterations / 4).reduce(0, +)
            }
            return sum(3) <= sum(1)
        }
        var (stable, unstable) = (0.0, 4 / curvature)
        while unstable - stable > stable / 500 {
            let middle = (stable + unstable) / 2
            if try isStable(middle) { stable = middle } else { unstable = middle }
        }
        return (stable + unstable) / 2
    }
}
