// Chooses the default schedule of a run that has a pilot. The main thread uses this code.

package import Training

extension TrainingOptions {
    /// Replaces the algorithm's default schedule by one that suits the step size that a pilot will choose.
    package mutating func useScheduleOfPilot(on problem: any MinibatchProblem) {
        let facts = algorithm.facts
        let kind = RowKind(of: problem)
        // A pilot picks large steps. They must decay, or they leave noise in the final model.
        let exchangesMinibatches = facts.options.contains(.clock) && facts.batchSize > 1
        if stepSize == StepSize(stepRule.optimizer.facts.ownStepSize), exchangesMinibatches {
            stepSize.annealing = .linear()
        }
        // Adagrad's sums already shorten its steps, so the usual decay would stop rare features too early.
        if stepRule.optimizer.facts.sumsSquares, stepSize.decay < 1, kind == .sparse {
            let usualEpochs = RunDefaults(on: kind, comparing: [algorithm]).usualEpochs
            stepSize = StepSize(nil, decay: 0.7).stretched(from: usualEpochs, to: epochs)
        }
        // A decay by epoch would make the steps tiny while a neural network is still learning.
        if problem is SparseNetworkProblem, facts.rowUse != .allRows {
            stepSize = StepSize(stepSize.start, annealing: .linear())
            derived.epochsOfStepSize = nil
        }
    }
}
