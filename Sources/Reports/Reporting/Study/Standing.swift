// Decides whether the workers of one algorithm reach the target sooner than the best single worker, and says so.

import Measurement
import Platform

/// The verdict on one configuration with several workers: whether it beats the best single worker.
struct Standing {
    /// From best to worst. `level` means about as fast as the single worker.
    enum Outcome: Comparable { case sooner, undecided, level, later }

    let config: StudiedConfig
    /// The time of the best single worker to the target, over that of these workers.
    let speedUp: MeasuredRatio
    /// Whether even the longest trials of these workers ended before they reached the target.
    ///
    /// The rows and the time that they need are then only lower bounds. `speedUp` divides by that time, so it is an
    /// upper bound. A speed-up of at most 0.5 is reported as its inverse: they take "over 2 times" as long.
    let missedTarget: Bool
    let outcome: Outcome

    /// The best standing of each algorithm that has a time to the target with several workers, the best first.
    static func all(of configs: [StudiedConfig]) -> [Standing] {
        ranked(configs).grouped(by: \.config.name).map { $0[0] }
    }

    /// The standing of each configuration, the best first. A configuration that clearly pays comes before a less
    /// certain one with a higher value, because it answers the question.
    static func ranked(_ configs: [StudiedConfig]) -> [Standing] {
        configs.compactMap(Standing.init).sorted { a, b in
            if a.outcome != b.outcome { return a.outcome < b.outcome }
            if a.speedUp.value != b.speedUp.value { return a.speedUp.value > b.speedUp.value }
            return a.config.title < b.config.title
        }
    }

    private init?(_ config: StudiedConfig) {
        guard config.workers > 1, let timeToTarget = config.timeToTarget, let speedUp = timeToTarget.speedUp else {
            return nil
        }
        self.config = config
        self.speedUp = speedUp
        missedTarget = timeToTarget.own.isLowerBound
        outcome =
            if missedTarget {
                speedUp.value < 1 ? .later : .undecided
            } else if speedUp.isClear {
                speedUp.value > 1 ? .sooner : .later
            } else {
                speedUp.isNearOne ? .level : .undecided
            }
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
        case .level: "\(workers) take as long as one worker, within \(speedUp.boundInPercent) percent."
        case .later: "\(workers) take \(times) as long as one worker."
        case .undecided:
            "It is undecided whether \(workers) reach the target sooner than one, because \(doubt.why). \(doubt.remedy)."
        }
    }

    /// Why the outcome is undecided, and what would decide it.
    private var doubt: (why: String, remedy: String) {
        let largerBudget = "A larger \(Setting("budget")) may decide it"
        let lacksTrials = config.race?.lacksTrials == true
        let lacksSeeds = lacksTrials || config.race?.lacksSeeds == true
        if missedTarget {
            let remedy = lacksTrials ? largerBudget : "More \(Setting.epochs) allow longer ones"
            return ("their longest runs ended before the target", remedy)
        }
        // An uncertainty of 1 stands for no error.
        let uncertaintyOfRows = config.timeToTarget?.rowsNeeded.uncertainty ?? 1
        let uncertaintyOfSpeed = config.speedOverBaseline?.uncertainty ?? 1
        if uncertaintyOfRows > uncertaintyOfSpeed {
            let otherSeeds = "To decide it, see whether studies with other values of \(Setting.seed) agree"
            return ("the rows that they need vary too much between seeds", lacksSeeds ? largerBudget : otherSeeds)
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
