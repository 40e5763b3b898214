// Pools the runs of a staleness study that differ only in their seeds. Any thread may use this code.

import Measurement
import Platform

/// The runs of one algorithm with one worker count, one per seed.
struct StudiedSeries {
    /// The fewest seeds whose times to a loss show how much these vary.
    private static let seedsForTimeToLoss = 3

    /// Never empty.
    let runs: [RunRecord]
    /// The pairs of all seeds.
    let pairs: [RunRecord.Pair]

    init(_ runs: [RunRecord]) {
        self.runs = runs
        // An algorithm that is listed twice gives the same pairs twice, which are no further evidence.
        let bySeed = runs.grouped(by: \.settings.seed).map { same in
            same.map(\.pairs).reduce(into: [[RunRecord.Pair]]()) { if !$0.contains($1) { $0.append($1) } }
        }
        pairs = Array(bySeed.joined().joined())
    }

    /// The series in order of their names' first appearance, and then of N.
    static func all(of records: [RunRecord]) -> [StudiedSeries] {
        records.grouped(by: \.variantName).flatMap { own in
            own.grouped(by: \.settings.workers).map(StudiedSeries.init).sorted { $0.workers < $1.workers }
        }
    }

    var name: String { runs[0].variantName }
    var workers: Int { runs[0].settings.workers }
    /// The name for sentences, such as `asgd at N = 8`.
    var title: String { workers > 1 ? "\(name) at N = \(workers)" : name }

    /// Whether workers often had to wait for a core, so that they overlapped less than on N free cores.
    var lackedCores: Bool { runs.contains(where: \.workersTookTurns) || RunWarnings.wasBusy(during: runs) }

    /// The rows per second, divided by those of one undisturbed worker of the same algorithm.
    var speedUp: MeanRatio? { MeanRatio(speedUps) }

    /// One for each repeat. A run is compared with the table's run of one worker, so the error also covers a difference
    /// between that run and the single workers of the further pairs.
    var speedUps: [Double] {
        runs.flatMap { run -> [Double] in
            let ofPairs = run.pairs.map { pair in
                pair.stale.rowsPerSecond.flatMap { own in pair.oneWorker?.rowsPerSecond.map { own / $0 } }
            }
            return ([ofPairs.first.flatMap(\.self) ?? run.speedUp?.inRowsPerSecond] + ofPairs.dropFirst()).compactMap(
                \.self)
        }
    }

    /// For each seed, how many times as fast as one worker the run reached that worker's final loss. Nil unless there
    /// are enough seeds, and each has a time that is no mere bound.
    var speedUpsToLoss: [Double]? {
        let known = runs.compactMap(\.speedUp).filter { $0.bound == nil && $0.ownLoss == nil }
            .compactMap(\.inTimeToLoss)
        return workers > 1 && known.count == runs.count && known.count >= Self.seedsForTimeToLoss ? known : nil
    }

    /// The mean gradient error. Its standard error is that over the seeds, or that of the sampling for a single seed.
    var gradientError: (value: Double, standardError: Double?)? {
        let errors = runs.compactMap(\.gradientError)
        return SampleMean(errors.map(\.value)).map { ($0.value, $0.standardError ?? errors[0].standardError) }
    }
}

extension Quantity {
    /// `value ± standardError`, rounded to the first digit of the error. Without an error, the value has 3 digits.
    static func estimate(_ value: Double, _ standardError: Double?) -> String {
        // An error that is only rounding would give a long row of digits.
        guard let standardError, standardError > 1e-6 * abs(value), standardError > 0 else {
            return value == 0 ? "0" : number(value, digits: 3)
        }
        if standardError < 1e-6 || max(abs(value), standardError) >= 1e7 {
            return "\(shortest(value, digits: 2)) ± \(shortest(standardError, digits: 1))"
        }
        let text = mean(value, standardError: standardError, digits: 1)
        // A negative value that rounds to 0 needs no sign.
        return Double(text.prefix { $0 != " " }) == 0 ? String(text.trimmingPrefix("-")) : text
    }
}
