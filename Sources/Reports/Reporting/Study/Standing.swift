// Decides whether the workers of one algorithm reach the target sooner than the best single worker, and says so.

import Measurement
import Platform

/// The best that several workers of one algorithm have achieved.
struct Standing {
    /// From best to worst. `level` means about as fast as the single worker.
    enum Outcome: Comparable { case sooner, undecided, level, later }

    /// The configuration that decides the outcome.
    let line: StudiedLine
    /// The time of the best single worker to the target, over that of these workers.
    let sooner: MeasuredRatio
    let outcome: Outcome

    /// The standing of each algorithm that has a time to the target with several workers, the best first.
    static func all(of lines: [StudiedLine]) -> [Standing] {
        ranked(lines).grouped(by: \.line.name).map { $0[0] }
    }

    /// The standing of each configuration, the best first. A configuration that clearly pays comes before a less
    /// certain one with a higher value, because it answers the question.
    static func ranked(_ lines: [StudiedLine]) -> [Standing] {
        lines.compactMap(Standing.init).sorted {
            ($0.outcome, $1.sooner.value, $0.line.title) < ($1.outcome, $0.sooner.value, $1.line.title)
        }
    }

    private init?(_ line: StudiedLine) {
        guard line.workers > 1, let arrival = line.arrival, let sooner = arrival.sooner else { return nil }
        self.line = line
        self.sooner = sooner
        outcome =
            if arrival.own.isLowerBound {
                sooner.value < 1 ? .later : .undecided
            } else if sooner.isClear {
                sooner.value > 1 ? .sooner : .later
            } else {
                sooner.isNearOne ? .level : .undecided
            }
    }

    /// Whether `sooner` is only an upper bound.
    var isBound: Bool { line.arrival?.own.isLowerBound == true }

    /// A phrase such as `8 workers of asgd`.
    var workers: String {
        "\(line.workers) workers of \(line.label)" + (line.writesInPlace ? " on one shared model" : "")
            + (line.lackedCores ? " (which lacked cores)" : "")
    }

    /// The factor by which these workers are faster or slower, such as `1.8 ± 0.1 times`.
    var times: String {
        (isBound ? "over " + Quantity.shortest(sooner.atLeastOne.value, digits: 2) : Quantity.short(sooner.atLeastOne))
            + " times"
    }

    /// The sentences on this standing alone.
    var text: String {
        switch outcome {
        case .sooner: "\(workers) reach the target \(times) sooner than one worker."
        case .level: "\(workers) take as long as one worker, within \(sooner.boundInPercent) percent."
        case .later: "\(workers) take \(times) as long as one worker."
        case .undecided:
            "It is undecided whether \(workers) reach the target sooner than one, because \(doubt.why). \(doubt.remedy)."
        }
    }

    /// Why the outcome is undecided, and what would decide it.
    private var doubt: (why: String, remedy: String) {
        let larger = "A larger \(Setting("budget")) may decide it"
        let lacksTrials = line.race?.lacksTrials == true
        let lacksSeeds = lacksTrials || line.race?.lacksSeeds == true
        if isBound {
            let remedy = lacksTrials ? larger : "More \(Setting.epochs) allow longer ones"
            return ("their longest runs ended before the target", remedy)
        }
        let rowsVaryMore = line.arrival?.rowsNeeded.uncertainty ?? 1 > line.speedOverBaseline?.uncertainty ?? 1
        if rowsVaryMore {
            let remedy =
                lacksSeeds ? larger : "To decide it, see whether studies with other values of \(Setting.seed) agree"
            return ("the rows that they need vary too much between seeds", remedy)
        }
        let remedy =
            if line.record.isSimulated {
                "More \(Setting("repeats")) would decide it"
            } else if lacksTrials && !line.lackedCores {
                larger
            } else {
                "To decide it, repeat the study on an idle machine"
            }
        return ("their speed varied too much between its timings", remedy)
    }
}
