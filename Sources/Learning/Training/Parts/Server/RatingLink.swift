// Connects a worker to a server in shared memory, for steps along single ratings. The worker's thread uses this code.

internal import DataRows
internal import Kernels
internal import Losses
internal import Messaging

/// A fast path for matrix factorisation, which reads and changes only the parameters of one user and one item. Its
/// results are bit-identical to those of `SparseGradients`, whose general loops are too slow for so small an update.
@safe final class RatingLink: ServerLink {
    private let shape: MatrixFactorisation
    private let ratings: UnsafePointer<Rating>
    private let sampler: RowSampler
    /// The weight of this worker's rows, which multiplies each gradient.
    private let weight: Float
    private let penalty: Float
    /// The user's factors, the item's factors and both biases, as they were read from the server.
    private let copy: UnsafeMutablePointer<Float>
    /// The rating whose gradient is pushed next.
    private var current: Rating
    /// The rating whose parameters that push reads.
    private var next: Rating
    /// The prediction for `current` minus its rating.
    private var error: Float = 0

    /// `problem` and `copy` must outlive the link.
    init(
        _ algorithm: any GradientServerAlgorithm, _ worker: RankWorker, _ problem: RatingsProblem, copy: Vector,
        over communicator: Communicator
    ) {
        shape = problem.shape
        sampler = worker.sampler
        weight = Float(worker.sampler.weight)
        penalty = Float(problem.shape.l2)
        unsafe ratings = problem.train.rows
        unsafe self.copy = copy.floats.baseAddress!
        let first = problem.train[worker.sampler.nextRow()]
        current = first
        next = first
        super.init(algorithm, worker, OutgoingGradients(), over: communicator)
    }

    /// The number of parameters that a rating touches: the factors and the bias of its user and of its item.
    private var floatsPerRating: Int { 2 &* shape.factors &+ 2 }

    override func read(beforePorts: Bool) throws {
        readVersion = try server.pull(floats: floatsPerRating, when: readCondition) {
            unsafe readNext(from: $0.floats.baseAddress!)
        }
        finishPull()
    }

    override func computeGradient() throws {
        current = next
        next = unsafe ratings[sampler.nextRow()]
        let factorCount = shape.factors
        let product = unsafe factorProduct(atomics(copy), atomics(copy + factorCount), factorCount)
        let biases = unsafe copy[2 &* factorCount] + copy[2 &* factorCount &+ 1]
        error = product + (shape.biasUnit * biases + shape.mean) - current.value
        worker.note(finite: error.isFinite)
    }

    override func push(below bound: UInt64) throws {
        let readVersion = readVersion
        let hasCondition = readCondition != nil
        var readsNow = true
        let waitStamp = worker.beginWait(for: server)
        let (t, isUpdate) = try server.post(byteCount: 4 &* floatsPerRating) { vector, t in
            worker.endWait(waitStamp)
            let x = unsafe vector.floats.baseAddress!
            let isAccepted = t - readVersion < bound
            if isAccepted && error.isFinite {
                unsafe applyCurrent(x, delayed.size(worker.stepSize(ofUpdate: t), tau: t - readVersion))
            }
            if hasCondition { readsNow = pushMayRead }
            if readsNow { unsafe readNext(from: x) }
            return isAccepted
        }
        record(read: readVersion, t, isUpdate)
        self.readVersion = isUpdate ? t + 1 : t
        hasReadModel = readsNow
    }

    /// Copies the parameters of the rating `next` from the server's model.
    @inline(__always) private func readNext(from x: UnsafeMutablePointer<Float>) {
        let user = Int(next.user)
        let item = Int(next.item)
        let factorCount = shape.factors
        let userFactors = unsafe x + user &* factorCount
        let itemFactors = unsafe x + (shape.itemFactors &+ item &* factorCount)
        let copy = unsafe copy
        // Copy by hand, because two calls of memmove would take a tenth of an update's time.
        var k = 0
        while k &+ 8 <= factorCount {
            unsafe store(loadEightFloats(userFactors + k), at: copy + k)
            unsafe store(loadEightFloats(itemFactors + k), at: copy + factorCount + k)
            k &+= 8
        }
        for k in k..<factorCount {
            unsafe copy[k] = userFactors[k]
            unsafe copy[factorCount &+ k] = itemFactors[k]
        }
        unsafe copy[2 &* factorCount] = x[shape.userBiases &+ user]
        unsafe copy[2 &* factorCount &+ 1] = x[shape.itemBiases &+ item]
    }

    /// Makes the step along the rating `current` in the server's model.
    @inline(__always) private func applyCurrent(_ x: UnsafeMutablePointer<Float>, _ size: Float) {
        let user = Int(current.user)
        let item = Int(current.item)
        let factorCount = shape.factors
        unsafe move(x + user &* factorCount, from: copy, along: copy + factorCount, size)
        unsafe move(x + (shape.itemFactors &+ item &* factorCount), from: copy + factorCount, along: copy, size)
        let biasError = error * shape.biasUnit
        let biasStart = 2 &* factorCount
        unsafe x[shape.userBiases &+ user].addProduct(-size, weight * (biasError + penalty * copy[biasStart]))
        unsafe x[shape.itemBiases &+ item].addProduct(-size, weight * (biasError + penalty * copy[biasStart &+ 1]))
    }

    /// Updates the factors `x` of a user or an item. `own` is the copy of them that was read, and `other` is the copy
    /// of the partner's factors.
    @inline(__always) private func move(
        _ x: UnsafeMutablePointer<Float>, from own: UnsafePointer<Float>, along other: UnsafePointer<Float>,
        _ size: Float
    ) {
        let error = error
        let penalty = penalty
        let weight = weight
        let factorCount = shape.factors
        var k = 0
        while k &+ 8 <= factorCount {
            let ownFactors = unsafe loadEightFloats(own + k)
            let otherFactors = unsafe loadEightFloats(other + k)
            let old = unsafe loadEightFloats(x + k)
            let gradient: SIMD8<Float> = error * otherFactors + penalty * ownFactors
            unsafe store(old.addingProduct(-size, weight * gradient), at: x + k)
            k &+= 8
        }
        for k in k..<factorCount { unsafe x[k].addProduct(-size, weight * (error * other[k] + penalty * own[k])) }
    }
}

@inline(__always) private func loadEightFloats(_ floats: UnsafePointer<Float>) -> SIMD8<Float> {
    unsafe UnsafeRawPointer(floats).loadUnaligned(as: SIMD8<Float>.self)
}

@inline(__always) private func store(_ eight: SIMD8<Float>, at floats: UnsafeMutablePointer<Float>) {
    unsafe UnsafeMutableRawPointer(floats).storeBytes(of: eight, as: SIMD8<Float>.self)
}
