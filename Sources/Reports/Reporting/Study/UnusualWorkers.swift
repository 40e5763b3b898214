// Finds the workers whose tau stands out. The mean and the percentiles over all updates can hide them, because a slow
// worker makes few of the updates.

import Measurement
import Platform

/// The workers of some runs whose mean tau is far above or far below that of a typical worker.
struct UnusualWorkers {
    private typealias Worker = (id: Int, mean: Double, updates: Double)

    /// A worker's first updates are fresher than its later ones, and a short run may end before its first one.
    /// So a low mean, or a lack of updates, counts only if a typical worker has made this many.
    private static let fewestUpdates = 10.0
    private static let mostNamed = 3

    /// The median of the workers' means.
    private let typical: Double
    /// The worker that differs most comes first.
    private let unusual: [Worker]
    /// The workers that were so slow that the runs ended before their first update.
    private let silent: [Int]
    private let workerCount: Int

    /// The runs differ only in their seeds.
    init(of runs: [StalenessSummary]) {
        let all = runs.flatMap { run in run.perWorker.enumerated().map { (id: run.id(ofWorker: $0), delays: $1) } }
        let workers = all.grouped(by: \.id).map { seeds -> Worker in
            let updates = seeds.reduce(0) { $0 + Double($1.delays.count) }
            let sum = seeds.reduce(0) { $0 + $1.delays.mean * Double($1.delays.count) }
            return (seeds[0].id, sum / max(1, updates), updates)
        }
        let active = workers.filter { $0.updates > 0 }
        let typical = Self.lowerMedian(of: active.map(\.mean))
        let isLong = Self.lowerMedian(of: active.map(\.updates)) >= Self.fewestUpdates * Double(runs.count)
        let high = active.filter { Self.isFar($0.mean, above: typical) }.sorted { $0.mean > $1.mean }
        let low = active.filter { isLong && Self.isFar(typical, above: $0.mean) }.sorted { $0.mean < $1.mean }
        // A sample can miss a worker, and so can a count of only the time in which all workers trained.
        let isCounted = isLong && runs.allSatisfy { $0.method == .exact && $0.whileAllWork != true }
        self.typical = typical
        unusual = high.isEmpty ? low : high
        silent = workers.filter { isCounted && $0.updates == 0 }.map(\.id)
        workerCount = workers.count
    }

    private static func lowerMedian(of values: [Double]) -> Double {
        values.isEmpty ? 0 : values.sorted()[(values.count - 1) / 2]
    }

    /// Whether `tau` is over twice `other`. The added 1 keeps a difference of one update from counting if tau is small.
    private static func isFar(_ tau: Double, above other: Double) -> Bool { tau > 2 * other + 1 }

    /// Sentences that begin in lower case. Empty if no worker stands out.
    var sentences: [String] {
        let onSilent = silent.isEmpty ? nil : "\(Self.subject(silent)) had no update applied before the run ended."
        return [onUnusual, onSilent].compactMap(\.self)
    }

    private var onUnusual: String? {
        let means = unusual.map(\.mean).sorted()
        if means.isEmpty { return nil }
        let range = [means[0], means[means.count - 1]].map { Quantity.rounded($0) }.distinct.joined(separator: " to ")
        let subject = Self.subject(unusual.map(\.id)) + (unusual.count == 1 ? " stands" : " stand")
        let other = workerCount == 2 ? "the other worker" : "a typical worker"
        return "\(subject) out with a mean tau of \(range); \(other) has \(Quantity.rounded(typical))."
    }

    private static func subject(_ ids: [Int]) -> String {
        let rest = ids.count > mostNamed ? ["\(ids.count - mostNamed) more"] : []
        return (ids.count == 1 ? "worker " : "workers ") + (ids.prefix(mostNamed).map { "\($0)" } + rest).listed("and")
    }
}
