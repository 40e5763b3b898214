// Defines Adagrad's step on a single sparse row of a linear model. Each worker's thread has its own step.

internal import DataRows
internal import Kernels
internal import Losses
internal import Synchronization

/// Reads the model like `LinearStep`, and writes it with Adagrad. It stores no gradient.
/// A coordinate moves by -stepSize times its direction: its gradient, scaled by Adagrad's sum of squared gradients.
@safe struct AdagradStep: SharedRowStep {
    private let linear: LinearStep
    private let rule: Adagrad
    /// The sums of squared gradients.
    private let state: ParameterPointer
    /// Where the gradients of the frequent features go; nil if each makes a step at once.
    var sums: GradientSums?

    /// Makes steps with the rows and the penalty of `plain`. `squares` has the state of each worker.
    static func maker(like plain: @escaping StepMaker, _ rule: Adagrad, squares: [SharedParameters]) -> StepMaker {
        { worker, model in
            guard case .linear(let linear) = plain(worker, model) else {
                preconditionFailure("the model is not linear")
            }
            let state = unsafe squares[worker.rank].pointer
            return unsafe .adagrad(AdagradStep(linear: linear, rule: rule, state: state))
        }
    }

    @inline(__always) var outputCount: Int { 1 }
    var l2: Float { unsafe linear.l2 }

    @inline(__always) func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>) {
        unsafe linear.predict(row, into: outputs)
    }

    @inline(__always) func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool {
        unsafe linear.differentiate(row, outputs)
    }

    // Not inlined, so that the many loops that use this step stay small. A call costs little next to the square roots.
    @inline(never) func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        let model = unsafe linear.model
        unsafe forEachDirection(row, derivatives[0]) { unsafe addProduct(-stepSize, $1, to: model + $0) }
    }

    @inline(never) func applyAtomically(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        let model = unsafe linear.model
        unsafe forEachDirection(row, derivatives[0]) { unsafe addProductAtomically(-stepSize, $1, to: model + $0) }
    }

    @inline(never) func addCountedWrites(_ row: Int, ones: UnsafePointer<Float>) -> Int {
        let model = unsafe linear.model
        // The product with 0 makes the write wait for its direction, as in training.
        forEachDirection(row, 1) { unsafe addProduct(1, countedWrite.addingProduct(0, $1), to: model + $0) }
        return unsafe linear.coordinateCount(row)
    }

    /// Takes one step along a gradient that already has its penalty.
    func descend(along gradient: SparseRow, stepSize: Float) {
        let model = unsafe linear.model
        unsafe forEachDirection(of: gradient, times: 1, penaltyWeights: nil, later: nil) {
            unsafe addProduct(-stepSize, $1, to: model + $0)
        }
    }

    /// Updates the state for a row, and calls `write` with each coordinate and its direction.
    @inline(__always) private func forEachDirection(_ row: Int, _ derivative: Float, write: (Int, Float) -> Void) {
        let start = unsafe linear.rows.rowOffsets[row]
        let end = unsafe linear.rows.rowOffsets[row &+ 1]
        var nonzeros = unsafe SparseRow(
            indices: linear.rows.indices + start, values: linear.rows.values + start, count: end &- start)
        // The features whose weights to prefetch; nil if prefetching is off, or would pass the end of the data.
        var later = unsafe end < linear.weightPrefetch.end ? nonzeros.indices + linear.weightPrefetch.distance : nil
        if let sums = unsafe sums {
            // The sums take the intercept and the frequent features. Only the other nonzeros are stepped below.
            if let features = unsafe later {
                for k in unsafe 0..<nonzeros.count {
                    unsafe prefetch(feature: features[k])
                    unsafe sums.prefetch(feature: features[k])
                }
                unsafe later = nil
            }
            unsafe nonzeros = sums.addFrequent(of: nonzeros, derivative: derivative, linear)
        } else if unsafe linear.interceptIndex >= 0 {
            // The rule works on vectors. A single coordinate uses lane 0 of a vector of two.
            let place = unsafe OneLane(index: linear.interceptIndex)
            unsafe write(place.index, rule.direction(of: SIMD2(repeating: derivative), at: place, state)[0])
        }
        unsafe forEachDirection(
            of: nonzeros, times: derivative, penaltyWeights: linear.penaltyWeights, later: later, write: write)
    }

    /// The same for the gradient `derivative` times `row`, four nonzeros at a time. With `penaltyWeights`, it adds the
    /// row's share of the penalty. `later` has as many features to prefetch as `row` has nonzeros.
    @inline(__always) private func forEachDirection(
        of row: SparseRow, times derivative: Float, penaltyWeights: UnsafePointer<Float>?,
        later: UnsafePointer<UInt32>?, write: (Int, Float) -> Void
    ) {
        // Local copies, which can stay in registers across the atomic stores.
        let rule = rule
        let state = unsafe state
        @inline(__always) func direction<Place: Lanes>(_ values: Place.Floats, at place: Place) -> Place.Floats {
            var g = derivative * values
            if let penaltyWeights = unsafe penaltyWeights {
                unsafe g.addProduct(l2 * place.load(parameterPointer(penaltyWeights)), place.load(linear.model))
            }
            return unsafe rule.direction(of: g, at: place, state)
        }
        var k = 0
        while unsafe k &+ 4 <= row.count {
            if let later = unsafe later { for i in 0..<4 { unsafe prefetch(feature: later[k &+ i]) } }
            let place = ScatteredLanes { unsafe Int(row.indices[k &+ $0]) }
            let values = unsafe UnsafeRawPointer(row.values + k).loadUnaligned(as: SIMD4<Float>.self)
            place.forEach(direction(values, at: place), write)
            k &+= 4
        }
        while unsafe k < row.count {
            if let later = unsafe later { unsafe prefetch(feature: later[k]) }
            let place = unsafe OneLane(index: Int(row.indices[k]))
            unsafe write(place.index, direction(SIMD2(repeating: row.values[k]), at: place)[0])
            k &+= 1
        }
    }

    @inline(__always) private func prefetch(feature: UInt32) {
        unsafe prefetchWeight(linear.model, feature)
        unsafe prefetchWeight(state, feature)
        if let weights = unsafe linear.penaltyWeights { unsafe prefetchWeight(weights, feature) }
    }

    func mark(_ row: Int, in marks: LineMarks) { preconditionFailure("Adagrad has no replicas") }
    func shrink(by share: Float) { preconditionFailure("the penalty is part of Adagrad's gradient") }

    @inline(__always) func prefetchHeader(of row: Int) { unsafe linear.prefetchHeader(of: row) }
    @inline(__always) func prefetch(_ rows: Range<Int>) { unsafe linear.prefetch(rows) }
    @inline(__always) var prefetchesByRow: Bool { unsafe linear.prefetchesByRow }

    @inline(never) func prefetchWeights(of row: Int) {
        let rows = unsafe linear.rows
        for k in unsafe rows.rowOffsets[row]..<rows.rowOffsets[row &+ 1] { unsafe prefetch(feature: rows.indices[k]) }
    }
}
