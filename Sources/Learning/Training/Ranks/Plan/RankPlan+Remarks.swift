// Tells the user how a run of ranks could make sparse steps or send fewer bytes.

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
        return hasPeriod
            ? "\(options.algorithm.facts.name):period=\(max(32, exchange.period.multiplied(by: 4))) makes fewer passes"
            : "a larger \(Setting.batchSize) makes fewer passes"
    }

    /// The option without which this algorithm could take sparse steps.
    private var obstacle: Setting? {
        let rule = run.options.stepRule
        guard store != nil || algorithm is any StepsSparsely else { return nil }
        if let obstacle = run.obstacleToSparseSteps { return obstacle }
        guard listedRows == nil, store != nil || federation != nil else { return nil }
        if let penalty = run.capabilities.listedRows?.listShape.penalty, penalty > 0 { return .l2 }
        if rule.weightDecay != 0 { return .weightDecay }
        return rule.clipNorm != nil && federation == nil ? .clipGradient : nil
    }
}
