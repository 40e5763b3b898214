// Blends the saved and the trained parameters of a continued linear model. The coordinator's thread uses this code.

internal import Glibc
internal import Platform

extension RunPlan {
    /// The model that the run evaluates and returns, given the parameters that its workers have `trained`.
    func blended(_ trained: [Float]) throws(InputError) -> [Float] {
        guard let blend = options.attached.blend, let saved = options.startParameters,
            let rows = capabilities.linearRows, trained.count == saved.count
        else { return trained }
        // The run's length is the sum of its step sizes per row. It cannot be computed from the step size of an
        // adaptive optimizer, which has another unit.
        let firstStepSize = options.stepRule.optimizer.facts.isAdaptive ? nil : options.stepSize.start
        let estimatedLength = firstStepSize.map { $0 * options.stepSizeSumPerRow(of: problem, workers: workers) }
        let length = estimatedLength ?? problem.automaticStepSize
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
    package func stepSizeSumPerRow(of problem: any MinibatchProblem, workers: Int) -> Double {
        let sampledRows = rowsPerUpdate * (algorithm.facts.isDataParallel ? workers : 1)
        let rows = algorithm.facts.rowUse == .allRows ? problem.rowCount : sampledRows
        let decay = stepSize.decay
        // Each epoch multiplies the step size by `decay`, so the epochs form a geometric series.
        let sumOverEpochs = decay < 1 ? (1 - pow(decay, Double(epochs))) / (1 - decay) : Double(epochs)
        // Annealing is taken to halve the mean step size.
        let annealedSum = stepSize.annealing == nil ? sumOverEpochs : sumOverEpochs / 2
        // An epoch has 1 / `rows` steps per row. Momentum mu lengthens each step by the factor 1 / (1 - mu).
        return annealedSum / Double(rows) / (1 - stepRule.appliedMomentum.mu)
    }
}
