// Counts the work of a run. The coordinator's thread uses this code.

internal import Messaging
internal import SwitchModel

/// What a run does for one minibatch of one worker, apart from the arithmetic of the rows. It depends only on the
/// problem and the settings, so a decision that rests on it is the same on every machine.
package struct MinibatchWork: Sendable {
    /// Whether the rows of a minibatch are multiplied as one matrix.
    package let usesMatrixProducts: Bool
    /// The passes over all parameters: 0 for sparse steps, 1 for dense ones, and 3 with a codec.
    package let passes: Double
    /// The messages that a worker sends, on average.
    package private(set) var messages = 0.0
    /// The bytes of these messages; 0 if they are lists of nonzeros.
    package private(set) var bytes = 0.0

    init(of parts: RunParts) {
        let run = parts.run
        usesMatrixProducts = run.capabilities.sparseRows == nil && run.options.rowsPerUpdate >= 8
        guard case .ranks(let plan) = parts.workers else {
            let rule = run.options.stepRule
            passes = rule.needsOptimizer && !rule.hasSparseOptimizer ? 1 : 0
            return
        }
        let exchange = plan.exchange
        let workers = run.workers
        let ofPattern = exchange.pattern?.messageCount(workers: workers, updates: workers)
        let ofAllWorkers =
            exchange.isAsynchronous ? 2 * workers : ofPattern ?? exchange.pairs ?? workers * (workers - 1)
        messages = Double(ofAllWorkers) / Double(workers) / Double(exchange.period)
        let densePasses: Double = exchange.coding == nil ? 1 : 3
        passes = plan.takesSparseSteps ? 0 : densePasses
        // Gossip sends whole models, even after sparse steps.
        let facts = run.options.algorithm.facts
        let isGossip = facts.evaluates.isMean && facts.averaged == nil
        guard isGossip || !plan.takesSparseSteps else { return }
        // An all-gather of encoded vectors sends them whole.
        let chunks = exchange.pattern == .allGather ? 1 : exchange.pattern?.chunks(workers: workers) ?? 1
        bytes = messages * Double(exchange.bytes) / Double(chunks)
    }
}
