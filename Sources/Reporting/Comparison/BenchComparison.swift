// Compares the times of two runs of a benchmark, row by row. Any thread may use it.

import Glibc
package import Platform

/// The result of `relaxed bench compare`.
package struct BenchComparison: Sendable {
    package enum Verdict: String, Codable, Sendable {
        /// The change exceeds both the threshold and the noise.
        case slower, faster
        /// The change exceeds the threshold, but not the noise.
        case unclear
        case same
    }

    /// One operation at one size in both runs.
    package struct Row: JSONRecord, Sendable {
        package let subject: BenchSubject
        package let oldSeconds: Double
        package let newSeconds: Double
        /// The standard error of the logarithm of `timeRatio`.
        let relativeError: Double
        /// The largest `timeRatio` that noise explains.
        package let noiseRatio: Double
        package let verdict: Verdict

        /// The new median time divided by the old one.
        package var timeRatio: Double { newSeconds / oldSeconds }
        package var standardError: Double { timeRatio * relativeError }

        package var json: JSONObject {
            [
                "algorithm": subject.algorithm, "mailbox": subject.mailbox, "codec": subject.codec,
                "operation": subject.operation, "tensor": subject.tensor, "workers": subject.workers,
                "bytes": subject.bytes, "oldSeconds": oldSeconds, "newSeconds": newSeconds, "timeRatio": timeRatio,
                "timeRatioStandardError": standardError, "noiseRatio": noiseRatio, "verdict": verdict,
            ]
        }
    }

    /// The rows that both records have, in the order of the new one. Never empty.
    package let rows: [Row]
    package let onlyOld: Int
    package let onlyNew: Int
    /// The time of memcpy and of a cache line between workers, new / old; nil if unknown or not comparable.
    package let copyTimeRatio: Double?
    package let latencyRatio: Double?
    /// The settings that differ between the runs, such as `placement: compact, then scatter`.
    package let differences: [String]

    package var medianTimeRatio: Double { BenchNoise.median(rows.map(\.timeRatio)) ?? 1 }
    package var medianNoiseRatio: Double { BenchNoise.median(rows.map(\.noiseRatio)) ?? 1 }

    /// `threshold` is the share by which a time may grow, such as 0.1.
    ///
    /// Throws unless both are records of `relaxed bench` on the same clock, with at least one row in common.
    package init(old oldRecord: StoredRecord, new newRecord: StoredRecord, threshold: Double) throws(InputError) {
        let (old, new) = (try Self.times(of: oldRecord), try Self.times(of: newRecord))
        guard old.clock == new.clock else {
            throw InputError(
                at: newRecord.path, found: "times of the \(new.clock) clock",
                expected: "the \(old.clock) clock, as in \(oldRecord.path)")
        }
        // A subject that a record has several times is matched in order.
        var waiting = Dictionary(grouping: old.timings.reversed(), by: \.subject)
        let pairs = new.timings.compactMap { timing in waiting[timing.subject]?.popLast().map { (old: $0, new: timing) }
        }
        guard !pairs.isEmpty else {
            func text(_ subject: BenchSubject) -> String { "\(subject.name) at \(Quantity.bytes(subject.bytes))" }
            throw InputError(
                at: newRecord.path, found: "rows such as \(text(new.timings[0].subject))",
                expected: "a row in common with \(oldRecord.path), such as \(text(old.timings[0].subject))")
        }
        let noise = BenchNoise(pairs, old: old, new: new)
        let z = BenchNoise.standardErrors(rows: pairs.count)
        // Virtual time is exact, except that it includes the real time of codecs.
        let isExact = old.clock == "virtual"
        rows = pairs.enumerated().map { index, pair in
            let error = isExact && pair.new.subject.codec == nil ? 0 : noise.standardError(ofRow: index)
            let ratio = pair.new.seconds / pair.old.seconds
            let (change, noiseRatio) = (max(ratio, 1 / ratio), exp(min(z * error, 100)))
            return Row(
                subject: pair.new.subject, oldSeconds: pair.old.seconds, newSeconds: pair.new.seconds,
                relativeError: error, noiseRatio: noiseRatio,
                verdict: change <= 1 + threshold + 1e-9
                    ? .same : change <= noiseRatio ? .unclear : ratio > 1 ? .slower : .faster)
        }
        (onlyOld, onlyNew) = (old.timings.count - pairs.count, new.timings.count - pairs.count)
        (copyTimeRatio, latencyRatio) = (noise.copyTimeRatio, noise.latencyRatio)
        differences = zip(old.settings, new.settings).filter { $0.value != $1.value }.map {
            "\($0.name): \($0.value ?? "none"), then \($1.value ?? "none")"
        }
    }

    private static func times(of record: StoredRecord) throws(InputError) -> BenchTimes {
        if let times = record.benchTimes, !times.timings.isEmpty { return times }
        throw InputError(
            at: record.path, found: "a record without times of a benchmark",
            expected: "a record of relaxed bench codecs, collectives or mailboxes")
    }
}
