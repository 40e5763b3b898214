// Creates the optimizers of workers in shared memory. The coordinator's thread uses this code.

internal import Kernels
internal import Platform

/// The optimizer of each worker in shared memory. At most one of the lists has elements, and for plain SGD none has.
struct InPlaceOptimizers {
    private(set) var builtIn: [CoordinateOptimizer] = []
    /// A user's own optimizers, which step only whole vectors.
    private(set) var own: [any Optimizer] = []
    /// The state that all workers use; nil if each has its own.
    private(set) var sharedState: SharedParameters?

    var adagrad: Adagrad? { builtIn.first?.rule as? Adagrad }

    init(for run: RunPlan, workers: Int) throws(InputError) {
        guard let rule = run.inPlaceStepRule, let sharing = run.optimizerStateSharing else { return }
        // In a control run that gives each worker its own model, the workers share no state either.
        let isShared = sharing == .shared && run.options.attached.controlModels != .oneForEachWorker
        let made = try (0..<(isShared ? 1 : workers)).map { _ throws(InputError) in
            try rule.makeOptimizer(for: 0..<run.problem.parameterCount, isInPlace: true)
        }
        guard let optimizers = made as? [CoordinateOptimizer] else {
            own = made
            return
        }
        if isShared {
            builtIn = (0..<workers).map {
                run.keepingState(of: CoordinateOptimizer(sharing: optimizers[0], rank: $0, workers: workers))
            }
            sharedState = optimizers[0].state
        } else {
            builtIn = optimizers.map { run.keepingState(of: $0) }
        }
    }
}
