// Takes the step along one rating in shared memory. Each worker's thread has its own step.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform
internal import Synchronization

/// The step along one rating.
///
/// The gradient depends on the factors themselves. In a minibatch, steps along other ratings may change them first, so
/// the step uses a copy of the factors as they were read.
///
/// With K factors, the floats in `outputs` and `derivatives` are:
/// - 0: the prediction, which `differentiate` turns into the error;
/// - 1 and 2: copies of the user's bias and of the item's, if `keepsRows` is set;
/// - from 3 on: likewise, copies of the user's K factors p, and then of the item's K factors q.
@safe struct RatingRowStep: SharedRowStep {
    let step: RatingStep
    let shape: MatrixFactorisation
    let model: ParameterPointer
    /// The weight of the L2 penalty.
    private let penalty: Float
    /// Whether `predict` copies the factors and biases that it reads, so that `apply` can use these copies.
    let keepsRows: Bool
    /// How many ratings ahead to prefetch an item; 0 for no prefetching.
    let prefetchDistance: Int
    /// The index of the last rating.
    let lastRow: Int
    /// Whether the model exceeds the cache, so that all parameters of a later rating are prefetched.
    private let exceedsCache: Bool

    /// A step along `count` ratings, which must stay alive, as must the model. `keepsRows` makes the step copy the
    /// factors when it reads them, which minibatches need. `inBlocks` says that consecutive ratings are visited
    /// together.
    init(
        _ shape: MatrixFactorisation, _ ratings: UnsafePointer<Rating>, count: Int, on model: ParameterPointer,
        keepsRows: Bool, inBlocks: Bool = false
    ) {
        prefetchDistance = inBlocks ? 8 : 0
        lastRow = count - 1
        exceedsCache = CoreCache.isExceeded(byParameters: shape.parameterCount)
        unsafe step = RatingStep(shape, ratings: ratings, model: model)
        self.shape = shape
        unsafe self.model = unsafe model
        penalty = Float(shape.l2)
        self.keepsRows = keepsRows
    }

    /// The step that suits the minibatches and the row order of `worker`.
    init(
        _ shape: MatrixFactorisation, _ ratings: UnsafePointer<Rating>, count: Int, on model: ParameterPointer,
        for worker: SharedWorker
    ) {
        unsafe self.init(
            shape, ratings, count: count, on: model, keepsRows: worker.defersSteps,
            inBlocks: worker.schedule.blockLength > 1)
    }

    /// The floats of scratch space per rating.
    static func outputCount(factors: Int) -> Int { 3 + 2 * factors }
    @inline(__always) var outputCount: Int { Self.outputCount(factors: shape.factors) }
    /// 0, since each rating's step applies its own penalty.
    var l2: Float { 0 }

    /// Where the factors of a rating's user and item begin in the model.
    @inline(__always) private func factors(_ row: Int) -> (user: Int, item: Int) {
        let rating = unsafe step.ratings[row]
        return (Int(rating.user) &* shape.factors, shape.itemFactors &+ Int(rating.item) &* shape.factors)
    }

    /// Where the biases of a rating's user and item are in the model.
    @inline(__always) private func biases(_ row: Int) -> (user: Int, item: Int) {
        let rating = unsafe step.ratings[row]
        return (shape.userBiases &+ Int(rating.user), shape.itemBiases &+ Int(rating.item))
    }

    @inline(__always) func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>) {
        if prefetchDistance > 0 {
            let later = min(row &+ prefetchDistance, lastRow)
            prefetchItem(later)
            if exceedsCache { prefetchRest(later) }
        }
        unsafe outputs[0] = step.prediction(row)
        if keepsRows { unsafe keepParameters(row, outputs) }
    }

    /// Prefetches an item's parameters for writing: another worker may have changed them last, and items are visited in
    /// no particular order.
    @inline(__always) private func prefetchItem(_ row: Int) {
        unsafe prefetchForWriting(model + factors(row).item)
        unsafe prefetchForWriting(model + biases(row).item)
    }

    /// Prefetches the user's parameters and the item's remaining cache lines, which `prefetchItem` leaves out.
    @inline(__always) private func prefetchRest(_ row: Int) {
        let rating = unsafe step.ratings[row]
        unsafe Kernels.prefetchWeights(model, of: rating.user, classes: shape.factors)
        unsafe Kernels.prefetchWeights(model + shape.itemFactors, of: rating.item, classes: shape.factors)
        unsafe prefetchForReading(model + biases(row).user)
    }

    /// Copies a rating's biases and factors to `outputs`.
    private func keepParameters(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) {
        let biases = biases(row)
        let factors = factors(row)
        unsafe outputs[1] = model[biases.user].load(ordering: .relaxed)
        unsafe outputs[2] = model[biases.item].load(ordering: .relaxed)
        unsafe copyFactors(factors, to: outputs + 3)
    }

    /// Copies the user's factors, then the item's.
    private func copyFactors(_ factors: (user: Int, item: Int), to copy: UnsafeMutablePointer<Float>) {
        for k in 0..<shape.factors {
            unsafe copy[k] = model[factors.user &+ k].load(ordering: .relaxed)
            unsafe copy[shape.factors &+ k] = model[factors.item &+ k].load(ordering: .relaxed)
        }
    }

    @inline(__always) func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool {
        unsafe outputs[0] -= step.target(row)
        return unsafe outputs[0].isFinite
    }

    @inline(__always) func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        let factors = factors(row)
        unsafe moveFactors(model + factors.user, model + factors.item, derivatives, stepSize)
        unsafe moveBiases(row, derivatives, stepSize)
    }

    @inline(__always) private func moveFactors(
        _ p: ParameterPointer, _ q: ParameterPointer, _ derivatives: UnsafePointer<Float>, _ stepSize: Float
    ) {
        let scale = unsafe -stepSize * derivatives[0]
        let decay = -stepSize * penalty
        guard keepsRows else { return unsafe factorStep(p, q, shape.factors, scale: scale, decay: decay) }
        let oldP = unsafe derivatives + 3
        let oldQ = unsafe derivatives + 3 + shape.factors
        unsafe factorStep(p, along: oldQ, from: oldP, shape.factors, scale: scale, decay: decay)
        unsafe factorStep(q, along: oldP, from: oldQ, shape.factors, scale: scale, decay: decay)
    }

    @inline(__always) private func moveBiases(_ row: Int, _ derivatives: UnsafePointer<Float>, _ stepSize: Float) {
        let scale = unsafe -stepSize * shape.biasUnit * derivatives[0]
        let decay = -stepSize * penalty
        func move(_ bias: ParameterPointer, _ atRead: Float?) {
            let b = unsafe bias.pointee.load(ordering: .relaxed)
            unsafe bias.pointee.store(b + scale.addingProduct(decay, atRead ?? b), ordering: .relaxed)
        }
        let biases = biases(row)
        unsafe move(model + biases.user, keepsRows ? derivatives[1] : nil)
        unsafe move(model + biases.item, keepsRows ? derivatives[2] : nil)
    }

    func applyAtomically(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        let factors = factors(row)
        let biases = biases(row)
        let scale = unsafe -stepSize * derivatives[0]
        let decay = -stepSize * penalty
        /// The parameter `j` as the gradient uses it. `kept` is its place among the copies that `predict` made.
        func read(_ j: Int, kept: Int) -> Float {
            unsafe keepsRows ? derivatives[kept] : model[j].load(ordering: .relaxed)
        }
        func add(_ change: Float, to j: Int) { unsafe changeAtomically(model + j) { $0 + change } }
        for k in 0..<shape.factors {
            let p = read(factors.user &+ k, kept: 3 &+ k)
            let q = read(factors.item &+ k, kept: 3 &+ shape.factors &+ k)
            add((decay * p).addingProduct(scale, q), to: factors.user &+ k)
            add((decay * q).addingProduct(scale, p), to: factors.item &+ k)
        }
        add((scale * shape.biasUnit).addingProduct(decay, read(biases.user, kept: 1)), to: biases.user)
        add((scale * shape.biasUnit).addingProduct(decay, read(biases.item, kept: 2)), to: biases.item)
    }

    @inline(__always) func addCountedWrites(_ row: Int, ones: UnsafePointer<Float>) -> Int {
        let factors = factors(row)
        let biases = biases(row)
        unsafe addNonzeroSteps(
            ones, scale: countedWrite, to: model + factors.user, isShared: true, count: shape.factors)
        unsafe addNonzeroSteps(
            ones, scale: countedWrite, to: model + factors.item, isShared: true, count: shape.factors)
        unsafe addProduct(countedWrite, 1, to: model + biases.user)
        unsafe addProduct(countedWrite, 1, to: model + biases.item)
        return 2 &* shape.factors &+ 2
    }

    func mark(_ row: Int, in marks: LineMarks) {
        let biases = biases(row)
        let factors = factors(row)
        unsafe mark(factors.user, shape.factors, marks)
        unsafe mark(factors.item, shape.factors, marks)
        unsafe mark(biases.user, 1, marks)
        unsafe mark(biases.item, 1, marks)
    }

    /// The stores have release ordering, as in `markLines`: a thread that sees a mark also sees the values written
    /// before it.
    @inline(__always) private func mark(_ first: Int, _ count: Int, _ marks: LineMarks) {
        for line in first / lineFloats...(first &+ count &- 1) / lineFloats {
            unsafe marks[line].store(1, ordering: .releasing)
        }
    }

    func shrink(by share: Float) { preconditionFailure("each rating's step applies its share of the penalty") }

    @inline(__always) func prefetchHeader(of row: Int) { unsafe prefetchForReading(step.ratings + row) }

    @inline(__always) func prefetch(_ rows: Range<Int>) {
        for row in rows {
            unsafe prefetchForWriting(model + factors(row).user)
            prefetchItem(row)
        }
    }
}
