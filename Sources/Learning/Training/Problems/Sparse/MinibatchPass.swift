// Defines how a model fills a sparse gradient. Each worker's thread has its own pass.

internal import DataRows
internal import Kernels
internal import Platform

/// A model's way from the rows of a minibatch to their gradient. It has two stages, so that a lock need cover only the
/// first. The next `read` must follow the `finish` of the one before.
protocol MinibatchPass: AnyObject {
    /// Reads what the gradient's rows need from the model `scale` times `x`.
    func read(_ gradient: SparseGradient, at x: ParameterPointer, times scale: Float)
    /// Completes the gradient, which leaves out the penalty of the table. Returns false if it is not finite.
    func finish(_ gradient: SparseGradient) -> Bool
}

/// What a problem needs to make a worker's pass.
struct PassSetup {
    /// How a pass may use the model.
    enum Access {
        /// No thread changes the model until `finish` returns.
        case own
        /// Other threads change the model at any time.
        case shared
        /// The model may be used only during `read`.
        case locked
    }

    /// The most rows in a minibatch.
    let batchSize: Int
    var access = Access.own
    /// Whether the caller applies `GradientListShape.penalty` to all parameters. The gradient then has a term that
    /// cancels this for the dense part, which has no penalty or one of its own.
    var cancelsPenalty = false
    /// A weight for each row of the data; nil if all are 1. Only linear models can have them.
    var weightOfRow: [Float]?
}

/// A problem whose gradients are a `SparseGradient`, which ranks can send as a list of nonzeros.
protocol ListsGradients: Sendable {
    var listShape: GradientListShape { get }
    /// The training rows; nil for ratings.
    var storedRows: SparseDataset? { get }

    func makePass(_ setup: PassSetup) throws(InputError) -> any MinibatchPass

    /// Appends a gradient whose divisor is 1 to a list. By default, the list gets its nonzeros.
    func append(_ gradient: SparseGradient, to list: SparseVector)

    /// x += factor * the gradient in `list`. By default, each entry belongs to the parameters at its index.
    ///
    /// - `isCached`: whether this thread has just computed the list, and so has read its rows and weights.
    /// - `journal`: if given, it records the changes: see `SparseVector.record`.
    func add(
        _ list: SparseEntries, isCached: Bool, to x: UnsafeMutablePointer<Float>, scaledBy factor: Float,
        journal: SparseVector?)
}

extension ListsGradients {
    /// An empty gradient, which is valid while the problem exists.
    func makeGradient() -> SparseGradient { unsafe SparseGradient(on: storedRows?.rows, width: listShape.width) }

    func append(_ gradient: SparseGradient, to list: SparseVector) { gradient.append(to: list) }

    func add(
        _ list: SparseEntries, isCached: Bool, to x: UnsafeMutablePointer<Float>, scaledBy factor: Float,
        journal: SparseVector?
    ) {
        guard let journal else { return unsafe list.add(to: x, scaledBy: factor) }
        unsafe journal.record(adding: list, to: x, scaledBy: factor)
    }
}

/// What the sparse gradients of a problem look like.
struct GradientListShape {
    /// The number of floats in an entry of a list.
    let width: Int
    /// The mean number of entries for a row.
    var entriesPerRow: Double
    /// The number of parameters that every row uses.
    let denseCount: Int
    /// The weight of the L2 penalty that a `MinibatchPass` leaves out.
    let penalty: Double
    /// Whether a pass accepts a scale other than 1.
    var isScalable = true
}
