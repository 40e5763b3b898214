// Applies the `Blend` of a run that continues a linear model. The coordinator's thread uses this code.

internal import Glibc
internal import Platform

extension RunPlan {
    /// The model that the run evaluates and returns, given the parameters that its workers have `trained`.
    func blended(_ trained: [Float]) throws(InputError) -> [Float] {
        guard let blend = options.attached.blend, let saved = options.startParameters,
            let rows = capabilities.linearRows, trained.count == saved.count
        else { return trained }
        return try blend.parameters(saved: saved, trained: trained, on: rows, length: stepSizesPerRow)
    }

    /// Makes `evaluator` evaluate the `blended` model.
    func blending(_ evaluator: any ProblemEvaluator) throws(InputError) -> any ProblemEvaluator {
        guard options.attached.blend != nil else { return evaluator }
        // The trained parameters are copied, and then blended.
        try MemoryCount.add(2 * MemoryLayout<Float>.size, times: problem.parameterCount)
        return BlendEvaluator(evaluator, blended)
    }

    /// An estimate of the sum of all step sizes, divided by the number of rows. A factor of 3 hardly changes a blend.
    private var stepSizesPerRow: Double {
        let step = options.stepSize
        // The step size of an adaptive optimizer has another unit.
        guard let start = step.start, !options.stepRule.optimizer.facts.isAdaptive else {
            return problem.automaticStepSize
        }
        let facts = options.algorithm.facts
        let sampledRows = options.rowsPerUpdate * (facts.isDataParallel ? workers : 1)
        let rowsPerUpdate = facts.rowUse == .allRows ? problem.rowCount : sampledRows
        let epochs = Double(options.epochs)
        let decayed = step.decay < 1 ? (1 - pow(step.decay, epochs)) / (1 - step.decay) : epochs
        let annealed = step.annealing == nil ? decayed : decayed / 2
        return start * annealed / Double(rowsPerUpdate) / (1 - options.stepRule.appliedMomentum.mu)
    }
}
