// Takes the step of a minibatch of dense rows in place. Each worker's thread has its own instance.

internal import Kernels
internal import Losses
internal import Platform

extension DenseProblem {
    /// Atomic additions and the gradient error need stored gradients. So does a minibatch of several blocks, because
    /// later blocks would see the steps of earlier ones.
    func makeBatchStep(_ setup: BatchSetup) throws(InputError) -> (any BatchStep)? {
        let worker = setup.worker
        guard !setup.isAtomic, worker.makeLossStep == nil, worker.batchSize <= Self.maximumBlockRows else { return nil }
        return try DenseBatch(self, setup)
    }
}

/// Reads the model while it passes the rows, and adds the tiles of the gradient straight to it. So it copies no
/// parameters, and stores no gradient.
@safe private final class DenseBatch: BatchStep {
    private let workspace: PerceptronWorkspace
    private let data: LabelledRows
    private let model: ParameterPointer
    private let parameterCount: Int
    private let l2: Double
    /// Hidden layers step along the penalty's gradient, as they do when the gradient is stored. A linear model shrinks
    /// as its single rows do.
    private let isPenaltyExplicit: Bool
    private unowned(unsafe) let worker: SharedWorker
    private var rows = 0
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
        rows = chosen.count
        isFinite = unsafe workspace.backpropagate(chosen, of: data, at: model)
    }

    func compute(rowStepSize: Float) -> Bool {
        stepSize = rowStepSize
        if unsafe worker.isCountingWrites { workspace.makeGradientOnes() }
        return isFinite
    }

    func write() {
        if unsafe worker.isCountingWrites {
            unsafe worker.countedWrites += UInt64(parameterCount)
            return unsafe workspace.addGradient(scale: countedWrite, to: model)
        }
        if let share = unsafe worker.dueShrinkage(adding: Double(stepSize) * Double(rows) * l2) {
            unsafe workspace.shrink(model, by: isPenaltyExplicit ? share / (1 - share) : share)
        }
        unsafe workspace.addGradient(scale: -stepSize, to: model)
    }
}
