// Writes the gradient of a minibatch as a list of nonzeros. Each worker's thread calls this code for its own list.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform

/// A problem that can list the nonzeros of a gradient directly. Summing them in a dense vector first would double the
/// cache misses of a step.
protocol ListsGradients: Sendable {
    var listShape: GradientListShape { get }

    /// Appends the weighted mean gradient of some rows, at the model `scale` times `x`. Returns false if it is not
    /// finite. `scratch` must have room for `listShape.scratchCount` floats.
    ///
    /// The list leaves out the term `listShape.penalty` times the model.
    func listGradient(
        of minibatch: WeightedRows, at x: UnsafePointer<Float>, times scale: Float, into list: SparseVector,
        _ scratch: UnsafeMutablePointer<Float>
    ) -> Bool

    /// x += factor * the gradient in `list`. By default, each entry belongs to the parameters at its index.
    ///
    /// - `isCached`: whether this thread has just computed the list, and so has read its rows and weights.
    /// - `journal`: if given, it records the changes: see `SparseVector.record`.
    func add(
        _ list: SparseEntries, isCached: Bool, to x: UnsafeMutablePointer<Float>, scaledBy factor: Float,
        journal: SparseVector?)
}

extension ListsGradients {
    func add(
        _ list: SparseEntries, isCached: Bool, to x: UnsafeMutablePointer<Float>, scaledBy factor: Float,
        journal: SparseVector?
    ) {
        guard let journal else { return unsafe list.add(to: x, scaledBy: factor) }
        unsafe journal.record(adding: list, to: x, scaledBy: factor)
    }
}

/// The rows of a minibatch, and their weights in its gradient.
@unsafe struct WeightedRows {
    let chosen: UnsafeBufferPointer<Int>
    /// The weight of the whole minibatch.
    let weight: Float
    /// A further weight for each row of the data; nil if all are 1. Only linear models can have them.
    var weightOfRow: UnsafePointer<Float>?

    /// The first rows of the next minibatch, which are only prefetched.
    var upcoming = unsafe UnsafeBufferPointer<Int>(start: nil, count: 0)

    /// How many rows ahead the prefetching begins.
    static var lookahead: Int { 12 }

    /// Row i of `chosen` followed by `upcoming`; nil beyond their end.
    @inline(__always) subscript(i: Int) -> Int? {
        if unsafe i < chosen.count { return unsafe chosen[i] }
        return unsafe i &- chosen.count < upcoming.count ? upcoming[i &- chosen.count] : nil
    }

    var sharePerRow: Float { unsafe weight / Float(max(1, chosen.count)) }
}

/// What the lists of a problem look like.
struct GradientListShape {
    /// The number of floats in an entry.
    let width: Int
    /// The mean number of entries for a row.
    let entriesPerRow: Double
    let scratchCount: Int
    /// The weight of an L2 penalty that the caller applies to all parameters. For those that have no penalty, such as
    /// the intercept, the list includes a term that cancels it.
    let penalty: Double
    /// Whether `listGradient` accepts a scale other than 1.
    var isScalable = true
}

extension LinearProblem: ListsGradients {
    var listShape: GradientListShape { train.listShape(outputs: 1, l2: objective.l2) }

    func listGradient(
        of minibatch: WeightedRows, at x: UnsafePointer<Float>, times scale: Float, into list: SparseVector,
        _ scratch: UnsafeMutablePointer<Float>
    ) -> Bool {
        unsafe scores(at: x, times: scale).listNonzeros(of: minibatch, into: list, scratch)
    }

    @inline(__always) func scores(at x: UnsafePointer<Float>, times scale: Float) -> LinearScores<LinearStep> {
        unsafe LinearScores(
            step: step(on: parameterPointer(x)), rows: train.rows, x: x, scale: scale,
            intercept: objective.intercept ? train.featureCount : nil,
            exceedsCache: CoreCache.isExceeded(byParameters: parameterCount))
    }
}

extension SoftmaxProblem: ListsGradients {
    var listShape: GradientListShape { train.listShape(outputs: objective.classes, l2: objective.l2) }

    func listGradient(
        of minibatch: WeightedRows, at x: UnsafePointer<Float>, times scale: Float, into list: SparseVector,
        _ scratch: UnsafeMutablePointer<Float>
    ) -> Bool {
        let step = unsafe SoftmaxStep(train, objective, on: parameterPointer(x))
        let intercept = objective.intercept ? train.featureCount * objective.classes : nil
        let exceedsCache = CoreCache.isExceeded(byParameters: parameterCount)
        return unsafe LinearScores(
            step: step, rows: train.rows, x: x, scale: scale, intercept: intercept, exceedsCache: exceedsCache
        )
        .listNonzeros(of: minibatch, into: list, scratch)
    }
}

extension SparseDataset {
    fileprivate func listShape(outputs: Int, l2: Double) -> GradientListShape {
        GradientListShape(
            width: outputs, entriesPerRow: Double(nonzeroCount) / Double(max(1, rowCount)), scratchCount: 2 * outputs,
            penalty: l2)
    }
}

/// A model whose scores are linear in sparse rows. Its parameters are `scale` times `x`.
@unsafe struct LinearScores<Step: RowStep> {
    /// A step on `x`.
    let step: Step
    let rows: CSRRows
    let x: UnsafePointer<Float>
    let scale: Float
    /// The index of the first intercept; nil if there is none.
    let intercept: Int?
    let exceedsCache: Bool

    @inline(__always) func listNonzeros(
        of minibatch: WeightedRows, into list: SparseVector, _ scratch: UnsafeMutablePointer<Float>
    ) -> Bool {
        unsafe listGradient(of: minibatch, into: list, scratch) { row, factors in
            let start = unsafe rows.rowOffsets[row]
            unsafe list.appendProducts(
                rows.indices + start, rows.values + start, count: rows.rowOffsets[row &+ 1] &- start, times: factors)
        }
    }

    /// Calls `appendRow` with each row and its weighted derivatives, and then appends the intercept's entry.
    @inline(__always) func listGradient(
        of minibatch: WeightedRows, into list: SparseVector, _ scratch: UnsafeMutablePointer<Float>,
        appendRow: (_ row: Int, _ factors: UnsafePointer<Float>) -> Void
    ) -> Bool {
        let chosen = unsafe minibatch.chosen
        let width = unsafe step.outputCount
        let outputs = unsafe scratch
        let interceptGradient = unsafe scratch + width
        // The caller shrinks all parameters by the penalty, but the intercept has none. This term undoes that.
        for k in 0..<width { unsafe interceptGradient[k] = intercept.map { unsafe -step.l2 * scale * x[$0 &+ k] } ?? 0 }
        let sharePerRow = unsafe minibatch.sharePerRow
        var isFinite = true
        for i in 0..<chosen.count {
            unsafe prefetch(after: i, of: minibatch)
            let row = unsafe chosen[i]
            unsafe step.predict(row, into: outputs)
            for k in 0..<width { unsafe outputs[k] *= scale }
            if unsafe !step.differentiate(row, outputs) { isFinite = false }
            let share = unsafe sharePerRow * (minibatch.weightOfRow?[row] ?? 1)
            for k in 0..<width {
                unsafe outputs[k] *= share
                unsafe interceptGradient[k] += outputs[k]
            }
            unsafe appendRow(row, outputs)
        }
        if let intercept = unsafe intercept { unsafe list.append(interceptGradient, count: width, at: intercept) }
        return isFinite
    }

    /// Prefetches the position of a far row, the features of a nearer one, and the weights of a still nearer one. Each
    /// of these needs the one before.
    @inline(__always) private func prefetch(after i: Int, of rows: WeightedRows) {
        if let row = unsafe rows[i &+ WeightedRows.lookahead] { unsafe step.prefetchHeader(of: row) }
        if let row = unsafe rows[i &+ 8] { unsafe step.prefetch(row..<row &+ 1) }
        if unsafe exceedsCache, let row = unsafe rows[i &+ 4] { unsafe step.prefetchWeights(of: row) }
    }
}

extension RatingsProblem: ListsGradients {
    /// The penalty is part of each rating's loss, so the list has all of it.
    var listShape: GradientListShape {
        GradientListShape(
            width: 1, entriesPerRow: Double(2 * shape.factors + 2), scratchCount: shape.factors, penalty: 0,
            isScalable: false)
    }

    func listGradient(
        of minibatch: WeightedRows, at x: UnsafePointer<Float>, times scale: Float, into list: SparseVector,
        _ scratch: UnsafeMutablePointer<Float>
    ) -> Bool {
        precondition(scale == 1, "the prediction of a rating is not linear in the model")
        let chosen = unsafe minibatch.chosen
        let step = unsafe RatingStep(shape, ratings: train.rows, model: parameterPointer(x))
        let factors = shape.factors
        let share = unsafe minibatch.sharePerRow
        let decay = share * Float(shape.l2)
        var isFinite = true
        for i in 0..<chosen.count {
            let row = unsafe chosen[i]
            let error = unsafe share * (step.prediction(row) - step.target(row))
            isFinite = isFinite && error.isFinite
            /// Appends the gradient of the factors at `own`, which the prediction multiplies by those at `partner`.
            func appendFactors(_ own: Int, partner: Int) {
                for k in 0..<factors { unsafe scratch[k] = error * x[partner &+ k] + decay * x[own &+ k] }
                unsafe list.append(scratch, count: factors, at: own)
            }
            func appendBias(_ own: Int) {
                unsafe scratch[0] = error * shape.biasUnit + decay * x[own]
                unsafe list.append(scratch, count: 1, at: own)
            }
            let user = unsafe Int(step.ratings[row].user)
            let item = unsafe Int(step.ratings[row].item)
            appendFactors(user * factors, partner: shape.itemFactors + item * factors)
            appendFactors(shape.itemFactors + item * factors, partner: user * factors)
            appendBias(shape.userBiases + user)
            appendBias(shape.itemBiases + item)
        }
        return isFinite
    }
}
