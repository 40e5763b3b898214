// Completes a request with the settings that a saved model remembers. The main thread uses this code.

internal import Objectives
internal import Platform
internal import Preparation
internal import Training

extension VariantRequest {
    /// This request with the layers, the optimizer and the penalties of the saved model, unless the user has given
    /// others.
    func continuing(_ start: StartingModel?) throws(InputError) -> VariantRequest {
        guard let start else { return self }
        var request = withOptimizer(of: start)
        if !data.isLinear { request.data.hidden = data.hidden ?? start.hiddenLayers }
        if data.l2 == nil {
            request.data.l2 = start.penalties.l2
            request.penalties.l2 = start.penalties.l2
        }
        let hasGivenWeightDecay = penalties.weightDecay != nil || commonOptions.stepRule.weightDecay > 0
        guard !hasGivenWeightDecay, let decay = start.penalties.weightDecay, decay > 0 else { return request }
        request.penalties.weightDecay = decay
        if let decaying = try? request.with(weightDecay: decay) { return decaying }
        // With plain SGD, an L2 penalty shrinks the weights as weight decay does. The penalty of ratings does not.
        guard !start.isForRatings else {
            throw InputError(
                at: .modelIn, found: "a model with \(Setting.weightDecay) \(decay), which this algorithm cannot use",
                expected: "another algorithm, or \(Setting.weightDecay) 0")
        }
        request.data.l2 = (request.data.l2 ?? 0) + decay
        return request
    }

    /// This request with the optimizer of the saved model, unless the user has chosen one or the run cannot use it.
    private func withOptimizer(of start: StartingModel) -> VariantRequest {
        guard purpose == .training, !hasGivenOptimizer, let name = start.optimizer else { return self }
        var request = self
        request.hasGivenOptimizer = true
        do {
            try request.commonOptions.stepRule.set(optimizer: name, momentum: nil)
            try request.admit(.optimizer)
        } catch { return self }
        return request
    }

    private func with(weightDecay: Double) throws(InputError) -> VariantRequest {
        var request = self
        request.commonOptions.stepRule.weightDecay = weightDecay
        try request.admit(.weightDecay)
        return request
    }

    /// Chooses the algorithms as if the user had given `setting`. Throws if they cannot use it.
    private mutating func admit(_ setting: Setting) throws(InputError) {
        algorithms = try algorithms.adding(setting, optimizer: commonOptions.stepRule.optimizer, clock: clock)
        try check()
    }
}
