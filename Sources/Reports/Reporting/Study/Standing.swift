// Decides whether the workers of one algorithm reach the target sooner than the best single worker, and says so.

import Measurement
import Platform

/// The verdict on one configuration: whether it beats the best single worker.
struct Standing {
    /// From best to worst. `same` means about as fast as the single worker.
    enum Outcome: Comparable { case sooner, undecided, same, later }

    static let meaningOfUndecided =
        "undecided: the speed-up lies in this interval, with a confidence of 99% for a gain, or 95% for a loss."

    let config: StudiedConfig
    /// The time of the best single worker to the target, over that of these workers.
    let speedUp: MeasuredRatio
    /// Whether even the longest trials of these workers ended before they reached the target.
    ///
    /// The rows and the time that they need are then only lower bounds. `speedUp` divides by that time, so it is an
    /// upper bound. A speed-up of at most 0.5 is reported as its inverse: they take "over 2 times" as long.
    let missedTarget: Bool
    let outcome: Outcome
    /// The speed-up at another cache-line latency, if it contradicts what the usual timings would have decided.
    let reversedSpeedUp: Double?

    /// The best standing of each algorithm that has a time to the target with several workers, the best first.
    static func all(of configs: [StudiedConfig]) -> [Standing] {
        ranked(configs).grouped(by: \.config.name).map { $0[0] }
    }

    /// The standing of each configuration, the best first. A configuration that clearly pays comes before a less
    /// certain one with a higher value, because it answers the question.
    static func ranked(_ configs: [StudiedConfig]) -> [Standing] {
        configs.filter { $0.workers > 1 }.compactMap(Standing.init).sorted { a, b in
            if a.outcome != b.outcome { return a.outcome < b.outcome }
            if a.speedUp.value != b.speedUp.value { return a.speedUp.value > b.speedUp.value }
            return a.config.title < b.config.title
        }
    }

    /// Nil if the configuration has no time to the target.
    init?(_ config: StudiedConfig) {
        guard let timeToTarget = config.timeToTarget, let speedUp = timeToTarget.speedUp else { return nil }
        self.config = config
        self.speedUp = speedUp
        missedTarget = timeToTarget.own.isLowerBound
        let usual: Outcome =
            if missedTarget {
                speedUp.value < 1 ? .later : .undecided
            } else if speedUp.isClear {
                speedUp.value > 1 ? .sooner : .later
            } else {
                speedUp.isNearOne ? .same : .undecided
            }
        let moved = config.workers > 1 ? OtherDistance(config).map { speedUp.value * $0.factorOfSpeed } : nil
        reversedSpeedUp = moved.flatMap { Self.contradicts($0, usual, of: speedUp) ? $0 : nil }
        outcome = reversedSpeedUp == nil ? usual : .undecided
    }

    /// Whether the speed-up `other` lies outside what `outcome` says about `speedUp`.
    private static func contradicts(_ other: Double, _ outcome: Outcome, of speedUp: MeasuredRatio) -> Bool {
        switch outcome {
        case .sooner: other < 1
        case .later: other > 1
        case .same: max(other, 1 / other) > 1 + Double(speedUp.boundInPercent) / 100
        case .undecided: false
        }
    }

    /// Whether `cell` shows an interval.
    var showsInterval: Bool { outcome == .undecided && !missedTarget && reversedSpeedUp == nil }

    /// The verdict for a table, such as `1.8x ± 0.1 sooner`.
    var cell: String {
        if let reversedSpeedUp { return "undecided: \(factor(speedUp.value)) or \(factor(reversedSpeedUp))" }
        if missedTarget {
            return outcome == .later
                ? "over \(Quantity.bound(1 / speedUp.value)) later"
                : "undecided, at most \(Quantity.bound(speedUp.value)) sooner"
        }
        // Simulated times can differ by less than the last digit shows.
        if abs(speedUp.value - 1) < 0.005 && speedUp.standardError == 0 {
            let isBaseline = config.workers == 1 && config.name == config.timeToTarget?.baseline
            return isBaseline ? "best single worker" : "at the same time"
        }
        let interval = speedUp.testedInterval
        return switch outcome {
        case .sooner: Quantity.times(speedUp) + " sooner"
        case .later: Quantity.times(speedUp.largerOverSmaller) + " later"
        case .same: "same, within \(speedUp.boundInPercent)%"
        case .undecided: "undecided: \(factor(interval.lowerBound)) to \(factor(interval.upperBound))"
        }
    }

    /// A speed-up without its error. Near 1 it has two decimals, so that its side of 1 shows.
    private func factor(_ value: Double) -> String {
        let digits = (1..<2).contains(value) ? 3 : 2
        return (missedTarget ? "at most " : "") + Quantity.rounded(value, digits: digits) + "x"
    }

    /// A phrase such as `8 workers of asgd`.
    var workers: String {
        "\(config.workers) workers of \(config.label)" + (config.writesInPlace ? " on one shared model" : "")
            + (config.lackedCores ? " (which lacked cores)" : "")
    }

    /// The factor by which these workers are faster or slower, such as `1.8 ± 0.1 times`.
    var times: String {
        let factor = speedUp.largerOverSmaller
        if missedTarget { return "over " + Quantity.shortest(factor.value, digits: 2) + " times" }
        return Quantity.short(factor) + " times"
    }

    /// The sentences on this standing alone.
    var text: String {
        switch outcome {
        case .sooner: "\(workers) reach the target \(times) sooner than one worker."
        case .same: "\(workers) take as long as one worker, within \(speedUp.boundInPercent) percent."
        case .later: "\(workers) take \(times) as long as one worker."
        case .undecided:
            "It is undecided whether \(workers) reach the target sooner than one, because \(doubt.why). \(doubt.remedy)."
        }
    }

    /// The largest source of doubt about an undecided outcome, and what would decide it.
    private var doubt: (why: String, remedy: String) {
        let largerBudget = "A larger \(Setting("budget")) may decide it"
        let fixedCores = "To decide it, repeat the study on a machine whose host does not move the cores"
        let lacksTrials = config.race?.lacksTrials == true
        let lacksSeeds = lacksTrials || config.race?.lacksSeeds == true
        if missedTarget && reversedSpeedUp == nil {
            let remedy = lacksTrials ? largerBudget : "More \(Setting.epochs) allow longer ones"
            return ("their longest runs ended before the target", remedy)
        }
        // An uncertainty of 1 stands for no error.
        let uncertaintyOfRows = config.timeToTarget?.rowsNeeded.uncertainty ?? 1
        let uncertaintyOfSpeed = config.speedOverBaseline?.uncertainty ?? 1
        if let other = OtherDistance(config),
            reversedSpeedUp != nil || other.uncertainty > max(uncertaintyOfRows, uncertaintyOfSpeed)
        {
            let usual = "\(factor(speedUp.value)) at a cache-line latency of \(StudyDistance.text(other.usualSeconds))"
            let moved = "\(factor(speedUp.value * other.factorOfSpeed)) at \(StudyDistance.text(other.seconds))"
            return ("their speed-up was \(usual), and \(moved)", fixedCores)
        }
        if uncertaintyOfRows > uncertaintyOfSpeed {
            let otherSeeds = "To decide it, see whether studies with other values of \(Setting.seed) agree"
            return ("the rows that they need vary too much between seeds", lacksSeeds ? largerBudget : otherSeeds)
        }
        if StudyDistance.areMixed(in: config) {
            return ("their speed varied between its timings, and so did the cache-line latency", fixedCores)
        }
        let remedy =
            if config.record.isSimulated {
                "More \(Setting("repeats")) would decide it"
            } else if lacksTrials && !config.lackedCores {
                largerBudget
            } else {
                "To decide it, repeat the study on an idle machine"
            }
        return ("their speed varied too much between its timings", remedy)
    }
}
