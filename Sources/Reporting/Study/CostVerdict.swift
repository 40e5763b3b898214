// Says what staleness cost one series, from its pairs of a run and a twin. Any thread may use this code.

import Measurement
import Platform

/// The verdict on the pairs of one algorithm and worker count.
struct CostVerdict {
    /// The order of the rows is mentioned if it changed the loss by at least these shares: on average, or in any one
    /// pair. Less would not explain a visible difference in the table.
    private static let visibleOrder = (mean: 0.01, single: 0.05)

    let series: StudiedSeries
    /// Nil if a run or a twin has diverged.
    let cost: LossChange?

    /// Nil if the series has no pairs.
    init?(_ series: StudiedSeries) {
        if series.pairs.isEmpty { return nil }
        self.series = series
        cost = series.pairs.cost
    }

    private var pairs: [RunRecord.Pair] { series.pairs }
    private var divergedRuns: Int { pairs.count(where: \.stale.hasDiverged) }

    /// Whether runs have diverged although every twin, and every single worker, has lowered the loss.
    private var divergesFromStaleness: Bool {
        let first = series.runs.map { $0.points[0].loss }.max() ?? 0
        return divergedRuns > 0
            && pairs.allSatisfy { $0.twin.loss ?? .infinity <= first && $0.oneWorker?.hasDiverged != true }
    }

    /// Orders verdicts from harmless to harmful.
    var severity: Double { divergedRuns > 0 ? .infinity : cost?.ratio.value ?? 0 }

    /// The difference in loss with its standard error, for a table.
    var cell: String {
        guard let difference = cost?.difference else { return divergesFromStaleness ? "diverges" : "unknown" }
        return Quantity.estimate(difference.value, difference.standardError)
    }

    var sentences: [String] { [onCost, onOrder].compactMap(\.self) }

    /// Twins are compared with the last model, even if early stopping has kept another.
    private var lossName: String {
        let keptAnother = series.runs.contains { $0.status != .diverged && $0.keptPoint != $0.points.count - 1 }
        return (keptAnother && series.runs[0].settings.patience != nil ? "last " : "")
            + (series.runs[0].test == nil ? "training loss" : "test loss")
    }

    private var onCost: String {
        // A twin loses no writes either, so their harm is part of the cost, even if they could not be counted.
        let hasLostWrites = series.runs.map(\.staleness).contains {
            $0.lostUpdateRate ?? 0 > 0 || $0.lostUpdateSamples == 0
        }
        let cause = "staleness" + (hasLostWrites ? " and lost writes" : "")
        let subject = series.lackedCores ? "While workers lacked cores, \(cause)" : cause.asTitle
        let count = Quantity.plural(pairs.count, "pair")
        if divergesFromStaleness {
            return "\(subject) made \(series.title) diverge in \(divergedRuns) of \(count); no twin diverged."
        }
        guard let ratio = cost?.ratio else {
            let reason = divergedRuns > 0 ? "it diverged, but training fails without staleness, too" : "a twin diverged"
            return "The cost of staleness for \(series.title) is unknown: \(reason)."
        }
        let object = "the \(lossName) of \(series.title)"
        guard let interval = ratio.interval else {
            return "\(subject) changed \(object) by \(Self.change(ratio.value)) in one pair, which gives no error."
        }
        if interval == 1...1 { return "\(subject) did not change \(object) in any of \(count)." }
        let advice = interval.upperBound > 1.05 ? "; raise \(Setting("pairs"))" : ""
        let doubt = interval.contains(1) ? " \(count) cannot tell this from 0\(advice)." : ""
        return "\(subject) \(change(of: object, by: ratio, in: interval))." + doubt
    }

    /// A sentence on why the loss differs from that of one worker even without staleness; nil if it hardly does.
    private var onOrder: String? {
        // After a divergence, the twins have made only part of the updates.
        guard divergedRuns == 0, let ratio = pairs.effectOfOrder?.ratio, let interval = ratio.interval else {
            return nil
        }
        let (subject, object) = ("Against one worker, the order of the rows", "the \(lossName) of \(series.title)")
        if !interval.contains(1), abs(ratio.value - 1) >= Self.visibleOrder.mean {
            return "\(subject) \(change(of: object, by: ratio, in: interval))."
        }
        let ratios = pairs.compactMap { [$0].effectOfOrder?.ratio.value }
        guard let least = ratios.min(), let most = ratios.max(), max(1 - least, most - 1) >= Self.visibleOrder.single
        else { return nil }
        return "\(subject) changed \(object) by \(Self.change(least)) to \(Self.change(most)), depending on the seed."
    }

    /// A clause such as `raised the loss by 12% (95% interval 9% to 15%)`. It has signs only if the interval includes 0.
    private func change(of object: String, by ratio: MeanRatio, in interval: ClosedRange<Double>) -> String {
        if interval.contains(1) {
            let ends = [interval.lowerBound, interval.upperBound].map(Self.change)
            return "changed \(object) by \(Self.change(ratio.value)) (95% interval \(ends[0]) to \(ends[1]))"
        }
        let clause = "\(ratio.value > 1 ? "raised" : "lowered") \(object) by \(Self.percent(abs(ratio.value - 1)))"
        if interval.lowerBound == interval.upperBound { return "\(clause) in each of \(pairs.count) pairs" }
        let ends = [interval.lowerBound, interval.upperBound].map { abs($0 - 1) }.sorted().map(Self.percent)
        return "\(clause) (95% interval \(ends[0]) to \(ends[1]))"
    }

    /// A ratio of losses as a change in percent, with its sign.
    private static func change(_ ratio: Double) -> String { (ratio < 1 ? "-" : "+") + percent(abs(ratio - 1)) }

    /// A share in percent, with two digits. Digits below the rounding of a float are left out.
    private static func percent(_ share: Double) -> String {
        (share < 1e-6 && share > 0
            ? Quantity.fixed(100 * share, decimals: 6) : Quantity.shortest(100 * share, digits: 2)) + "%"
    }
}
