// Compares how fast algorithms reach a gradient norm if workers have very different speeds, in virtual time. The
// coordinator's thread uses it.

internal import DataRows
internal import Kernels
internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel
package import Training

/// A noisy quadratic with L = 1 and N workers. Worker i takes sqrt(i) seconds for a gradient, and messages take no
/// time.
package struct UnevenWorkers: Sendable {
    /// The number of workers, N.
    package var workers = 40
    /// The number of parameters, d.
    package var elements = 32
    /// sigma of one gradient.
    package var sigma = 4.0
    /// The number of iterations of minibatch SGD, which take sqrt(N) seconds each. The other algorithms may take twice
    /// as long.
    package var iterations = 150
    /// The grid of step sizes, in rising order.
    package var stepSizes = (2...10).reversed().map { 1 / Double(1 << $0) } + [0.5, 1]
    package var seeds: [UInt64] = [1, 2, 3, 4, 5]

    package init() {}

    /// Minibatch SGD, in which all workers wait for the slowest.
    package static let minibatch = Algorithm(GradientAggregation.self)

    private var slowest: Double { Double(workers).squareRoot() }
    /// The gradient norm at an instant is a mean over this many seconds, so that noise does not reach the target by
    /// chance.
    private var windowSeconds: Double { 10 * slowest }

    /// Runs an algorithm once. Returns the mean norm(f')^2 of the last `windowSeconds` at each evaluation.
    private func curve(
        _ algorithm: Algorithm, stepSize: Double, seed: UInt64, seconds: Double
    ) throws -> [(seconds: Double, square: Double)] {
        let rows = 12_800
        let problem = SampledQuadratic(elements: elements, sigma: sigma, gap: 1, rowCount: rows, seed: seed)
        var options = TrainingOptions(algorithm)
        options.order = .withReplacement
        // Messages take no time, so use the collective with the fewest messages.
        if algorithm == Self.minibatch { options.exchange.collective = "parameter-server" }
        options.batchSize = 1
        options.epochs = 1_000_000
        options.maxSeconds = seconds
        options.seed = seed
        options.stepSize = StepSize(stepSize)
        // One evaluation for every N gradients.
        options.evaluationsPerEpoch = rows / workers
        options.gradientNorm = .every
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
        options.clock.computeSeconds = 1
        options.clock.straggler = .factors((1...workers).map { Double($0).squareRoot() })
        let record = try TrainingRun(
            problem: problem, workers: workers, team: WorkerTeam(placement: .unpinned(workers: 1)), options: options
        ).run().record
        var first = 0
        return record.points.indices.map { i in
            let now = record.points[i].seconds
            while record.points[first].seconds < now - windowSeconds { first += 1 }
            let sum = record.points[first...i].reduce(0) { $0 + ($1.gradientNormSquared ?? .infinity) }
            return (now, sum / Double(i - first + 1))
        }
    }

    /// norm(f')^2 at the end of minibatch SGD with the best step size of the grid: a mean over the seeds.
    package func target() throws -> Double {
        try stepSizes.map { size in
            try seeds.map { seed in
                try curve(
                    Self.minibatch, stepSize: size, seed: seed, seconds: Double(iterations) * slowest
                ).last!.square
            }.reduce(0, +) / Double(seeds.count)
        }.filter(\.isFinite).min()!
    }

    /// The time that an algorithm takes to reach a target with its best step size of the grid.
    package struct Result: Sendable {
        package let stepSize: Double
        package let seconds: Estimate
        /// The number of seeds that reached the target. The others count with the time limit.
        package let reached: Int
    }

    /// The seconds until norm(f')^2 is at most `target`.
    package func time(to target: Double, _ algorithm: Algorithm) throws -> Result {
        let limit = 2 * Double(iterations) * slowest
        let results = try stepSizes.map { size in
            let times = try seeds.map { seed in
                try curve(algorithm, stepSize: size, seed: seed, seconds: limit).first { $0.square <= target }?.seconds
            }
            return Result(
                stepSize: size, seconds: Estimate(times.map { $0 ?? limit }), reached: times.count { $0 != nil })
        }
        return results.min { $0.seconds.mean < $1.seconds.mean }!
    }
}
