// Runs decentralized algorithms on a convex problem with sorted labels and without noise. This tests what Theorem 5.2.6
// says about constant step sizes. The coordinator's thread uses it.

internal import Datasets
internal import Kernels
internal import Measurement
internal import Messaging
internal import Objectives
internal import Platform
internal import SwitchModel
public import Training

/// Logistic regression in which the first half of the workers has one class, and the second half the other. All workers
/// with the same class have the same rows.
///
/// Each worker's gradient covers all its rows, so sigma is 0. The norm(f')^2 that remains at the mean model comes from
/// varsigma alone. By the last steps of the theorem's proof, it is at most a constant times (gamma varsigma
/// rho / (1 - rho))^2.
public struct SortedLabels: Sendable {
    /// d without the intercept.
    private static let features = 8
    /// The number of different rows in each class.
    private static let classRows = 8
    /// The number of copies of a class's rows that each worker has, in both classes together.
    public static let copies = 6
    private static let rowsPerWorker = classRows * copies
    private let seed: UInt64

    public init(seed: UInt64) { self.seed = seed }

    /// The errors that remain once a run no longer improves.
    public struct Floor: Sendable {
        /// norm(f'(mean of x_n))^2.
        public let gradientNormSquared: Double
        /// (1/N) sum_n norm(x_n - mean)^2.
        public let consensusDistance: Double
        /// varsigma^2 at the mean model.
        public let varsigmaSquared: Double
    }

    /// Starts N workers at the minimum of f and runs `iterations` steps of size `step` / L. N must be even.
    ///
    /// Each worker swaps `exchanged` of its `copies` for copies of the other class. f stays the same, and varsigma
    /// shrinks by the factor 1 - 2 exchanged / copies.
    public func floor(
        _ algorithm: Algorithm, workers: Int, step: Double, exchanged: Int = 0, iterations: Int
    ) throws -> Floor {
        let problem = try problem(workers: workers, exchanged: exchanged)
        func run(_ algorithm: Algorithm, _ step: Double, _ iterations: Int, from start: [Float]?) throws
            -> TrainingResult
        {
            var options = TrainingOptions(algorithm)
            options.order = .sequential
            options.batchSize = Self.rowsPerWorker
            options.epochs = iterations
            options.evaluationsPerEpoch = 0
            options.gradientNorm = .ends
            options.stepSize = StepSize(step * problem.automaticStepSize)
            options.startParameters = start
            options.partitioning = .column("worker")
            options.staleness = .off
            options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
            options.clock.computeSeconds = 1
            let result = try TrainingRun(
                problem: problem, workers: workers, team: WorkerTeam(placement: .unpinned(workers: 1)), options: options
            ).run()
            precondition(result.record.status == .completed, "\(result.record.status)")
            return result
        }
        let minimum = try run(Algorithm(SerialReference.self), 1, min(iterations, 1_000), from: nil)
        let record = try run(algorithm, step, iterations, from: minimum.parameters).record
        guard let last = record.points.last, let gradient = last.gradientNormSquared, let partition = record.partition,
            let distance = last.consensusDistance
        else { preconditionFailure("the record lacks a requested figure") }
        return Floor(
            gradientNormSquared: gradient, consensusDistance: distance,
            varsigmaSquared: partition.varsigmaSquaredAtKept)
    }

    private func problem(workers: Int, exchanged: Int) throws -> KeyedProblem {
        var stream = RandomStream(seed: seed)
        typealias Row = (label: Float, features: [(UInt32, Float)])
        let classes = [Float(1), -1].map { label in
            (0..<Self.classRows).map { _ -> Row in
                // The two class means differ in every feature.
                (label, (0..<Self.features).map { (UInt32($0), 0.5 * label + Float(stream.nextNormal())) })
            }
        }
        var rows: [Row] = []
        for worker in 0..<workers {
            let own = 2 * worker / workers
            for copy in 0..<Self.copies { rows += classes[copy < exchanged ? 1 - own : own] }
        }
        let data = try SparseDataset(name: "two classes", featureCount: Self.features, rows: rows)
        return KeyedProblem(
            LinearProblem(objective: LinearObjective(l2: 0.5), train: data),
            keys: rows.indices.map { Float($0 / Self.rowsPerWorker) })
    }
}

/// A problem whose rows are partitioned by keys that are not part of the rows.
private final class KeyedProblem: MinibatchProblem {
    private let problem: LinearProblem
    private let keys: [Float]

    init(_ problem: LinearProblem, keys: [Float]) {
        self.problem = problem
        self.keys = keys
    }

    var parameterCount: Int { problem.parameterCount }
    var rowCount: Int { problem.rowCount }
    var automaticStepSize: Double { problem.automaticStepSize }
    var summary: ProblemSummary { problem.summary }
    func values(ofColumn column: String?) -> [Float] { keys }
    func makeGradients(batchSize: Int) throws(InputError) -> any MinibatchGradients {
        try problem.makeGradients(batchSize: batchSize)
    }
    func makeEvaluator(team: WorkerTeam) throws(InputError) -> any ProblemEvaluator {
        try problem.makeEvaluator(team: team)
    }
}
