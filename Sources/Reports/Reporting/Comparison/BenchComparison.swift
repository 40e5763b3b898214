// Compares the times of two runs of a benchmark, row by row.

import Glibc
import Measurement
package import Platform

/// The result of `relaxed bench compare`.
package struct BenchComparison: Sendable {
    /// The result for one row, or for the median of all rows.
    package enum Verdict: String, Codable, Sendable {
        /// The change exceeds both the threshold and the noise.
        case slower, faster
        /// Because of the noise, the change may or may not exceed the threshold.
        case unclear
        case same
    }

    /// The overall result of the comparison.
    package enum Conclusion: String, Codable, Sendable {
        /// A row, or all rows together, changed by more than the threshold and the noise.
        case slower, faster
        /// The runs are so noisy that they could hide a slowdown beyond the threshold.
        case inconclusive
        case same
    }

    /// One operation at one size in both runs.
    package struct Row: JSONRecord, Sendable {
        package let subject: BenchSubject
        package let oldSeconds: Double
        package let newSeconds: Double
        /// The standard error of the logarithm of `timeRatio`.
        let relativeError: Double
        /// The largest `timeRatio` that noise alone could explain.
        package let noiseRatio: Double
        /// The source that contributes most to the noise; nil if there is no noise.
        let noiseSource: RatioError.Source?
        package let verdict: Verdict

        /// The new median time divided by the old one.
        package var timeRatio: Double { newSeconds / oldSeconds }
        package var standardError: Double { timeRatio * relativeError }

        package var json: JSONObject {
            [
                "algorithm": subject.algorithm, "mailbox": subject.mailbox, "codec": subject.codec,
                "operation": subject.operation, "tensor": subject.tensor, "workers": subject.workers,
                "distance": subject.distance, "bytes": subject.bytes, "oldSeconds": oldSeconds,
                "newSeconds": newSeconds, "timeRatio": timeRatio,
                "timeRatioStandardError": standardError, "noiseRatio": noiseRatio, "verdict": verdict,
                "bitsPerSecond": subject.bitsPerSecond,
            ]
        }
    }

    /// The rows that occur in both records, in the order of the new record. Never empty.
    package let rows: [Row]
    /// The numbers of rows that occur in only one of the records.
    package let onlyOld: Int
    package let onlyNew: Int
    /// How the machine itself changed between the runs: the new time divided by the old one, for memcpy and for passing
    /// a cache line between workers. Nil if unknown or not comparable.
    package let copyTimeRatio: Double?
    package let latencyRatio: Double?
    /// The settings that differ between the runs, such as `placement: compact, then scatter`.
    package let differences: [String]
    /// Why the comparison may mislead: different methods of timing, and the warnings of both records.
    package let warnings: [String]
    /// What has changed apart from times: errors, the bytes of messages, and rows that have vanished.
    package let changes: [String]

    /// The median of the rows' time ratios. `shiftNoiseRatio` is the largest median that noise could explain, and
    /// `shift` is the verdict on the median.
    package let medianTimeRatio: Double
    package let shiftNoiseRatio: Double
    package let shift: Verdict
    package let conclusion: Conclusion
    /// Why the comparison is inconclusive; nil if it is not.
    package let reason: String?

    /// The fraction by which a time may grow without counting as slower.
    private let threshold: Double

    package static let usualThreshold = 0.1
    /// The accepted probabilities of a false alarm: `rows` for any single row, and `shift` for the median over all
    /// rows.
    private static let falseAlarms = (rows: 0.01, shift: 0.005)
    /// The accepted probability that a row at the threshold is called the same.
    private static let falseEquality = 0.05

    package var medianNoiseRatio: Double { rows.map(\.noiseRatio).median ?? 1 }

    package func count(_ verdict: Verdict) -> Int { rows.count { $0.verdict == verdict } }

    /// The conclusion and its reasons, in one or two lines.
    package var answer: String {
        let factor = Quantity.number(medianTimeRatio, digits: 3)
        let together = "all rows together take \(factor) times as long; judged one by one:\n"
        // The two enums have the same raw values for `slower` and `faster`.
        let medianAgrees = rows.count > 1 && shift.rawValue == conclusion.rawValue && shift != .same
        return "\(conclusion.rawValue): " + (reason.map { $0 + "\n" } ?? (medianAgrees ? together : ""))
            + "\(count(.slower)) of \(Quantity.plural(rows.count, "row")) slower and \(count(.faster)) faster, "
            + "by more than \(Quantity.plain(100 * threshold))% and beyond their noise"
    }

    /// Compares two records. `threshold` is the fraction by which a time may grow, such as 0.1.
    ///
    /// Throws unless both are records of `relaxed bench` on the same clock, with at least one row in common.
    package init(old oldRecord: StoredRecord, new newRecord: StoredRecord, threshold: Double) throws(InputError) {
        let old = try Self.times(of: oldRecord)
        let new = try Self.times(of: newRecord)
        guard old.clock == new.clock else {
            throw InputError(
                at: newRecord.path, found: "times of the \(new.clock) clock",
                expected: "the \(old.clock) clock, as in \(oldRecord.path)")
        }
        // If a record has the same operation and size several times, the occurrences are paired in order.
        var unpaired = Dictionary(grouping: old.timings.reversed(), by: \.subject)
        let pairs = new.timings.compactMap { timing in
            unpaired[timing.subject]?.popLast().map { (old: $0, new: timing) }
        }
        guard !pairs.isEmpty else {
            throw InputError(
                at: newRecord.path, found: "rows such as \(new.timings[0].subject.nameAndSize)",
                expected: "a row in common with \(oldRecord.path), such as \(old.timings[0].subject.nameAndSize)")
        }
        self.threshold = threshold
        let noise = BenchNoise(pairs, old: old, new: new)
        // `noiseRatio` allows for a false alarm in any of the rows. Equality needs no such allowance.
        func verdict(_ ratio: Double, noiseRatio: Double, _ error: RatioError) -> Verdict {
            switch TimeRatio(ratio, noise: noiseRatio).verdict(tolerance: threshold) {
            case .slower: return .slower
            case .faster: return .faster
            case .equal, .undecided:
                let single = TimeRatio(ratio, noise: error.limit(probability: Self.falseEquality).ratio)
                return single.verdict(tolerance: threshold) == .equal ? .same : .unclear
            }
        }
        // Virtual time is exact, except that it includes the real time of codecs.
        let areExact = pairs.map { old.clock == "virtual" && $0.new.subject.codec == nil }
        let rows = pairs.enumerated().map { index, pair in
            let error = areExact[index] ? RatioError() : noise.error(ofRow: index)
            let limit = error.limit(probability: Self.falseAlarms.rows / Double(pairs.count))
            return Row(
                subject: pair.new.subject, oldSeconds: pair.old.seconds, newSeconds: pair.new.seconds,
                relativeError: error.standardError, noiseRatio: limit.ratio, noiseSource: limit.source,
                verdict: verdict(pair.new.seconds / pair.old.seconds, noiseRatio: limit.ratio, error))
        }
        let shiftError = areExact.contains(false) ? noise.errorOfShift : RatioError()
        let shiftLimit = shiftError.limit(probability: Self.falseAlarms.shift)
        let shift = verdict(exp(noise.shift), noiseRatio: shiftLimit.ratio, shiftError)
        self.rows = rows
        medianTimeRatio = exp(noise.shift)
        shiftNoiseRatio = shiftLimit.ratio
        self.shift = shift

        let verdicts = rows.map(\.verdict) + [shift]
        let possiblySlower = rows.filter { $0.verdict == .unclear && $0.timeRatio > 1 + threshold }
        let doubtful = possiblySlower.max { $0.timeRatio < $1.timeRatio }
        let roundingAllowance = 1e-9
        let couldHideShift = shiftLimit.ratio > 1 + threshold + roundingAllowance && shift != .faster
        if verdicts.contains(.slower) {
            conclusion = .slower
            reason = nil
        } else if couldHideShift || doubtful != nil {
            let (ratio, source) = couldHideShift ? shiftLimit : (doubtful?.noiseRatio ?? 1, doubtful?.noiseSource)
            conclusion = .inconclusive
            reason =
                "noise could hide a factor of \(Quantity.number(ratio, digits: 3)) in \(couldHideShift ? "all rows" : "a row"), "
                + "because " + Self.explanation(source ?? .floor)
        } else {
            conclusion = verdicts.contains(.faster) ? .faster : .same
            reason = nil
        }
        onlyOld = old.timings.count - pairs.count
        onlyNew = new.timings.count - pairs.count
        copyTimeRatio = noise.copyTimeRatio
        latencyRatio = noise.latencyRatio
        differences = old.differences(to: new)
        let methodWarning = pairs.first { $0.old.method != $0.new.method }.map {
            "the records were timed by different methods (\($0.old.method), then \($0.new.method)), so a change may "
                + "come from the benchmark, and not from the code that it times"
        }
        warnings =
            [methodWarning].compactMap(\.self) + (oldRecord.content.warnings ?? []).map { "in the old record, " + $0 }
            + (newRecord.content.warnings ?? []).map { "in the new record, " + $0 }
        let vanished = old.timings.map(\.subject).distinct.filter { unpaired[$0]?.isEmpty == false }
        changes = pairs.flatMap(Self.changes) + vanished.map { "\($0.nameAndSize) has vanished" }
    }

    /// A line each if a codec's error or the bytes of its messages have changed by more than 1 percent. The error is
    /// estimated from random draws, so it must also have changed by more than 4 standard errors.
    private static func changes(old: BenchTimes.Timing, new: BenchTimes.Timing) -> [String] {
        func line(_ quantity: String, _ before: Double?, _ after: Double?, noise: Double) -> String? {
            guard let before, let after, abs(after - before) > max(0.01 * max(before, after), noise) else { return nil }
            return "\(new.subject.nameAndSize): \(quantity) \(Quantity.plain(before, digits: 3)), "
                + "then \(Quantity.plain(after, digits: 3))"
        }
        // Errors below 1e-13 are the rounding of floats.
        let noise = max(1e-13, 4 * hypot(old.error?.standardError ?? 0, new.error?.standardError ?? 0))
        return [
            line("error", old.error?.value, new.error?.value, noise: noise),
            line("bytes", old.messageBytes, new.messageBytes, noise: 0),
        ].compactMap(\.self)
    }

    private static func explanation(_ source: RatioError.Source) -> String {
        switch source {
        case .rounds: "times vary between rounds; use an idle machine or, in bench, more \(Setting("rounds"))"
        case .scatter: "similar rows have changed differently; repeat both runs on an idle machine"
        case .outlier: "something has disturbed a row; repeat both runs on an idle machine"
        case .drift: "the machine's own speed has changed; repeat both runs on an idle machine"
        case .floor: "even equal programs differ by a few percent; use a larger \(Setting("threshold"))"
        }
    }

    private static func times(of record: StoredRecord) throws(InputError) -> BenchTimes {
        if let times = record.benchTimes, !times.timings.isEmpty { return times }
        throw InputError(
            at: record.path, found: "a record without times of a benchmark",
            expected: "a record of relaxed bench codecs, collectives or mailboxes")
    }
}
