// Takes the step along one rating of a model with the default number of factors. Each worker's thread has its own step.

internal import DataRows
internal import Kernels
internal import Losses
internal import Synchronization

/// A faster `RatingRowStep` with bit-identical results, for single ratings that are visited in blocks. It requires 16
/// factors, which fill one cache line. With that constant, a step has a third of the instructions, so the processor
/// overlaps several steps.
@safe struct UsualRatingStep: RowStep {
    private static var factors: Int { @inline(__always) get { 16 } }
    /// How many ratings ahead it prefetches.
    private static var lookahead: Int { @inline(__always) get { 8 } }

    private let general: RatingRowStep
    private let ratings: UnsafePointer<Rating>
    private let users, items, userBiases, itemBiases: ParameterPointer
    private let mean, biasUnit, penalty: Float
    private let lastRow: Int

    /// Nil if this step cannot stand for `general`.
    init?(_ general: RatingRowStep) {
        let shape = general.shape
        guard shape.factors == Self.factors, general.prefetchDistance > 0, !general.keepsRows else { return nil }
        self.general = general
        unsafe ratings = general.step.ratings
        unsafe users = general.model
        unsafe items = general.model + shape.itemFactors
        unsafe userBiases = general.model + shape.userBiases
        unsafe itemBiases = general.model + shape.itemBiases
        mean = shape.mean
        biasUnit = shape.biasUnit
        penalty = Float(shape.l2)
        lastRow = general.lastRow
    }

    @inline(__always) var outputCount: Int { general.outputCount }
    var l2: Float { general.l2 }

    /// The factors p and the bias b of a rating's user, and the factors q and the bias c of its item.
    @inline(__always) private func parameters(_ row: Int) -> (
        p: ParameterPointer, q: ParameterPointer, b: ParameterPointer, c: ParameterPointer
    ) {
        let (user, item) = unsafe (Int(ratings[row].user), Int(ratings[row].item))
        return unsafe (users + user &* Self.factors, items + item &* Self.factors, userBiases + user, itemBiases + item)
    }

    @inline(__always) func predict(_ row: Int, into outputs: UnsafeMutablePointer<Float>) {
        prefetchParameters(of: min(row &+ Self.lookahead, lastRow))
        let (p, q, b, c) = unsafe parameters(row)
        // Relaxed, like every access to the model.
        let biases = unsafe b.pointee.load(ordering: .relaxed) + c.pointee.load(ordering: .relaxed)
        unsafe outputs[0] = factorProduct(p, q, Self.factors) + (biasUnit * biases + mean)
    }

    @inline(__always) func differentiate(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) -> Bool {
        unsafe outputs[0] -= ratings[row].value
        return unsafe outputs[0].isFinite
    }

    @inline(__always) func apply(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        let (p, q, b, c) = unsafe parameters(row)
        let error = unsafe derivatives[0]
        let decay = -stepSize * penalty
        unsafe factorStep(p, q, Self.factors, scale: -stepSize * error, decay: decay)
        @inline(__always) func move(_ bias: ParameterPointer) {
            let old = unsafe bias.pointee.load(ordering: .relaxed)
            let change = (-stepSize * biasUnit * error).addingProduct(decay, old)
            unsafe bias.pointee.store(old + change, ordering: .relaxed)
        }
        unsafe move(b)
        unsafe move(c)
    }

    func mark(_ row: Int, in marks: LineMarks) { unsafe general.mark(row, in: marks) }
    func shrink(by share: Float) { general.shrink(by: share) }
    @inline(__always) func prefetchHeader(of row: Int) { general.prefetchHeader(of: row) }

    /// Prefetches for the first ratings of a block, which the steps of the previous block have not covered.
    @inline(__always) func prefetch(_ rows: Range<Int>) {
        for row in rows.lowerBound..<min(rows.lowerBound &+ Self.lookahead, lastRow) { prefetchParameters(of: row) }
    }

    /// The item is prefetched for writing, because another worker may have changed it last.
    @inline(__always) private func prefetchParameters(of row: Int) {
        let (p, q, _, c) = unsafe parameters(row)
        unsafe prefetchForReading(p)
        unsafe prefetchForWriting(q)
        unsafe prefetchForWriting(c)
    }
}
