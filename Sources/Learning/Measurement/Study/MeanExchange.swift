// Defines what it costs to get a model that is evaluated as the mean of the workers' models.

/// The exchange that would give the mean of their models to the workers, on a modelled network. A target is reached only
/// by a model that some worker has, so the time to a target includes this exchange.
package struct MeanExchange: Codable, Sendable, Equatable {
    package let seconds: Double
    /// The steps between two averages of all models; nil if the workers never agree, as in gossip.
    package let period: Int?

    package init(seconds: Double, period: Int?) {
        self.seconds = seconds
        self.period = period
    }

    /// The seconds to add to `steps` times the mean time of a step. That mean has a share of the next average already.
    package func seconds(afterSteps steps: Double) -> Double {
        guard let periods = period.map({ steps / Double($0) }) else { return seconds }
        return seconds * (periods.rounded(.up) - periods)
    }
}

extension RunRecord {
    /// Ends the run with that exchange, if it has met its target with a mean that no worker holds.
    package mutating func completeMeanAtTarget() {
        guard let mean = exchange?.meanExchange, let last = points.last, last.updates == updatesToTarget,
            last.updates > 0, (last.consensusDistance ?? 0) > 0
        else { return }
        points[points.count - 1].seconds += mean.seconds
        secondsToTarget = last.seconds + mean.seconds
        seconds += mean.seconds
    }
}
