// Takes the step of a minibatch of dense rows in place. Each worker's thread has its own instance.

internal import Kernels
internal import Losses
internal import Platform

extension DenseProblem {
    /// Nil if the gradient must be stored. Atomic additions and the gradient error need that. So does a minibatch of
    /// several matrix products, because later ones would see the steps of earlier ones.
    func makeBatchStep(_ setup: BatchSetup) throws(InputError) -> (any BatchStep)? {
        let worker = setup.worker
        let measuresGradientError = worker.makeLossStep != nil
        guard !setup.isAtomic, !measuresGradientError, worker.batchSize <= Self.maximumBlockRows else { return nil }
        return try DenseBatch(self, setup)
    }
}

/// Backpropagates on the shared model, and adds each piece of the gradient straight to it. So it copies no parameters,
/// and stores no gradient.
@safe private final class DenseBatch: BatchStep {
    private let workspace: PerceptronWorkspace
    private let data: LabelledRows
    private let model: ParameterPointer
    private let parameterCount: Int
    private let l2: Double
    /// With d = step size times l2, an explicit step multiplies the weights by 1 - d, and an implicit one by 1 / (1 +
    /// d). A network steps explicitly, as with stored gradients. A linear model steps implicitly, as on single rows.
    private let isPenaltyExplicit: Bool
    private unowned(unsafe) let worker: SharedWorker
    private var rowCount = 0
    private var isFinite = true
    private var stepSize: Float = 0

    /// The problem, the model and the worker must outlive the step.
    init(_ problem: DenseProblem, _ setup: BatchSetup) throws(InputError) {
        workspace = try PerceptronWorkspace(problem.network, maximumRows: setup.worker.batchSize)
        unsafe data = DenseProblem.rows(of: problem.train)
        unsafe model = setup.model.pointer
        parameterCount = problem.parameterCount
        l2 = setup.spreadsPenalty ? problem.network.l2 : 0
        isPenaltyExplicit = !problem.network.hidden.isEmpty
        unsafe worker = setup.worker
    }

    func read(_ chosen: UnsafeBufferPointer<Int>) {
        rowCount = chosen.count
        isFinite = unsafe workspace.backpropagate(chosen, of: data, at: model)
    }

    func compute(rowStepSize: Float) -> Bool {
        stepSize = rowStepSize
        // To find lost writes, every parameter gets the same known addition instead of its step.
        if unsafe worker.isCountingWrites { workspace.makeGradientOnes() }
        return isFinite
    }

    func write() {
        if unsafe worker.isCountingWrites {
            unsafe worker.countedWrites += UInt64(parameterCount)
            return unsafe workspace.addGradient(scale: countedWrite, to: model)
        }
        if let share = unsafe worker.dueShrinkage(adding: Double(stepSize) * Double(rowCount) * l2) {
            // `share` is d / (1 + d), so share / (1 - share) is d.
            unsafe workspace.shrink(model, by: isPenaltyExplicit ? share / (1 - share) : share)
        }
        unsafe workspace.addGradient(scale: -stepSize, to: model)
    }
}
