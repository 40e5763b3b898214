// Defines the problem of fitting a matrix factorisation to ratings, and its steps in shared memory. All workers share
// one instance of the problem. Each worker has its own step.

public import DataRows
internal import Kernels
public import Losses
internal import Measurement
public import Platform
internal import Synchronization

/// A matrix factorisation on ratings. Its gradients contain all coordinates, most of them zero.
public final class RatingsProblem: MinibatchProblem {
    public let shape: MatrixFactorisation
    let train: RatingsDataset
    let test: RatingsDataset?
    /// The number of training ratings of each user and each item.
    let counts: (users: [Int], items: [Int])

    /// `factors` is K, the number of factors per user and item. `test` must have the same users and items as `train`.
    public init(
        factors: Int, l2: Double = 0, train: RatingsDataset, test: RatingsDataset? = nil
    ) throws(InputError) {
        shape = try MatrixFactorisation(factors: factors, l2: l2, fitting: train)
        self.train = train
        self.test = test
        counts = train.counts
    }

    init(
        _ shape: MatrixFactorisation, train: RatingsDataset, test: RatingsDataset?, counts: (users: [Int], items: [Int])
    ) {
        self.shape = shape
        self.train = train
        self.test = test
        self.counts = counts
    }

    /// The same problem, with the mean and the standard deviation of the ratings that a model of the shape `earlier`
    /// was first trained on. A later file may be small, so its own statistics can be far off.
    package func keepingScale(
        of earlier: MatrixFactorisation, range: ClosedRange<Float>?, knowsDeviation: Bool
    ) throws(InputError) -> RatingsProblem {
        // Earlier versions did not save the deviation. On the usual scales, it is about a quarter of the range.
        let guess = range.map { $0.upperBound / 4 - $0.lowerBound / 4 } ?? 0
        let kept = try MatrixFactorisation(
            users: shape.users, items: shape.items, factors: shape.factors, mean: earlier.mean,
            deviation: knowsDeviation ? earlier.deviation : max(shape.deviation, guess), l2: shape.l2)
        return RatingsProblem(kept, train: train, test: test, counts: counts)
    }

    /// The same problem, with its penalty, step size and biases scaled to suit ratings within `range`.
    package func followingScale(within range: ClosedRange<Float>?) -> RatingsProblem {
        RatingsProblem(shape.scaled(to: scaleOfRatings(within: range)), train: train, test: test, counts: counts)
    }

    /// The scale of the ratings: 1 for star ratings and others with a similar spread, otherwise the power of two
    /// nearest to the standard deviation.
    private func scaleOfRatings(within range: ClosedRange<Float>?) -> Float {
        let areStars = range.map { $0.lowerBound >= 0 && (4...5).contains($0.upperBound) } ?? false
        let deviation = shape.deviation
        let isNearOne = deviation > 0.5 && deviation < 2
        if areStars || isNearOne || !deviation.isFinite { return 1 }
        return (deviation * Float(2).squareRoot()).binade
    }

    public var parameterCount: Int { shape.parameterCount }
    public var parameterShapes: [[Int]] {
        [[shape.users, shape.factors], [shape.items, shape.factors], [shape.users], [shape.items]]
    }
    public var rowCount: Int { train.rowCount }
    public var dataChecksum: UInt64 { train.checksum }
    public var hasSparseGradients: Bool { true }

    /// 1 / (5 (s + sigma + l2)), where s is the scale and sigma the standard deviation of the ratings. The curvature of
    /// one rating's loss is 2 s along the biases, and about 2 sigma along the factors.
    public var automaticRowStepSize: Double { 1 / (5 * (Double(shape.scale) + Double(shape.deviation) + shape.l2)) }

    /// 32 times the step size for a row. In a minibatch few ratings share a user or an item, so a coordinate's gradient
    /// is one rating's gradient divided by B.
    public var automaticStepSize: Double { 32 * automaticRowStepSize }

    public func initialParameters(seed: UInt64) -> [Float] { shape.initialParameters(seed: seed) }

    public func makeGradients(batchSize: Int) -> any MinibatchGradients { RatingGradients(problem: self) }

    public func makeEvaluator(team: WorkerTeam) throws(InputError) -> any ProblemEvaluator {
        let onTrain = try RatingsEvaluator(data: train, shape: shape)
        let onTest = if let test { try RatingsEvaluator(data: test, shape: shape) } else { nil as RatingsEvaluator? }
        return DatasetEvaluator(
            train: { onTrain.evaluate($0, team: team, onSample: $1.contains(.sample)) },
            test: onTest.map { test in { test.evaluate($0, team: team, onSample: $1.contains(.sample)) } },
            gradient: { onTrain.gradient(of: $0, into: &$1) }, penalty: onTrain.penalty)
    }

    public func place(_ ranges: NodeRanges) { train.place(ranges) }

    public var shuffledBytes: Int? { train.byteCount }

    public func shuffled(seed: UInt64, team: WorkerTeam) throws(InputError) -> any MinibatchProblem {
        RatingsProblem(shape, train: try train.shuffled(seed: seed, team: team), test: test, counts: counts)
    }

    public var summary: ProblemSummary {
        func size(_ data: RatingsDataset) -> ProblemSummary.Rows {
            ProblemSummary.Rows(
                name: data.name, rows: data.rowCount, features: shape.users + shape.items, nonzeros: 2 * data.rowCount)
        }
        return ProblemSummary(
            objective: "ratings, \(shape.factors) factors", l2: shape.l2, intercept: false, train: size(train),
            test: test.map(size))
    }
}

extension RatingsProblem: InPlaceProblem {
    var outputCount: Int { RatingRowStep.outputCount(factors: shape.factors) }
    var parametersPerRow: Double { Double(2 + 2 * ((shape.factors + 7) / 8)) }

    var sparseFeatures: (any SparseFeatures)? { RatingFeatures(shape: shape, data: train) }

    /// The curvature of a rating's loss along its own step.
    private var rowCurvature: Double { Double(2 * shape.scale + 2 * shape.deviation + Float(shape.l2)) }

    /// The largest curvature of a single rating's loss. It is reached at the rating farthest from the mean. When the
    /// model fits a rating, the squared norms of the user's factors and of the item's factors each grow to that
    /// distance.
    var steepestRating: Double {
        let farthest = train.range.map { max(abs($0.lowerBound - shape.mean), abs($0.upperBound - shape.mean)) } ?? 0
        return 2 * Double(shape.scale) + 2 * Double(farthest)
    }

    /// The curvature is largest along the parameters of the user or the item with the most ratings.
    func largestCurvature() -> Double? {
        rowCurvature * Double(max(counts.users.max() ?? 0, counts.items.max() ?? 0)) / Double(rowCount)
    }

    /// Computes how often replicas merge, from the curvature of each parameter: see `RatingFeatures.curvatures`.
    func mergePeriod(replicas: Int, rows: Int) throws(InputError) -> MergePeriod {
        let curvatures = try PageBuffer<Float>(count: parameterCount)
        let sigma = shape.deviation
        let l2 = Float(shape.l2)
        let target = unsafe curvatures.pointer
        func add(_ counts: [Int], factors: Int, biases: Int) {
            Blocks.forEach(of: counts.count, length: 1 << 12) { rows in
                for row in rows {
                    let share = Float(counts[row]) / Float(rowCount)
                    let own = unsafe target + factors + row * shape.factors
                    unsafe own.update(repeating: share * (sigma + l2), count: shape.factors)
                    unsafe target[biases + row] = share * (shape.scale + l2)
                }
            }
        }
        add(counts.users, factors: 0, biases: shape.userBiases)
        add(counts.items, factors: shape.itemFactors, biases: shape.itemBiases)
        return try MergePeriod(
            curvatures: curvatures, common: [],
            mostSteps: MergePeriod.mostSteps(replicas: replicas, rowCurvature: rowCurvature), rows: rows)
    }

    /// `spreadsPenalty` is ignored: the step on a rating always includes the penalty on the parameters that it changes.
    func makeSteps(spreadsPenalty: Bool) -> StepMaker {
        { worker, parameters in
            unsafe .rating(
                RatingRowStep(self.shape, self.train.rows, count: self.rowCount, on: parameters.pointer, for: worker))
        }
    }
}

/// The step along one rating.
///
/// The gradient depends on the factors themselves. In a minibatch, steps along other ratings may change them first, so
/// the step uses a copy of the factors as they were read.
@safe struct RatingRowStep: SharedRowStep {
    private let step: RatingStep
    private let shape: MatrixFactorisation
    private let model: ParameterPointer
    private let penalty: Float
    private let keepsRows: Bool
    /// How many ratings ahead to prefetch an item.
    private let ahead: Int
    /// The index of the last rating.
    private let last: Int
    /// Whether the model exceeds the cache, so that all parameters of a later rating are prefetched.
    private let isLarge: Bool

    /// A step along `count` ratings, which must stay alive, as must the model. `keepsRows` makes the step copy the
    /// factors when it reads them, which minibatches need. `inBlocks` says that consecutive ratings are visited
    /// together.
    init(
        _ shape: MatrixFactorisation, _ ratings: UnsafePointer<Rating>, count: Int, on model: ParameterPointer,
        keepsRows: Bool, inBlocks: Bool = false
    ) {
        ahead = inBlocks ? 8 : 0
        last = count - 1
        isLarge = CoreCache.isExceeded(byParameters: shape.parameterCount)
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

    /// The floats of scratch space per rating: the error, and copies of both biases and both factor vectors as they
    /// were read.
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
        if ahead > 0 {
            let later = min(row &+ ahead, last)
            prefetchItem(later)
            if isLarge { prefetchRest(later) }
        }
        unsafe outputs[0] = step.prediction(row)
        if keepsRows { unsafe keep(row, outputs) }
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
        var user = UInt32(rating.user)
        var item = UInt32(rating.item)
        unsafe Kernels.prefetchWeights(model, &user, 1, classes: shape.factors)
        unsafe Kernels.prefetchWeights(model + shape.itemFactors, &item, 1, classes: shape.factors)
        unsafe prefetchForReading(model + biases(row).user)
    }

    private func keep(_ row: Int, _ outputs: UnsafeMutablePointer<Float>) {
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
        let a = unsafe derivatives + 3
        let b = unsafe derivatives + 3 + shape.factors
        unsafe factorStep(p, along: b, from: a, shape.factors, scale: scale, decay: decay)
        unsafe factorStep(q, along: a, from: b, shape.factors, scale: scale, decay: decay)
    }

    @inline(__always) private func moveBiases(_ row: Int, _ derivatives: UnsafePointer<Float>, _ stepSize: Float) {
        let scale = unsafe -stepSize * shape.biasUnit * derivatives[0]
        let decay = -stepSize * penalty
        func move(_ bias: ParameterPointer, _ read: Float?) {
            let b = unsafe bias.pointee.load(ordering: .relaxed)
            unsafe bias.pointee.store(b + scale.addingProduct(decay, read ?? b), ordering: .relaxed)
        }
        let biases = biases(row)
        unsafe move(model + biases.user, keepsRows ? derivatives[1] : nil)
        unsafe move(model + biases.item, keepsRows ? derivatives[2] : nil)
    }

    /// Writes the gradient of a rating: that of the user's factors, of the item's, and of their biases.
    @inline(__always) func gradient(
        of row: Int, error: Float, runs: UnsafeMutablePointer<ParameterRun>, values: UnsafeMutablePointer<Float>
    ) {
        let factors = factors(row)
        let biases = biases(row)
        let count = shape.factors
        unsafe runs[0] = ParameterRun(first: factors.user, count: count)
        unsafe runs[1] = ParameterRun(first: factors.item, count: count)
        unsafe runs[2] = ParameterRun(first: biases.user, count: 1)
        unsafe runs[3] = ParameterRun(first: biases.item, count: 1)
        unsafe factorGradient(
            model + factors.user, model + factors.item, count, error: error, penalty: penalty, into: values)
        let ofBias = error * shape.biasUnit
        unsafe values[2 &* count] = ofBias.addingProduct(penalty, model[biases.user].load(ordering: .relaxed))
        unsafe values[2 &* count &+ 1] = ofBias.addingProduct(penalty, model[biases.item].load(ordering: .relaxed))
    }

    /// Adds a multiple of `values`, which are in the order of `gradient`.
    @inline(__always) func add(_ values: UnsafePointer<Float>, times scale: Float, toParametersOf row: Int) {
        let factors = factors(row)
        let biases = biases(row)
        let count = shape.factors
        unsafe addNonzeroSteps(values, scale: scale, to: model + factors.user, isShared: true, count: count)
        unsafe addNonzeroSteps(values + count, scale: scale, to: model + factors.item, isShared: true, count: count)
        unsafe addProduct(scale, values[2 &* count], to: model + biases.user)
        unsafe addProduct(scale, values[2 &* count &+ 1], to: model + biases.item)
    }

    func applyAtomically(_ row: Int, _ derivatives: UnsafePointer<Float>, stepSize: Float) {
        let factors = factors(row)
        let biases = biases(row)
        let scale = unsafe -stepSize * derivatives[0]
        let decay = -stepSize * penalty
        /// The parameter `j` as the gradient uses it. `kept` is its place among the copies that `keep` made.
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

    @inline(__always) func prefetchRowOffset(of row: Int) { unsafe prefetchForReading(step.ratings + row) }

    @inline(__always) func prefetch(_ rows: Range<Int>) {
        for row in rows {
            unsafe prefetchForWriting(model + factors(row).user)
            prefetchItem(row)
        }
    }
}

private final class RatingGradients: MinibatchGradients {
    private let problem: RatingsProblem

    init(problem: RatingsProblem) { self.problem = problem }

    func gradient(at parameters: Span<Float>, chosen: Span<Int>, into gradient: inout MutableSpan<Float>) -> Bool {
        unsafe parameters.withUnsafeBufferPointer { parameters in
            unsafe gradient.withUnsafeMutableBufferPointer { gradient in
                unsafe gradient.update(repeating: 0)
                return unsafe chosen.withUnsafeBufferPointer {
                    unsafe problem.addGradient(of: $0, at: parameters.baseAddress!, to: gradient.baseAddress!, nil)
                }
            }
        }
    }
}
