// Orders the repeats that measure the excess loss of N workers, and the control runs. One thread uses this
// code.

import Measurement
import Platform

/// The runs that follow the long runs: repeats with new seeds, and control runs that explain the speed.
///
/// Their number never depends on their results, because repeats that stop when their spread happens to be small give
/// intervals that are too narrow.
struct ExtraRuns {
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
    func seconds(ofRepeats count: Int, of config: Config) -> Double {
        let missing = missingRepeats(upTo: count, of: config)
        return missing == 0 ? 0 : ledger.seconds(ofRepeats: missing, of: config)
    }

    /// A configuration that the budget has left untuned gets none, because its excess loss would be unfair.
    private func missingRepeats(upTo count: Int, of config: Config) -> Int {
        let progress = config.progress
        let lacksTuning = config.plan.isTuned && !progress.isTuned
        guard let made = progress.repeatCount, !lacksTuning else { return 0 }
        return max(0, min(count, config.plan.repeatCount) - made)
    }

    /// Makes the control runs and the first repeats of each algorithm's largest N, the quickest algorithm first.
    func makeFirst(of configs: [Config]) throws {
        let byAlgorithm = configs.grouped(by: \.plan.algorithm)
        let largest = byAlgorithm.compactMap { group in group.max { $0.plan.workers < $1.plan.workers } }
        let pending = largest.filter { lacksControls($0) || missingRepeats(upTo: Self.fewestRepeats, of: $0) > 0 }
        let seconds = pending.map { ledger.secondsOfRun($0, rows: $0.rows) }
        for (config, _) in zip(pending, seconds).sorted(by: { $0.1 < $1.1 }) {
            try makeControls(of: [config])
            if !config.plan.hasGivenRepeats { try makeRepeats(of: [config], upTo: Self.fewestRepeats) }
        }
    }

    /// Makes all control runs, and all repeats that the user has not asked for by their number.
    func makeAll(of configs: [Config]) throws {
        try makeControls(of: configs)
        let pending = configs.filter { !$0.plan.hasGivenRepeats }.sorted { $0.plan.workers > $1.plan.workers }
        for count in Self.levels { try makeRepeats(of: pending, upTo: count) }
    }

    /// Completes the repeats of `configs` to `count`, as far as the budget allows.
    func makeRepeats(of configs: [Config], upTo count: Int) throws {
        var orders: [StudyTrials.RepeatOrder] = []
        for config in configs where missingRepeats(upTo: count, of: config) > 0 {
            // Tuning the single worker may need trials, so the queue runs this closure like a search.
            let addOrder = {
                // A single worker whose trials fail cannot be tuned, and the excess loss would be unfair.
                guard config.single.failure == nil else { return }
                // The queue repeats this closure after each trial of that worker, so the last check follows them all.
                let ordered = orders.map(\.config) + [config]
                try ledger.allow(ordered.reduce(0) { $0 + seconds(ofRepeats: count, of: $1) })
                let stepSize = try stepOfOneWorker(of: config)
                orders.append((config, min(count, config.plan.repeatCount), stepSize))
            }
            try search.queue.complete([(config, addOrder)])
        }
        try ledger.attempt { try ledger.trials.makeRepeats(orders) }
    }

    /// The best step size of one worker for runs as long as those of `config`; nil unless the study tunes both.
    private func stepOfOneWorker(of config: Config) throws -> Double? {
        guard config.plan.isTuned && config.single.plan.isTuned else { return nil }
        // Nearly equal lengths share their trials.
        let rows = RunRecord.areEquallyLong(config.rows, config.single.rows) ? config.single.rows : config.rows
        return try search.tuning(of: config.single, rows: rows).tuning.stepSize
    }

    private func lacksControls(_ config: Config) -> Bool { config.plan.hasControls && config.progress.lacksControls }

    private func makeControls(of configs: [Config]) throws {
        for config in configs where lacksControls(config) {
            try ledger.attempt {
                let rows = min(config.rows, config.plan.epochRows)
                try ledger.allow(Self.epochsOfControls * ledger.secondsOfRun(config, rows: rows))
                try ledger.trials.makeControls(of: config, seconds: Self.shareOfControls * ledger.secondsLeft)
            }
        }
    }
}
