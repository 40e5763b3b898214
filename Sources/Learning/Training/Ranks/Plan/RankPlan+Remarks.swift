// Tells the user how a run could send fewer bytes, or make sparse steps, which touch only the parameters of their rows.

internal import Collectives
internal import Measurement
internal import Platform

extension RankPlan {
    /// Says that the run's codec sends `factor` times as many bytes as lists of nonzeros, and how to send those.
    func remarkOnLists(shorterBy factor: Double) -> FigureText {
        """
        the codec sends about \(.number(factor, digits: 2)) times as many bytes as plain lists of nonzeros, which \
        gradient-aggregation sends without a codec
        """
    }

    /// Names the setting that causes the passes over all parameters, or one that makes them rarer: see `ModelPasses`.
    var remedyForPasses: String {
        let options = run.options
        if options.exchange.sendsZeros { return "\(Setting.denseMessages) causes the passes" }
        if let obstacle { return run.noteOnDenseSteps(causedBy: obstacle) }
        let hasPeriod = listedRows != nil && options.algorithm.facts.hasSetting("period")
        guard hasPeriod else { return "a larger \(Setting.batchSize) makes fewer passes" }
        let suggestedPeriod = max(32, exchange.period.multiplied(by: 4))
        return "\(options.algorithm.facts.name):period=\(suggestedPeriod) makes fewer passes"
    }

    /// The option that keeps this algorithm from taking sparse steps; nil if no option is to blame.
    private var obstacle: Setting? {
        let rule = run.options.stepRule
        let storesGradients = algorithm is any StoresGradients
        guard storesGradients || algorithm is any StepsSparsely else { return nil }
        let codec = run.options.algorithm.facts.canUse(.codec) ? exchange.coding?.codec : nil
        // A dense codec makes the passes, whatever the other options are.
        if let codec, !codec.readsLists { return nil }
        if let obstacle = run.obstacleToSparseSteps { return obstacle }
        // The remaining options only hinder algorithms that store or encode gradients, or are federated.
        guard !takesSparseSteps, storesGradients || codec != nil || federation != nil else { return nil }
        if let penalty = run.capabilities.listedRows?.listShape.penalty, penalty > 0 { return .l2 }
        return rule.weightDecay != 0 && codec == nil ? .weightDecay : nil
    }
}
