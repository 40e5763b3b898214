// Carries the state of a run's optimizers from and to a saved model. The coordinator's thread uses this code.

internal import Losses
internal import Platform

/// The built-in optimizers of a run's workers and servers in this process.
final class RunOptimizers: @unchecked Sendable {
    // Sendable: only the coordinator uses it, before the workers start and after they have ended.

    private struct Entry {
        /// Weak, because checking a run makes optimizers that never train.
        weak var optimizer: (any SavableOptimizer)?
        let parameters: Range<Int>
    }

    private let start: OptimizerState?
    private var entries: [Entry] = []

    init(startingAt start: OptimizerState?) { self.start = start }

    fileprivate func add(_ optimizer: any SavableOptimizer, for parameters: Range<Int>) {
        entries.append(Entry(optimizer: optimizer, parameters: parameters))
    }

    /// Gives the saved state to all optimizers of its family. Call this once the run is known to fit into memory.
    func restore() {
        guard let start else { return }
        for entry in entries where entry.optimizer?.family == start.family {
            entry.optimizer?.restore(start.vectors.map { $0[entry.parameters] }, steps: start.steps)
        }
    }

    /// The state for a model of `count` parameters; nil if there is none, or if it is not finite.
    ///
    /// Each value comes from the first optimizer that has changed it. That joins the parts of a model that several
    /// servers or workers own, and takes the first worker's state if each has its own.
    func state(parameters count: Int) -> OptimizerState? {
        guard let family = entries.lazy.compactMap({ $0.optimizer?.family }).first else { return nil }
        let zeros = OptimizerState(
            family, steps: 0, vectors: Array(repeating: Array(repeating: 0, count: count), count: family.vectorCount))
        let before = start.flatMap { $0.family == family ? $0 : nil } ?? zeros
        var state = before
        // Go backwards, so that the first optimizer's values overwrite the others.
        for entry in entries.reversed() {
            guard let optimizer = entry.optimizer, optimizer.family == family else { continue }
            state.steps = max(state.steps, optimizer.stepCount)
            for (k, vector) in optimizer.vectors.enumerated() {
                for (j, value) in zip(entry.parameters, vector) where value != before.vectors[k][j] {
                    state.vectors[k][j] = value
                }
            }
        }
        return state != zeros && state.isValid(parameters: count) ? state : nil
    }
}

extension RunPlan {
    /// Returns `optimizer`, whose state the run now restores and saves. It steps these `parameters`. Default: all.
    @discardableResult func keepingState<Made>(of optimizer: Made, for parameters: Range<Int>? = nil) -> Made {
        if let all = options.attached.optimizers, let savable = optimizer as? any SavableOptimizer {
            all.add(savable, for: parameters ?? 0..<problem.parameterCount)
        }
        return optimizer
    }
}
