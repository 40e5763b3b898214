// Checks the ranges of a run's options.

internal import Messaging
public import Platform

extension TrainingOptions {
    /// Throws if a setting in steps is out of range, or is combined with the setting that it replaces.
    private func checkSteps() throws(InputError) {
        let warmUp = stepRule.warmUpSteps == 0 ? nil : stepRule.warmUpSteps
        let counts: [(setting: Setting, count: Int?, conflicting: Setting?)] = [
            (.steps, steps, rounds == nil ? nil : .rounds),
            (.evaluateEvery, stepsPerEvaluation, evaluationsPerEpoch > 1 ? .evaluationsPerEpoch : nil),
            (.warmUpSteps, warmUp, stepRule.warmUpEpochs > 0 ? .warmUp : nil),
        ]
        for case (let setting, let count?, let conflicting) in counts {
            if let conflicting { throw InputError(at: setting, "cannot be combined with \(conflicting)") }
            guard (1...1_000_000_000).contains(count) else {
                throw InputError(at: setting, found: "\(count)", expected: "1 to 1000000000")
            }
        }
    }

    /// Throws if a value is out of range, with the name of its setting.
    public func check() throws(InputError) {
        func require(
            _ condition: Bool, _ setting: Setting, _ found: some CustomStringConvertible, _ expected: String
        ) throws(InputError) {
            if !condition { throw InputError(at: setting, found: "\(found)", expected: expected) }
        }
        // The total number of evaluations or of visited rows must fit an Int, too.
        try require((1...1_000_000_000).contains(epochs), .epochs, epochs, "1 to 1000000000")
        if let rounds { try require((1...1_000_000_000).contains(rounds), .rounds, rounds, "1 to 1000000000") }
        try require(
            (1...Int(Int32.max)).contains(batchSize), .batchSize, batchSize, "1 to \(Int32.max)")
        try require(
            (0...1_000_000).contains(evaluationsPerEpoch), .evaluationsPerEpoch, evaluationsPerEpoch,
            "0 to 1000000")
        let stopsByLoss = targetLoss != nil || patience != nil
        try require(
            evaluationsPerEpoch > 0 || !stopsByLoss, .evaluationsPerEpoch,
            "0 with \(Setting.targetLoss) or \(Setting.earlyStop)", "at least 1")
        if let targetAccuracy {
            let setting = Setting("target-accuracy")
            try require(evaluationsPerEpoch > 0, .evaluationsPerEpoch, "0 with \(setting)", "at least 1")
            try require(targetAccuracy > 0 && targetAccuracy <= 1, setting, targetAccuracy, "above 0 and at most 1")
        }
        precondition(epochsPerEvaluation >= 1, "epochsPerEvaluation is \(epochsPerEvaluation)")
        if let targetLoss { try require(targetLoss.isFinite, .targetLoss, targetLoss, "a number") }
        if let limit = maxSeconds { try require(limit > 0 && limit.isFinite, .maxSeconds, limit, "a positive number") }
        if let patience { try require(patience >= 1, .earlyStop, patience, "at least 1") }
        if let every = staleness.givenPeriod {
            try require((1...1_000_000_000).contains(every), .stalenessEvery, every, "1 to 1000000000")
        }
        let rule = stepRule
        try require(abs(rule.momentum) < 1, .momentum, rule.momentum, "above -1 and below 1")
        let optimizer = rule.optimizer.facts
        try require(
            rule.momentum == 0 || optimizer.hasSetting("momentum"), .momentum, rule.momentum, "0 with \(optimizer.name)"
        )
        let decay = rule.weightDecay
        try require(
            decay >= 0 && Float(decay).isFinite, .weightDecay, decay, "at least 0, finite as a float")
        if let share = rule.denseShare {
            try require(share > 0 && Float(share).isNormal, .denseShare, share, "a number above 0")
        }
        if let norm = rule.clipNorm { try require(norm > 0 && norm.isFinite, .clipGradient, norm, "above 0") }
        let warmUp = rule.warmUpEpochs
        try require(warmUp >= 0 && warmUp.isFinite, .warmUp, warmUp, "at least 0 epochs")
        if let spread = startSpread { try require(spread > 0 && spread <= 1e9, .start, spread, "above 0, at most 1e9") }
        try checkSteps()
        try clock.checkTimes()
        let facts = algorithm.facts
        if !faults.isNone && !facts.options.contains(.faults) {
            let supporting = Algorithm.builtIn.map { $0.facts }.filter { $0.options.contains(.faults) }
            throw InputError(
                at: .faults, found: "\(faults) with \(algorithm.name), \(facts.underFaults)",
                expected: supporting.map(\.name).joined(separator: ", "))
        }
    }
}
