// Orders the repeats that measure the excess loss ("price") of N workers, and the control runs. One thread uses this
// code.

import Measurement
import Platform

/// The repeats and control runs that follow the long runs. Their number never depends on their results, because repeats
/// that stop when their spread happens to be small give intervals that are too narrow.
struct Prices {
    /// The fewest repeats that give a standard error.
    static let fewestRepeats = 2
    /// All configurations get each of these numbers of repeats before any gets the next.
    private static let levels = [fewestRepeats, 4, 8, 16]
    /// The control runs and the gradient error take about as long as this many epochs of their configuration.
    private static let epochsOfControls = 4.0
    /// The control runs of one configuration get at most this share of the time that is left.
    private static let shareOfControls = 1.0 / 3

    let search: LossSearch
    private var ledger: Ledger { search.ledger }

    /// The time of the repeats that a configuration lacks.
    func seconds(ofRepeats count: Int, of line: Line) -> Double {
        let missing = missingRepeats(upTo: count, of: line)
        return missing == 0 ? 0 : ledger.seconds(ofRepeats: missing, of: line)
    }

    /// A configuration that the budget has left untuned gets none, because its excess loss would be unfair.
    private func missingRepeats(upTo count: Int, of line: Line) -> Int {
        let progress = line.progress
        guard let made = progress.repeatCount, progress.isTuned || !line.plan.isTuned else { return 0 }
        return max(0, min(count, line.plan.repeatCount) - made)
    }

    /// Makes the control runs and the first repeats of each algorithm's largest N, the quickest algorithm first.
    func makeFirst(of lines: [Line]) throws {
        let largest = lines.grouped(by: \.plan.algorithm).compactMap { $0.max { $0.plan.workers < $1.plan.workers } }
        let pending = largest.filter { lacksControls($0) || missingRepeats(upTo: Self.fewestRepeats, of: $0) > 0 }
        let seconds = pending.map { ledger.secondsOfRun($0, rows: $0.rows) }
        for (line, _) in zip(pending, seconds).sorted(by: { $0.1 < $1.1 }) {
            try makeControls(of: [line])
            if !line.plan.hasGivenRepeats { try makeRepeats(of: [line], upTo: Self.fewestRepeats) }
        }
    }

    /// Makes all control runs, and all repeats that the user has not asked for by their number.
    func makeAll(of lines: [Line]) throws {
        try makeControls(of: lines)
        let pending = lines.filter { !$0.plan.hasGivenRepeats }.sorted { $0.plan.workers > $1.plan.workers }
        for count in Self.levels { try makeRepeats(of: pending, upTo: count) }
    }

    /// Completes the repeats of `lines` to `count`, as far as the budget allows.
    func makeRepeats(of lines: [Line], upTo count: Int) throws {
        var orders: [StudyTrials.RepeatOrder] = []
        for line in lines where missingRepeats(upTo: count, of: line) > 0 {
            let order = {
                // A single worker whose trials fail cannot be tuned, and the excess loss would be unfair.
                guard line.single.failure == nil else { return }
                // The queue repeats this closure after each trial of that worker, so the last check follows them all.
                let ordered = orders.map(\.line) + [line]
                try ledger.allow(ordered.reduce(0) { $0 + seconds(ofRepeats: count, of: $1) })
                let stepSize = try stepOfOneWorker(of: line)
                orders.append((line, min(count, line.plan.repeatCount), stepSize))
            }
            try search.queue.complete([(line, order)])
        }
        try ledger.attempt { try ledger.trials.makeRepeats(orders) }
    }

    /// The best step size of one worker for runs as long as those of `line`; nil unless the study tunes both.
    private func stepOfOneWorker(of line: Line) throws -> Double? {
        guard line.plan.isTuned && line.single.plan.isTuned else { return nil }
        // Nearly equal lengths share their trials.
        let rows = RunRecord.areEquallyLong(line.rows, line.single.rows) ? line.single.rows : line.rows
        return try search.tuning(of: line.single, rows: rows).tuning.stepSize
    }

    private func lacksControls(_ line: Line) -> Bool { line.plan.hasControls && line.progress.lacksControls }

    private func makeControls(of lines: [Line]) throws {
        for line in lines where lacksControls(line) {
            try ledger.attempt {
                let rows = min(line.rows, line.plan.epochRows)
                try ledger.allow(Self.epochsOfControls * ledger.secondsOfRun(line, rows: rows))
                try ledger.trials.makeControls(of: line, seconds: Self.shareOfControls * ledger.secondsLeft)
            }
        }
    }
}
