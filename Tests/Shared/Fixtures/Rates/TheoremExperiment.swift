// Runs algorithms with the theorems' step sizes, to compare them with the theorems' bounds. The coordinator's thread
// uses it.

package import Compression
internal import DataRows
package import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel
internal import Theory
package import Training

/// An algorithm on a problem with known constants, in virtual time.
package struct TheoremExperiment: Sendable {
    package var algorithm: Algorithm
    package var workers: Int
    package var codec: CodecConfiguration?
    /// The constants of the problem that the theorem uses.
    package var constants: TheoremConstants

    package init(
        _ algorithm: Algorithm, workers: Int, constants: TheoremConstants, codec: CodecConfiguration? = nil
    ) {
        self.algorithm = algorithm
        self.workers = workers
        self.constants = constants
        self.codec = codec
    }

    private var theorem: RateTheorem { algorithm.facts.theorem! }

    /// The theorem's bound on (1/T) sum_t norm(f'(x_t))^2.
    package func bound(iterations: Int) -> Double { theorem.bound(constants, iterations: Double(iterations)).total }

    /// (1/T) sum_t norm(f'(x_t))^2 of a run with the theorem's step size. If workers have models of their own, x_t is
    /// their mean.
    ///
    /// - Precondition: T is a whole number of epochs of the problem.
    package func meanSquaredGradientNorm(
        of problem: any MinibatchProblem, iterations: Int, seed: UInt64
    ) throws -> Double {
        var options = TrainingOptions(algorithm)
        options.batchSize = 1
        options.order = problem is UnlikeWorkers ? .sequential : .withReplacement
        options.seed = seed
        options.stepSize = StepSize(theorem.stepSize(constants, iterations: Double(iterations)))
        options.exchange.codec = codec
        options.exchange.allowsBias = true
        options.staleness = .off
        if algorithm.facts.options.contains(.clock) {
            // Messages take no time, so asynchronous workers have a staleness of N - 1.
            options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
            options.clock.computeSeconds = 1
        }
        let gradients = algorithm.facts.evaluates == .window ? 1 : workers
        let steps = problem.rowCount / gradients
        precondition(iterations % steps == 0, "\(iterations) iterations in epochs of \(steps)")
        options.epochs = iterations / steps
        options.evaluationsPerEpoch = steps
        options.gradientNorm = .every
        let team = try WorkerTeam(placement: .unpinned(workers: 1))
        let record = try TrainingRun(problem: problem, workers: workers, team: team, options: options).run().record
        precondition(record.status == .completed, "\(record.status)")
        return record.points.prefix(iterations).reduce(0) { $0 + ($1.gradientNormSquared ?? .nan) } / Double(iterations)
    }
}
