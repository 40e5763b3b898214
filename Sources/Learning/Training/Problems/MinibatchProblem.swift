// Defines the interface of an optimisation problem: minibatch gradients at a flat vector of parameters, and
// evaluations. All workers share one instance of a problem.

internal import Kernels
public import Losses
public import Measurement
public import Platform

/// A training problem: an objective on training rows, and optional test rows.
/// The objective is f(x) = (1/M) sum_m F(x; row m) + penalty (equation 1.1 of the book). L is its largest curvature.
public protocol MinibatchProblem: Sendable {
    /// d, the length of x; at least 1.
    var parameterCount: Int { get }
    /// The shapes of the row-major tensors that make up x, in order, for codecs. Default: one vector.
    var parameterShapes: [[Int]] { get }
    /// M, the number of training rows; at least 1.
    var rowCount: Int { get }
    /// Whether minibatch gradients may be mostly zeros, so that they can be sent in sparse form. Default: false.
    var hasSparseGradients: Bool { get }
    /// The step size `auto` for steps along gradients of many rows, before rounding: at most 1/L.
    var automaticStepSize: Double { get }
    /// The step size `auto` for steps along gradients of single rows. Default: `automaticStepSize`.
    var automaticRowStepSize: Double { get }
    /// Whether gradients include a multiple of x, as with an L2 penalty. Default: `summary.l2 > 0`.
    var hasPenalty: Bool { get }

    /// Whether f has second derivatives, from which L is computed. Default: true.
    var hasHessian: Bool { get }

    /// x_0, with d floats. The same seed gives the same bits. Default: zeros.
    func initialParameters(seed: UInt64) -> [Float]
    /// Whether x_0 is all zeros, so that evaluating it needs no multiplications. The automatic schedule can then have
    /// more evaluations. Default: false.
    var startsAtZero: Bool { get }
    /// Creates one worker's buffers for gradients of up to `batchSize` rows; throws if there is not enough memory.
    func makeGradients(batchSize: Int) throws(InputError) -> any MinibatchGradients
    /// The approximate bytes of the buffers from `makeGradients`. `PageBuffer`s are counted automatically, and can be
    /// left out. Default: 0.
    func gradientBytes(batchSize: Int) -> Double
    /// The approximate bytes of an evaluator that uses `workers` threads. `PageBuffer`s are counted automatically, and
    /// can be left out. Default: 0.
    func evaluatorBytes(workers: Int, withGradient: Bool) -> Int
    /// Creates an evaluator, which may use all threads of `team`.
    func makeEvaluator(team: WorkerTeam) throws(InputError) -> any ProblemEvaluator
    /// Moves ranges of rows to the memory nodes of the workers that visit them. Default: does nothing.
    func place(_ ranges: NodeRanges)
    /// The size in bytes of the copy of the training rows that `shuffled` makes; nil if it makes none. Default: nil.
    var shuffledBytes: Int? { get }
    /// Returns the problem with its training rows physically shuffled, using `seed`. Blocks of adjacent rows are then
    /// random samples. Only called if `shuffledBytes` is not nil.
    func shuffled(seed: UInt64, team: WorkerTeam) throws(InputError) -> any MinibatchProblem
    /// The labels of the training rows, or the values of `column` if it is not nil. `--partition` uses them to give
    /// workers different data. Throws if there is no such column. Default: always throws.
    func values(ofColumn column: String?) throws(InputError) -> [Float]
    /// Names and sizes for records and tables.
    var summary: ProblemSummary { get }
    /// A checksum of the training rows, which a replay compares with the recorded one. Default: 0.
    var dataChecksum: UInt64 { get }
    /// Optional fast paths, which only the library's own problems have. Do not override this.
    var capabilities: ProblemCapabilities { get }
}

extension MinibatchProblem {
    public var parameterShapes: [[Int]] { [[parameterCount]] }
    public var hasSparseGradients: Bool { false }
    public var automaticRowStepSize: Double { automaticStepSize }
    public var hasPenalty: Bool { summary.l2 > 0 }
    public var hasHessian: Bool { true }
    public var dataChecksum: UInt64 { 0 }
    public var startsAtZero: Bool { false }

    public func initialParameters(seed: UInt64) -> [Float] {
        unsafe Blocks.array(of: parameterCount, length: Blocks.copyLength(of: Float.self)) { block, parameters in
            unsafe (parameters + block.lowerBound).initialize(repeating: 0, count: block.count)
        }
    }

    public func place(_ ranges: NodeRanges) {}

    public var shuffledBytes: Int? { nil }

    public func shuffled(seed: UInt64, team: WorkerTeam) throws(InputError) -> any MinibatchProblem { self }

    public func values(ofColumn column: String?) throws(InputError) -> [Float] {
        throw InputError(
            at: .partition, found: "rows of \(summary.train.name) without labels or columns",
            expected: "iid, or data with labels or columns")
    }

    public func gradientBytes(batchSize: Int) -> Double { 0 }

    public func evaluatorBytes(workers: Int, withGradient: Bool) -> Int { 0 }
}

/// One worker's buffers for gradients. Only one thread may use them at a time.
///
/// A run may ask for more gradients than it applies: after training, `hogwild` repeats some rows to count lost writes.
public protocol MinibatchGradients: AnyObject, Sendable {
    /// Writes (1/B) sum_i grad F(x; row chosen[i]), penalty included, to all d floats of `gradient`. Returns false if
    /// the result is not finite.
    ///
    /// `parameters` is x, with d floats. `chosen` has B rows in 0 ..< M, possibly with duplicates.
    func gradient(at parameters: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool
}

/// Evaluates parameters while the training pauses.
public protocol ProblemEvaluator: AnyObject {
    /// Computes the requested metrics at x, and the penalty.
    ///
    /// `train` and `test` are nil if they were not requested. `test` is also nil if there are no test rows. If
    /// `figures` contains `.gradient`, the gradient of f over all training rows, penalty included, is written to
    /// `gradient`, which must have d elements. Otherwise `gradient` may be empty.
    func evaluate(
        _ parameters: Span<Float>, _ figures: EvaluationFigures, gradient: inout [Double]
    ) throws(InputError) -> (train: Evaluation?, test: Evaluation?, penalty: Double)

    /// Reserves the buffers for the gradient over all rows, without touching them. Default: does nothing, and
    /// `evaluate` allocates them when needed.
    func layOutGradient() throws(InputError)

    /// The squared norm of the gradient over all rows, computed in less memory than the gradient takes. Returns nil
    /// (the default) if the evaluator cannot do so.
    func gradientNormSquared(at parameters: Span<Float>) throws(InputError) -> Double?
    /// Reserves the buffers for the norm of a gradient with d elements, without touching them. Default: the buffers for
    /// the gradient itself.
    func layOutNorm(parameterCount: Int) throws(InputError)
}

extension ProblemEvaluator {
    public func layOutGradient() throws(InputError) {}
    public func gradientNormSquared(at parameters: Span<Float>) throws(InputError) -> Double? { nil }

    public func layOutNorm(parameterCount: Int) throws(InputError) {
        try layOutGradient()
        try MemoryCount.add(MemoryLayout<Double>.stride, times: parameterCount)
    }
}

extension EvaluationFigures {
    /// Evaluates only a sample of the test rows, as `sample` does for the training rows. Only the library's own
    /// problems know this flag.
    package static var testSample: EvaluationFigures { EvaluationFigures(rawValue: 32) }
}

/// An evaluator that is assembled from closures for the training rows, the test rows, the gradient and the penalty.
final class DatasetEvaluator: ProblemEvaluator {
    /// Evaluates one data set. Only `auc` and `sample` in `figures` affect it.
    typealias Evaluate = (_ parameters: Span<Float>, _ figures: EvaluationFigures) -> Evaluation
    /// Computes the squared norm of the gradient in less memory than the gradient takes.
    typealias Norm = (
        layOut: () throws(InputError) -> Void, compute: (Span<Float>) throws(InputError) -> Double
    )

    private let train: Evaluate
    private let test: Evaluate?
    private let gradient: (Span<Float>, inout [Double]) throws(InputError) -> Void
    private let reserveGradient: () throws(InputError) -> Void
    private let penalty: (Span<Float>) -> Double
    private let norm: Norm?
    /// How often the rows were evaluated.
    private(set) var evaluations = 0

    init(
        train: @escaping Evaluate, test: Evaluate?,
        gradient: @escaping (Span<Float>, inout [Double]) throws(InputError) -> Void,
        layOutGradient: @escaping () throws(InputError) -> Void = {},
        penalty: @escaping (Span<Float>) -> Double, norm: Norm? = nil
    ) {
        self.train = train
        self.test = test
        self.gradient = gradient
        reserveGradient = layOutGradient
        self.penalty = penalty
        self.norm = norm
    }

    func layOutGradient() throws(InputError) { try reserveGradient() }

    func layOutNorm(parameterCount: Int) throws(InputError) {
        if let norm { return try norm.layOut() }
        try reserveGradient()
        try MemoryCount.add(MemoryLayout<Double>.stride, times: parameterCount)
    }

    func gradientNormSquared(at parameters: Span<Float>) throws(InputError) -> Double? {
        try norm?.compute(parameters)
    }

    func evaluate(
        _ parameters: Span<Float>, _ figures: EvaluationFigures, gradient: inout [Double]
    ) throws(InputError) -> (train: Evaluation?, test: Evaluation?, penalty: Double) {
        if figures.contains(.gradient) { try self.gradient(parameters, &gradient) }
        if !figures.isDisjoint(with: [.training, .heldOut]) { evaluations += 1 }
        // If there are test rows, the AUC is computed only on the test rows.
        let onTrain = test == nil ? figures : figures.subtracting(.auc)
        // The closures know only the flag `sample`, so it stands for `testSample` on the test rows.
        let onTest = figures.contains(.testSample) ? figures.union(.sample) : figures.subtracting(.sample)
        return (
            figures.contains(.training) ? train(parameters, onTrain) : nil,
            figures.contains(.heldOut) ? test?(parameters, onTest) : nil, penalty(parameters)
        )
    }
}

/// The name of a problem and the sizes of its data, for records and tables.
public struct ProblemSummary: Sendable {
    /// One data set.
    public typealias Rows = RunRecord.Data

    /// For example `logistic` or `softmax 784-256-128-10 relu`.
    public let objective: String
    /// The weight of the penalty (l2/2) norm(x)^2, at least 0.
    public let l2: Double
    /// Whether the model has an intercept, a parameter that belongs to no feature.
    public let intercept: Bool
    /// The name and size of the training data.
    public let train: Rows
    /// The test rows, if there are any. Tables then show their loss.
    public let test: Rows?

    /// Describes a problem. `objective` is the name that records show. Leave out `test` if there are no test rows.
    public init(objective: String, l2: Double, intercept: Bool, train: Rows, test: Rows? = nil) {
        self.objective = objective
        self.l2 = l2
        self.intercept = intercept
        self.train = train
        self.test = test
    }
}
