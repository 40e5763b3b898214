// Compares N workers with one worker when each has its best step size of a list.

import Measurement
import Platform

/// What a sweep of the step size shows for one algorithm with one worker count.
struct BestSteps {
    /// Staleness counts as harmless if the 95% interval of its cost stays below this share of the loss.
    private static let harmlessCost = 0.01

    /// The algorithm with its other swept values.
    let name: String
    /// The configurations in order of their step sizes. There are at least two.
    let configs: [StudiedConfig]

    /// One for each algorithm and N whose repeats were made with several step sizes.
    static func all(of configs: [StudiedConfig]) -> [BestSteps] {
        let swept = configs.filter { $0.hasBaselines && $0.record.varied?[Setting.stepSize.name] != nil }
        return swept.grouped { "\($0.nameWithoutStepSize) \($0.workers)" }.filter { $0.count > 1 }.map { sweep in
            BestSteps(name: sweep[0].nameWithoutStepSize, configs: sweep.sorted { $0.firstStepSize < $1.firstStepSize })
        }
    }

    var workers: Int { configs[0].workers }

    /// Whether the repeats of all step sizes trained on equally many rows. A stop rule can give each its own length.
    private var areEquallyLong: Bool {
        let epochs = configs.flatMap(\.repeats).filter { !$0.stale.hasDiverged }.compactMap(\.stale.epochs)
        return epochs.allSatisfy { RunRecord.areEquallyLong($0, epochs[0]) }
    }

    /// Whether the step sizes are numbers with the same schedule. Otherwise none is larger than another.
    private var areOrdered: Bool {
        configs.allSatisfy {
            $0.givenStepSize.first != nil && $0.givenStepSize.schedule == configs[0].givenStepSize.schedule
        }
    }

    /// The configuration in which N workers end at the lowest loss; nil if they diverged with every step size, or if
    /// the losses cannot be compared.
    var best: StudiedConfig? { lowest(\.stale.loss) }
    /// The configuration in whose repeats one worker ends at the lowest loss.
    var bestOfOneWorker: StudiedConfig? { lowest(\.baseline?.loss) }

    /// The configuration with the lowest mean of `loss`, among those that have this loss in every repeat.
    private func lowest(_ loss: (RunRecord.Repeat) -> Double?) -> StudiedConfig? {
        guard areEquallyLong else { return nil }
        let means = configs.compactMap { config -> (config: StudiedConfig, loss: Double)? in
            let losses = config.repeats.compactMap(loss)
            guard losses.count == config.repeats.count else { return nil }
            return (config, MeanRatio(losses)?.value ?? .mean(of: losses))
        }
        return means.min { $0.loss < $1.loss }?.config
    }

    /// The loss of N workers at their best step size, over that of one worker at its best.
    var excessLoss: LossChange? {
        guard let best, let bestOfOneWorker else { return nil }
        let losses = zip(best.repeats, bestOfOneWorker.repeats).map { ($0.stale.loss, $1.baseline?.loss) }
        // If only one loss of a pair is 0, their difference has no percentage.
        let hasZeroLoss = losses.contains { ($0 == 0) != ($1 == 0) }
        return hasZeroLoss ? nil : LossChange(losses)
    }

    /// The number of step sizes, from the smallest on, at which staleness is harmless.
    private var harmlessCount: Int {
        configs.prefix { config in
            guard let interval = config.cost?.ratio.interval else { return false }
            return interval.upperBound < 1 + Self.harmlessCost
        }.count
    }

    /// The largest step size up to which staleness is harmless; nil unless the list has a larger one, too.
    var largestHarmless: StudiedConfig? {
        let isBracketed = 0 < harmlessCount && harmlessCount < configs.count
        return areOrdered && isBracketed ? configs[harmlessCount - 1] : nil
    }

    var text: String { [onExcessLoss, onStaleness].compactMap(\.self).joined(separator: " ") }

    /// The sentences on the best step sizes, and on the excess loss at them.
    private var onExcessLoss: String {
        let doubt = configs.contains(where: \.lackedCores) ? " that lacked cores" : ""
        let subject = workers > 1 ? "With \(workers) workers\(doubt), \(name)" : name
        guard areEquallyLong else { return onTarget(of: subject) }
        guard let best else { return "\(subject) diverged at every step size." }
        let reference = workers > 1 ? "one worker's" : "that without delays"
        let single = workers > 1 ? "one worker" : "training without delays"
        let start = "\(subject) does best at step size \(text(ofBest: best))"
        guard let excessLoss, let bestOfOneWorker else {
            return "\(start). Its loss cannot be compared with \(reference)."
        }
        return "\(start), and \(single) at \(text(ofBest: bestOfOneWorker)). "
            + "At these steps, its \(best.lossName) \(ExcessLossVerdict.comparison(excessLoss.ratio, with: reference))."
    }

    /// What can be said if a stop rule has given the step sizes different lengths.
    private func onTarget(of subject: String) -> String {
        let reached = configs.compactMap { config in config.updatesToTarget.map { (config: config, updates: $0) } }
        guard let first = reached.min(by: { $0.updates < $1.updates }) else {
            return "\(subject) trained longer at some step sizes than at others, so their losses cannot be compared."
        }
        return "\(subject) reaches the target soonest at step size \(text(ofBest: first.config)), "
            + "after \(Quantity.count(first.updates)) updates."
    }

    /// The step size, and a remark if a better one may lie beyond the list.
    private func text(ofBest best: StudiedConfig) -> String {
        guard areOrdered else { return best.stepSizeText }
        if best.name == configs[0].name { return best.stepSizeText + " (the smallest tried)" }
        return best.stepSizeText + (best.name == configs[configs.count - 1].name ? " (the largest tried)" : "")
    }

    /// The sentence on the step size up to which staleness is harmless.
    private var onStaleness: String? {
        guard areOrdered, configs[0].repeats[0].twin != nil else { return nil }
        let limit = LossPercent.percent(Self.harmlessCost)
        if let largestHarmless {
            let next = configs[harmlessCount]
            let leastRatio = next.cost?.ratio.interval?.lowerBound ?? 0
            let isNextHarmful = leastRatio > 1 + Self.harmlessCost || next.divergedRuns > 0
            let beyond = isNextHarmful ? "" : "; at \(next.stepSizeText), that is undecided"
            return
                "Staleness costs less than \(limit) of the loss up to step size \(largestHarmless.stepSizeText)\(beyond)."
        }
        let side = harmlessCount == 0 ? "smaller" : "larger"
        return "The list does not bracket the step size at which staleness costs \(limit); add \(side) ones."
    }
}

extension StudiedConfig {
    /// The swept step size, as the user gave it.
    var stepSizeText: String { (runs[0].varied?[Setting.stepSize.name] ?? runs[0].settings.stepSize).printable }

    /// The number with which the swept step size begins, if any, and the rest of it.
    fileprivate var givenStepSize: (first: Double?, schedule: Substring) {
        let number = stepSizeText.prefix { "0123456789.e+-".contains($0) }
        return (Double(number), stepSizeText.dropFirst(number.count))
    }

    /// For sorting: step sizes without a number, such as `auto`, come last.
    fileprivate var firstStepSize: Double { givenStepSize.first ?? .infinity }

    fileprivate var nameWithoutStepSize: String {
        var run = runs[0]
        run.varied?[Setting.stepSize.name] = nil
        return run.variantName
    }
}
