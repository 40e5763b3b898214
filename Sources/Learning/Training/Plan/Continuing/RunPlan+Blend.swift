// Applies the `Blend` of a run that continues a linear model. The coordinator's thread uses this code.

internal import Glibc
internal import Platform

extension RunPlan {
    /// The model that the run evaluates and returns, given the parameters that its workers have `trained`.
    func blended(_ trained: [Float]) throws(InputError) -> [Float] {
        guard let blend = options.attached.blend, let saved = options.startParameters,
            let rows = capabilities.linearRows, trained.count == saved.count
        else { return trained }
        // The step size of an adaptive optimizer has another unit.
        let start = options.stepRule.optimizer.facts.isAdaptive ? nil : options.stepSize.start
        let length = start.map { $0 * options.stepsPerRow(of: problem, workers: workers) } ?? problem.automaticStepSize
        return try blend.parameters(saved: saved, trained: trained, on: rows, length: length)
    }

    /// Makes `evaluator` evaluate the `blended` model.
    func blending(_ evaluator: any ProblemEvaluator) throws(InputError) -> any ProblemEvaluator {
        guard options.attached.blend != nil else { return evaluator }
        // The trained parameters are copied, and then blended.
        try MemoryCount.add(2 * MemoryLayout<Float>.size, times: problem.parameterCount)
        return BlendEvaluator(evaluator, blended)
    }
}

extension TrainingOptions {
    /// An estimate of the sum of all step sizes if the first is 1, divided by the number of rows. Times the first step
    /// size, that is the length of the run: how far one row can move the weights.
    package func stepsPerRow(of problem: any MinibatchProblem, workers: Int) -> Double {
        let sampledRows = rowsPerUpdate * (algorithm.facts.isDataParallel ? workers : 1)
        let rows = algorithm.facts.rowUse == .allRows ? problem.rowCount : sampledRows
        let decay = stepSize.decay
        let decayed = decay < 1 ? (1 - pow(decay, Double(epochs))) / (1 - decay) : Double(epochs)
        let annealed = stepSize.annealing == nil ? decayed : decayed / 2
        return annealed / Double(rows) / (1 - stepRule.appliedMomentum.mu)
    }
}
