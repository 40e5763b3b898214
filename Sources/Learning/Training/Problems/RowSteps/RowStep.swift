// Defines the SGD step on one row, which connects the training loops in shared memory to a problem. Each worker's
// thread has its own step.

internal import Kernels
internal import Losses

/// One worker's SGD step on a single row. It updates the parameters in place, while other workers may change them too.
///
/// A step calls `predict`, `differentiate` and `apply` in turn. They are separate so that a loop can read the clock or
/// further rows in between. They pass `outputCount` floats to each other, in the worker's own memory. Loops are
/// generic, and specialised for each type of step: see `InPlaceAlgorithm.run(_:blocks:stepSize:on:)`.
protocol RowStep {
    /// Whether the step is only used on single rows of a shared model. The other loops are then not compiled for
    /// it. Default: false.
    static var isSingleRowOnly: Bool { get }
    /// Floats stored for a row between reading and changing the parameters; the same for all rows.
    var outputCount: Int { get }
    /// The weight of the penalty (l2/2) norm(w)^2.
    var l2: Float { get }

    /// Reads the parameters and writes the model's prediction for the row.
    func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>)
    /// Replaces the prediction with the derivatives of the row's loss; returns false if one is not finite.
    func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool
    /// Applies x -= stepSize * (the gradient that follows from `derivatives` + the row's share of the penalty).
    func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float)

    /// Marks the cache lines that `apply` changes, so that a merge of replicas can skip the others.
    func mark(_ row: Int, in marks: LineMarks)
    /// Multiplies the penalised parameters by 1 - `share`. Call it only if a single thread writes to the model.
    func shrink(by share: Float)

    /// Prefetches what is stored about a row in arrays with one element per row: its offset and label, or a whole
    /// rating. `prefetch` reads these. The row may lie beyond the end of the data.
    func prefetchHeader(of row: Int)
    /// Prefetches rows that will be visited soon.
    func prefetch(_ rows: Range<Int>)
    /// Whether a loop should call `prefetchWeights` for the row after the current one. Default: false.
    var prefetchesByRow: Bool { get }
    /// Prefetches the parameters that a row will read. A prefetch does not count as a read of the model, so it does not
    /// affect tau.
    func prefetchWeights(of row: Int)
}

extension RowStep {
    @inline(__always) static var isSingleRowOnly: Bool { false }
    @inline(__always) var isSingleRowOnly: Bool { Self.isSingleRowOnly }
    @inline(__always) var prefetchesByRow: Bool { false }
    @inline(__always) func prefetchWeights(of row: Int) {}

    /// Reads the parameters for a row and writes the derivatives of its loss; returns false if one is not finite.
    @inline(__always) func read(_ row: Int, into derivatives: UnsafeMutablePointer<Float>) -> Bool {
        unsafe predict(row, into: derivatives)
        return unsafe differentiate(row, derivatives)
    }
}

/// The step of a worker, with its concrete type.
@safe enum ProblemStep {
    case linear(LinearStep)
    case softmax(SoftmaxStep)
    case dense(DenseStep)
    case network(NetworkStep)
    case rating(RatingRowStep)
    case weighted(WeightedStep)
    case adagrad(AdagradStep)

    /// The step as an existential. Use it only outside hot loops, because calls through it are not specialised.
    var rowStep: any RowStep {
        switch self {
        case .linear(let step): return unsafe step as any RowStep
        case .softmax(let step): return step
        case .dense(let step): return step
        case .network(let step): return step
        case .rating(let step): return step
        case .weighted(let step): return step
        case .adagrad(let step): return step
        }
    }
}
