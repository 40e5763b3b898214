// Orders the repeats that measure the price of N workers, and the control runs. One thread uses this code.

import Measurement

/// The extra runs of the long runs. Their number never depends on their results, because repeats that stop when their
/// spread happens to be small give intervals that are too narrow.
struct Prices {
    /// All lines get each of these numbers of repeats before any gets the next. Two are the fewest with an error.
    static let levels = [2, 4, 8, 16]
    /// The control runs and the gradient error take about as long as this many epochs of their line.
    private static let epochsOfControls = 4.0
    /// The control runs of one line get at most this share of the time that is left.
    private static let shareOfControls = 1.0 / 3

    let search: LossSearch
    private var ledger: Ledger { search.ledger }

    /// The time of the repeats that a line lacks.
    func seconds(ofRepeats count: Int, of line: Line) -> Double {
        let missing = missingRepeats(upTo: count, of: line)
        return missing == 0 ? 0 : ledger.seconds(ofRepeats: missing, of: line)
    }

    /// A line that the budget has left untuned gets none, because its price would be unfair.
    private func missingRepeats(upTo count: Int, of line: Line) -> Int {
        let progress = line.progress
        guard let made = progress.repeatCount, progress.isTuned || !line.plan.isTuned else { return 0 }
        return max(0, min(count, line.plan.repeatCount) - made)
    }

    /// Completes the repeats of `lines` to `count`, as far as the budget allows.
    func makeRepeats(of lines: [Line], upTo count: Int) throws {
        var orders: [StudyTrials.RepeatOrder] = []
        for line in lines where missingRepeats(upTo: count, of: line) > 0 {
            try ledger.attempt {
                let stepSize = try stepOfBaseline(of: line)
                try ledger.allow((orders.map(\.line) + [line]).reduce(0) { $0 + seconds(ofRepeats: count, of: $1) })
                orders.append((line, min(count, line.plan.repeatCount), stepSize))
            }
        }
        try ledger.attempt { try ledger.trials.makeRepeats(orders) }
    }

    /// The best step size of one worker for runs as long as those of `line`; nil unless the study tunes both.
    private func stepOfBaseline(of line: Line) throws -> Double? {
        guard line.plan.isTuned && line.single.plan.isTuned else { return nil }
        // Nearly equal lengths share their trials.
        let rows = RunRecord.areEquallyLong(line.rows, line.single.rows) ? line.single.rows : line.rows
        return try search.tuning(of: line.single, rows: rows).tuning.stepSize
    }

    func makeControls(of lines: [Line]) throws {
        for line in lines where line.plan.hasControls && line.progress.lacksControls {
            try ledger.attempt {
                let rows = min(line.rows, line.plan.epochRows)
                try ledger.allow(Self.epochsOfControls * ledger.secondsOfRun(line, rows: rows))
                try ledger.trials.makeControls(of: line, seconds: Self.shareOfControls * ledger.secondsLeft)
            }
        }
    }
}
