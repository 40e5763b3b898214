// Keeps the state of a `CoordinateRule`. One thread at a time uses an instance, but instances may share their state.

internal import DataRows
internal import Kernels
internal import Losses
internal import Messaging
internal import Platform

/// An optimizer that can also step a list of coordinates.
///
/// For a list, it only replaces the gradient by a direction. The caller then takes a plain step along that, in its own
/// way: under a lock, atomically, or with a journal. A run is a range of adjacent parameters.
@safe final class CoordinateOptimizer: SavableOptimizer {
    /// A dense step works on this many floats at a time, which stay in the first-level cache.
    private static let blockLength = 256

    private(set) var rule: any CoordinateRule
    /// With n floats per parameter, those of parameter j are in the cache line of `state[n * j]`.
    let state: SharedParameters
    /// The address of `state`. Passing the object would change a reference count that workers share.
    private let stateAddress: ParameterPointer
    /// The weight decay that is a term of the gradient, and the one that is a term of the direction.
    private let decay: (coupled: Float, decoupled: Float)
    /// The number of workers that share the state.
    private let workers: Int
    /// The steps of all these workers. To avoid a shared counter, each own step counts once for every worker.
    private var steps = 0
    /// The number of dense steps on each range of parameters. The key is the range's first index.
    private var denseSteps: [Int: Int] = [:]
    /// The steps before this run.
    private var earlierSteps = 0
    /// The number of parameters whose state this instance saves and restores. Of those that share a state, only the
    /// first does.
    private let savedCount: Int

    init(_ rule: any CoordinateRule, _ setup: OptimizerSetup, decouplesWeightDecay: Bool = false) throws(InputError) {
        self.rule = rule
        // With two floats per parameter, the state has groups of eight first floats and eight second ones.
        let groups = setup.count / PairedState.group + 1
        state = try SharedParameters(count: groups.multiplied(by: PairedState.group * rule.stateCount))
        unsafe stateAddress = state.pointer
        decay = decouplesWeightDecay ? (0, setup.weightDecay) : (setup.weightDecay, 0)
        workers = 1
        savedCount = setup.count
    }

    /// The optimizer for one of several `workers` that share the state of `other`.
    init(sharing other: CoordinateOptimizer, rank: Int, workers: Int) {
        rule = other.rule
        state = other.state
        unsafe stateAddress = other.stateAddress
        decay = other.decay
        self.workers = workers
        savedCount = rank == 0 ? other.savedCount : 0
    }

    func reset() {
        unsafe state.floats.update(repeating: 0, count: state.count)
        steps = 0
        denseSteps = [:]
        earlierSteps = 0
    }

    var family: OptimizerState.Family? { rule.family }
    var stepCount: Int { max(steps, denseSteps.values.max() ?? 0) }

    var vectors: [[Float]] {
        let isPaired = rule.stateCount == 2
        return (0..<rule.stateCount).map { k in
            Blocks.elements(of: savedCount) { unsafe state.floats[Self.place(of: $0, in: k, isPaired: isPaired)] }
        }
    }

    func restore(_ vectors: [ArraySlice<Float>], steps: Int) {
        self.steps = steps
        earlierSteps = steps
        for (k, vector) in vectors.enumerated() {
            // Pages of zeros take no memory until they are written.
            for (j, value) in vector.prefix(savedCount).enumerated() where value != 0 {
                unsafe state.floats[Self.place(of: j, in: k, isPaired: vectors.count == 2)] = value
            }
        }
    }

    /// The index in `state` of a parameter's float in one of the state's vectors.
    private static func place(of parameter: Int, in vector: Int, isPaired: Bool) -> Int {
        isPaired ? PairedState.place(of: parameter) + vector * PairedState.group : parameter
    }

    /// Begins a step whose gradient is converted run by run.
    func beginStep() {
        rule.begin(step: steps + 1)
        steps += workers
    }

    /// Replaces the whole gradient of one step by the direction of that step, and updates the state.
    func convert(_ gradient: GradientRuns) {
        beginStep()
        unsafe rule.convert(gradient, stateAddress)
    }

    /// Converts one run of the current step. `values` and `x` begin at that run. Only weight decay needs `x`.
    func convert(
        _ values: UnsafeMutablePointer<Float>, of run: ParameterRun, at x: UnsafePointer<Float>? = nil,
        isDense: Bool = true
    ) {
        if decay.coupled != 0 { unsafe addScaled(into: values, x!, scale: decay.coupled, count: run.count) }
        unsafe withUnsafePointer(to: run) {
            let runs = unsafe UnsafeBufferPointer(start: $0, count: 1)
            unsafe rule.convert(GradientRuns(runs: runs, values: values, isDense: isDense), stateAddress)
        }
        if decay.decoupled != 0 { unsafe addScaled(into: values, x!, scale: decay.decoupled, count: run.count) }
    }

    func descend(_ x: Vector, along gradient: Vector, _ stepSize: Float, share: Float, in range: Range<Int>) {
        if range.isEmpty { return }
        let step = (denseSteps[range.lowerBound] ?? earlierSteps) + 1
        denseSteps[range.lowerBound] = step
        rule.begin(step: step)
        unsafe withUnsafeTemporaryAllocation(of: Float.self, capacity: Self.blockLength) { block in
            let direction = block.baseAddress!
            for first in stride(from: range.lowerBound, to: range.upperBound, by: Self.blockLength) {
                let count = min(Self.blockLength, range.upperBound - first)
                let g = unsafe gradient.floats.baseAddress! + first
                let parameters = unsafe x.floats.baseAddress! + first
                for k in 0..<count { unsafe direction[k] = share * g[k] }
                unsafe convert(direction, of: ParameterRun(first: first, count: count), at: parameters)
                unsafe Kernels.descend(
                    parameters, along: direction, scale: 1, decay: 0, stepSize: stepSize, count: count)
            }
        }
    }
}
