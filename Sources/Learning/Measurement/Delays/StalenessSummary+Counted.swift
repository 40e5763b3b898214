// Summarises delays that are all in memory. Time and memory follow their number, however many workers there are.

internal import Platform

extension StalenessSummary {
    /// A number of updates with the same staleness.
    package typealias Delay = (tau: UInt64, count: UInt64)

    /// Summarises the delays that `ofWorker` lists for each worker. `ids` has the workers' numbers in their log.
    init(workers ids: [Int], ofWorker: (_ rank: Int) -> [Delay]) {
        let all = StalenessRecorder()
        let perWorker = ids.indices.map { rank in
            let delays = ofWorker(rank)
            for delay in delays { all.record(delay.tau, count: delay.count) }
            return Distribution(delays, rank: rank)
        }
        // A recorder for each worker would take too much memory, so use one for all, and then replace `perWorker`.
        self.init(method: .exact, every: 1, recorders: [all])
        self.perWorker = perWorker
        workerIDs = ids.elementsEqual(ids.indices) ? nil : ids
    }

    /// The number by which the user knows the worker at this place of `perWorker`.
    package func id(ofWorker rank: Int) -> Int { workerIDs?.dropFirst(rank).first ?? rank }
}

/// Counts how often each delay occurs. It serves one worker after the other, so its table exists only once.
struct DelayTally {
    private var small = [UInt64](repeating: 0, count: Int(StalenessRecorder.exactValues))
    private var large: [UInt64: UInt64] = [:]

    mutating func add(_ tau: UInt64, count: UInt64 = 1) {
        if tau < StalenessRecorder.exactValues { small[Int(tau)] += count } else { large[tau, default: 0] += count }
    }

    /// Returns the delays since the last call, in no particular order.
    mutating func drain() -> [StalenessSummary.Delay] {
        var delays: [StalenessSummary.Delay] = large.map { ($0.key, $0.value) }
        large = [:]
        for tau in small.indices where small[tau] > 0 {
            delays.append((UInt64(tau), small[tau]))
            small[tau] = 0
        }
        return delays
    }
}

extension RunRecord.Settings {
    /// N; nil for the record of a log that names no workers.
    package var knownWorkers: Int? { workers > 0 ? workers : nil }
}

extension StalenessSummary.Distribution {
    /// The same distribution as a `StalenessRecorder` gives, without its table of 2,048 counters.
    package init(_ delays: [StalenessSummary.Delay], rank: Int) {
        self.rank = rank
        var sum: UInt64 = 0
        for delay in delays {
            count &+= delay.count
            sum &+= delay.tau &* delay.count
            max = Swift.max(max, delay.tau)
        }
        guard count > 0 else { return }
        mean = Double(sum) / Double(count)
        var counts: [UInt64: UInt64] = [:]
        for delay in delays {
            let bucket = StalenessRecorder.bucketEnd(Swift.min(delay.tau, StalenessRecorder.largestTrackable))
            // Large values share a bucket. It is named by its upper edge, or by the maximum if that is lower.
            counts[Swift.min(bucket, max), default: 0] &+= delay.count
        }
        histogram = counts.sorted { $0.key < $1.key }.map { [$0.key, $0.value] }
        p50 = value(atPercentile: 50)
        p90 = value(atPercentile: 90)
        p99 = value(atPercentile: 99)
    }

    /// The smallest value that at least this percentage of the updates do not exceed.
    private func value(atPercentile percent: Double) -> UInt64 {
        // The histogram has pairs [tau, count].
        guard let index = histogram.quantile(percent / 100, weight: { Double($0[1]) }) else { return max }
        return histogram[index][0]
    }
}
