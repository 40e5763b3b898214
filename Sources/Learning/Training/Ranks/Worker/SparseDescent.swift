// Takes a rank's steps at the cost of their nonzeros. The rank's thread uses this code.

internal import Kernels
internal import Messaging
internal import Platform

/// An algorithm that can work without a dense gradient. `RankWorker.computeGradient` and `descend` then use a
/// `SparseDescent`, and leave `RankWorker.gradient` alone.
///
/// With a penalty, the model is x times a factor that is the same on all ranks. So the algorithm may sum and mix the
/// ranks' x, but must not use them otherwise.
protocol StepsSparsely {
    /// The problem, if this run takes sparse steps: see `RunPlan.listedRows(listing:)`.
    var listedRows: (any ListsGradients)? { get }
}

/// One rank's gradient as a list of nonzeros, and the steps along it.
///
/// An L2 penalty and weight decay shrink all parameters in every step. To avoid that pass, the model is kept as `scale`
/// times x, and only `scale` shrinks (Bottou 2012, "Stochastic Gradient Descent Tricks", section 5.1).
final class SparseDescent {
    /// `scale` is multiplied into x before it falls below this, so that x stays far from overflowing.
    private static let leastScale = 0x1p-20

    /// The list that `computeGradient` writes.
    let own: SparseVector
    /// The gradient of the next step. A reducer replaces it by the sum over the workers.
    var gradient: SparseVector
    /// The journal of the changes to x since they were last undone; nil unless an algorithm asks for it.
    var changes: SparseVector?
    /// Receives all entries that are added to x; nil unless `CompletedSteps` keeps a copy of x.
    var touched: SparseVector?
    /// The part of x that this rank changes, if all ranks share x.
    var share: (owners: LineOwners, rank: Int)?
    /// Allocates the lists of a reducer, given `usualEntries`.
    var allocateSum: (_ entries: Int) -> Void = { _ in }
    /// The mean length of a minibatch's list.
    let usualEntries: Int
    /// The model is `scale` times x.
    private(set) var scale = 1.0
    /// How often `scale` was multiplied into x.
    private(set) var rescalings = 0
    /// The product of those factors since `begin`.
    private(set) var foldedScale = 1.0

    private let problem: any ListsGradients
    private let parameterCount: Int
    /// The penalty plus the weight decay.
    private let shrinkage: Double
    let stepper: SparseStepper
    private let computed: SparseGradient
    /// Whether the model exceeds the cache, so that the rows after a minibatch are prefetched, too.
    private let looksAhead: Bool
    /// Nil for plain SGD. With an optimizer, `shrinkage` is 0.
    private let optimizer: ListOptimizer?
    /// Adds up entries of equal index. If nil, an index may occur several times in a list.
    private var merger: (sorter: SparseSorter, unmerged: SparseVector)?

    init(_ problem: any ListsGradients, for run: RunPlan) throws(InputError) {
        let shape = problem.listShape
        let batchSize = run.options.batchSize
        self.problem = problem
        parameterCount = run.problem.parameterCount
        shrinkage = shape.penalty + run.options.stepRule.weightDecay
        stepper = try SparseStepper(listing: problem, for: run)
        computed = problem.makeGradient()
        looksAhead = CoreCache.isExceeded(byParameters: parameterCount)
        optimizer = try run.options.stepRule.makeSparseOptimizer(parameters: parameterCount).map {
            ListOptimizer(run.keepingState(of: $0), parameters: run.problem.parameterCount)
        }
        usualEntries = Int(Double(batchSize) * shape.entriesPerRow) + 1
        own = SparseVector(width: shape.width)
        gradient = own
    }

    /// Continues with a model that is `scale` times x.
    func begin(atScale scale: Double) {
        self.scale = scale
        foldedScale = 1
    }

    /// From now on, each index occurs only once in a list.
    func mergeEntries() { merger = (SparseSorter(elements: parameterCount), SparseVector(width: own.width)) }

    /// Call this on the rank's thread before the run. Otherwise the lists would grow during the first steps.
    func allocateLists() {
        own.allocate(entries: usualEntries)
        merger?.unmerged.allocate(entries: usualEntries)
        allocateSum(usualEntries)
    }

    /// Computes the gradient of the next rows of `sampler`. If it is not finite, empties it and returns false.
    func computeGradient(of sampler: RowSampler, at x: Vector) -> Bool {
        computed.begin(withNextRowsOf: sampler)
        return finishGradient(of: sampler, at: x)
    }

    /// The same for the rows that `sampler` has chosen already.
    func computeGradient(ofChosenRows sampler: RowSampler, weight: Double, at x: Vector) -> Bool {
        unsafe sampler.chosen.withUnsafeBufferPointer { unsafe computed.begin($0, weight: weight) }
        return finishGradient(of: sampler, at: x)
    }

    private func finishGradient(of sampler: RowSampler, at x: Vector) -> Bool {
        if looksAhead { unsafe computed.expect(sampler.peek) }
        unsafe stepper.read(computed, at: atomics(x.floats.baseAddress!), times: Float(scale))
        let isFinite = stepper.finish(computed)
        list(computed)
        return isFinite
    }

    /// Makes a finished gradient of `stepper` the one of the next step.
    func list(_ finished: SparseGradient) {
        gradient = own
        let terms = merger?.unmerged ?? own
        terms.removeAll()
        finished.applyDivisor()
        problem.append(finished, to: terms)
        unsafe merger?.sorter.sort(terms.entries, into: own)
    }

    /// Shrinks the model, and moves it by one step along `multiplier` times `gradient`.
    func descend(_ x: Vector, _ stepSize: Float, share multiplier: Float) {
        guard let optimizer else { return descend(x, along: gradient, stepSize, share: multiplier) }
        descend(x, along: optimizer.direction(of: gradient, share: multiplier), stepSize, share: 1)
    }

    private func descend(_ x: Vector, along gradient: SparseVector, _ stepSize: Float, share multiplier: Float) {
        unsafe add(gradient.entries, to: x, scaledBy: shrink(x, stepSize, share: multiplier))
    }

    /// The first half of a plain step: shrinks the model. Returns the factor with which to `add` the gradient.
    func shrink(_ x: Vector, _ stepSize: Float, share multiplier: Float) -> Float {
        scale *= 1 - Double(stepSize) * shrinkage
        if abs(scale) < Self.leastScale { rescale(x) }
        return Float(-Double(stepSize) * Double(multiplier) / scale)
    }

    /// The second half of a plain step. The gradient may come in several lists.
    func add(_ list: SparseEntries, to x: Vector, scaledBy factor: Float) {
        unsafe touched?.append(splitting: list)
        let isOwn = unsafe list.bytes.baseAddress == own.entries.bytes.baseAddress
        unsafe problem.add(list, isCached: isOwn, to: x.floats.baseAddress!, scaledBy: factor, journal: changes)
    }

    /// Multiplies `scale` into x, and resets it to 1.
    private func rescale(_ x: Vector) {
        if let share {
            unsafe share.owners.decay(x.floats, by: Float(scale), width: own.width, of: share.rank)
        } else {
            x.decay(by: Float(scale))
        }
        changes?.scale(by: Float(scale))
        foldedScale *= scale
        scale = 1
        rescalings += 1
    }
}
