// Says what one configuration gained and lost against one worker, and why.

import Measurement
import Platform

/// The answer for one algorithm and worker count: the whole excess loss, and then its parts. A twin is a copy of a run
/// with fresh gradients.
struct ExcessLossVerdict {
    let config: StudiedConfig

    /// Nil if the configuration was not compared with anything, or if the budget has left it untuned.
    init?(_ config: StudiedConfig) {
        let wasCompared = !config.repeats.isEmpty || config.excessLoss != nil
        guard wasCompared, !config.record.lacksTuning else { return nil }
        self.config = config
    }

    private var repeats: [RunRecord.Repeat] { config.repeats }
    private var hasTwins: Bool { repeats.contains { $0.twin != nil } }
    private var repeatsText: String { Quantity.plural(config.repeatCount, "repeat") }

    /// Orders verdicts from harmless to harmful.
    var severity: Double {
        if config.divergedRuns > 0 { return .infinity }
        return (config.excessLoss ?? repeats.cost)?.ratio.value ?? 0
    }

    /// The excess loss, its parts, and advice if they are undecided.
    var text: String {
        if config.divergedRuns > 0 { return onDivergence }
        if config.hasZeroLoss { return onWhole }
        return [onWhole, onOtherParts, onStaleness, advice].compactMap(\.self).joined(separator: " ")
    }

    /// The excess loss, and only those of its parts that are clear. Each algorithm has its own single worker.
    var brief: String {
        if config.divergedRuns > 0 { return onDivergence }
        let reference = config.workers > 1 ? "its own single worker's" : "that without delays"
        let excessLoss = "The excess loss of \(config.title): its \(config.lossName) \(onLoss(against: reference))."
        guard !config.hasZeroLoss else { return excessLoss }
        let hasCost = if let cost = repeats.cost, case .difference = LossPercent(cost.ratio) { true } else { false }
        return [excessLoss, onOtherParts, hasCost ? onStaleness : nil].compactMap(\.self).joined(separator: " ")
    }

    private var subject: String {
        let doubt = config.lackedCores ? " that lacked cores" : ""
        return config.workers > 1 ? "With \(config.workers) workers\(doubt), \(config.name)" : config.name
    }

    // MARK: The whole excess loss

    private var onWhole: String {
        let reference = config.workers > 1 ? "one worker's" : "that without delays"
        return "\(subject) ends at a \(config.lossName) that \(onLoss(against: reference))."
    }

    /// The predicate of a sentence on the loss, such as `is 12% higher than one worker's`.
    private func onLoss(against reference: String) -> String {
        guard let excessLoss = config.excessLoss else {
            return "cannot be compared with \(reference): \(whyExcessLossIsUnknown)"
        }
        return Self.comparison(excessLoss.ratio, with: reference)
    }

    /// A clause such as `is 12% higher (95% interval 9% to 15%)`. `reference` names the other loss.
    static func comparison(_ ratio: MeanRatio, with reference: String) -> String {
        func difference(_ ratio: Double) -> String {
            "is \(LossPercent.percent(abs(ratio - 1))) \(ratio < 1 ? "lower" : "higher") than \(reference)"
        }
        let differs = "differs from \(reference)"
        switch LossPercent(ratio) {
        case .difference(let ratio, let interval): return difference(ratio) + LossPercent.text(of: interval)
        case .bound(let share): return "\(differs) by less than \(LossPercent.roundedUp(share))"
        case .undecided(let interval):
            let ends = [interval.lowerBound, interval.upperBound].map(LossPercent.signed)
            return "\(differs) by \(ends[0]) to \(ends[1]) (95% interval)"
        case .single(let ratio): return difference(ratio) + " in a single run, without a standard error"
        }
    }

    private var whyExcessLossIsUnknown: String {
        let diverged = repeats.count { $0.baseline?.hasDiverged == true }
        if diverged > 0 { return "one worker diverged in \(diverged) of \(repeats.count) repeats" }
        if config.hasZeroLoss { return "some runs reach a loss of 0, which has no percentage" }
        let losses = repeats.flatMap { [$0.stale.loss, $0.baseline?.loss] }.compactMap(\.self)
        return losses.contains { $0 < 0 }
            ? "a negative loss has no percentage" : "no single worker trained on equally many rows"
    }

    // MARK: Its parts

    /// The sentence on the effects of the step size and of the order of the rows, as far as they are clear.
    private var onOtherParts: String? {
        let cause = config.workers > 1 ? "\(config.workers) workers" : "the delays"
        let steps = config.record.isTuned ? "the step size that \(cause) need" : "shortening the steps"
        // The effect of the order compares two twins, of which only one keeps an optimizer state for each worker.
        let order =
            config.hasSeparateStates
            ? "a separate optimizer state for each worker, together with the order of the rows,"
            : "the order of the rows"
        let parts = [(steps, repeats.effectOfSteps), (order, repeats.effectOfOrder)]
        let clauses = parts.compactMap { name, change -> String? in
            guard let change, case .difference(let ratio, _) = LossPercent(change.ratio) else { return nil }
            return "\(name) \(Self.changes(by: ratio))"
        }
        return clauses.isEmpty ? nil : clauses.joined(separator: ", and ").asTitle + "."
    }

    private static func changes(by ratio: Double) -> String {
        "\(ratio < 1 ? "lowers" : "raises") the loss by \(LossPercent.percent(abs(ratio - 1)))"
    }

    /// The subject of sentences on the cost. A twin loses no writes either, so their harm is part of the cost, even if
    /// they could not be counted.
    private var cause: String {
        let hasLostWrites = config.runs.map(\.staleness).contains { summary in
            let wereUncounted = summary.lostUpdateSamples == 0
            return (summary.lostUpdateRate ?? 0) > 0 || wereUncounted
        }
        return hasLostWrites ? "Staleness, with lost writes," : "Staleness"
    }

    private var onStaleness: String? {
        guard hasTwins else { return nil }
        guard let cost = repeats.cost else {
            let hasDiverged = repeats.contains { $0.twin?.hasDiverged == true }
            return hasDiverged ? "The cost of staleness is unknown, because a twin diverged." : nil
        }
        switch LossPercent(cost.ratio) {
        case .difference(let ratio, let interval):
            return "\(cause) \(Self.changes(by: ratio))\(LossPercent.text(of: interval))."
        case .bound(let share): return "\(cause) costs less than \(LossPercent.roundedUp(share)) of the loss."
        case .undecided(let interval):
            let ends = [interval.lowerBound, interval.upperBound].map(LossPercent.signed)
            return "\(cause) changes the loss by \(ends[0]) to \(ends[1]) (95% interval)."
        case .single(let ratio): return "\(cause) changes the loss by \(LossPercent.signed(ratio)) in one repeat."
        }
    }

    private var advice: String? {
        let isUndecided = [repeats.price, repeats.cost].contains { change in
            if let change, case .undecided = LossPercent(change.ratio) { true } else { false }
        }
        return isUndecided ? "\(repeatsText) leave this undecided; raise \(Setting("repeats"))." : nil
    }

    // MARK: Divergence

    /// Whether none of these runs has diverged or raised the loss. An absent run has not failed.
    private func trainsWell(_ results: [RunRecord.Repeat.Result?]) -> Bool {
        let initialLoss = config.runs.map { $0.points[0].loss }.max() ?? 0
        return results.compactMap(\.self).allSatisfy { !$0.hasDiverged && ($0.loss ?? initialLoss) <= initialLoss }
    }

    /// Whether runs have diverged although the same steps work with fresh gradients.
    var divergesFromStaleness: Bool {
        config.divergedRuns > 0 && hasTwins && trainsWell(repeats.map(\.twin) + repeats.map(\.oneWorker))
    }

    private var onDivergence: String {
        let fact = "\(subject) diverged in \(config.divergedRuns) of \(repeatsText)"
        if divergesFromStaleness { return "\(fact). \(cause) is the cause: no twin with fresh gradients diverged." }
        if hasTwins { return "\(fact), but training fails without staleness, too." }
        return fact + (trainsWell(repeats.map(\.baseline)) ? "; one worker did not." : ", but one worker fails, too.")
    }
}
