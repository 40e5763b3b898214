// Estimates how much the times of two runs of a benchmark differ by chance. Any thread may use it.

import Glibc

/// The standard errors of the logarithms of time ratios, new / old.
///
/// The standard error of a median within one run is far too small for this: iterations that follow each other share
/// their memory, the clock rate and the other programs on the machine. So the error has these parts, added in squares:
///
/// - rounds: the spread of the row's medians over the rounds of each run,
/// - scatter: the typical difference between the ratios of adjacent rows. Slower code changes adjacent rows alike,
/// - outlier: signs that the row alone was disturbed,
/// - drift: the change of memcpy and of a cache line's time, which the code does not affect,
/// - a floor for what one run cannot show, such as where its code lies in memory.
struct BenchNoise {
    typealias Pair = (old: BenchTimes.Timing, new: BenchTimes.Timing)

    private static let floor = 0.03
    /// With fewer rows, real changes would count as scatter.
    private static let leastRowsForScatter = 8
    /// Collectives time a single memcpy. Below this size, that mostly measures the clock.
    private static let leastCopyBytes = 16 << 10

    /// The machine's own change, as times new / old; nil if it is unknown, or if the runs used different CPUs.
    let copyTimeRatio: Double?
    let latencyRatio: Double?
    private let pairs: [Pair]
    /// The logarithm of each row's time ratio, and of its memcpy's.
    private let changes: [Double]
    private let copyChanges: [Double]
    private let scatter: Double?
    /// For each row, the previous and the next row that differ from it only in their size or tensor.
    private let relatives: [[Int]]

    init(_ pairs: [Pair], old: BenchTimes, new: BenchTimes) {
        self.pairs = pairs
        changes = pairs.map { log($0.new.seconds / $0.old.seconds) }
        let steps = zip(changes, changes.dropFirst()).map { abs($0 - $1) }
        // The median of |a - b| is 0.954 standard deviations for independent normal numbers.
        scatter = pairs.count < Self.leastRowsForScatter ? nil : Self.median(steps).map { $0 / 0.954 }
        var relatives = pairs.map { _ in [Int]() }
        for series in Dictionary(grouping: pairs.indices, by: { pairs[$0].new.subject.series }).values {
            for (a, b) in zip(series, series.dropFirst()) {
                relatives[a].append(b)
                relatives[b].append(a)
            }
        }
        self.relatives = relatives
        let isSameMachine = old.usesSameCPUs(as: new)
        let copies = pairs.map {
            isSameMachine ? Self.ratio($0.old.copyBytesPerSecond, $0.new.copyBytesPerSecond) : nil
        }
        let typical = Self.median(copies.compactMap(\.self))
        copyTimeRatio = typical
        copyChanges = zip(pairs, copies).map { pair, copy in
            let isPrecise = pair.new.subject.algorithm == nil || pair.new.subject.bytes >= Self.leastCopyBytes
            return log((isPrecise ? copy : typical) ?? 1)
        }
        let latency =
            Self.ratio(new.cacheLineSeconds, old.cacheLineSeconds)
            ?? Self.ratio(new.pingPongSeconds, old.pingPongSeconds)
        latencyRatio = isSameMachine ? latency : nil
    }

    /// A control that has changed by c counts as c / 2, because two estimates of one quantity have half their difference
    /// as their standard error.
    func standardError(ofRow row: Int) -> Double {
        // Adjacent rows ran at about the same time, so their memcpy met the same programs.
        let copy = (row - 1...row + 1).filter(pairs.indices.contains).map { abs(copyChanges[$0]) }.max() ?? 0
        let parts = [
            Self.error(ofRounds: pairs[row].old.roundSeconds), Self.error(ofRounds: pairs[row].new.roundSeconds),
            scatter ?? 0, outlier(row), copy / 2, log(latencyRatio ?? 1) / 2, Self.floor,
        ]
        return parts.reduce(0) { $0 + $1 * $1 }.squareRoot()
    }

    /// Slower code also changes the minimum, whereas another program moves only the median. And without rounds, an
    /// unlucky place in memory can double the time of one size, but not that of the next size, too.
    ///
    /// If all other rows agree closely, neither is likely, so the result is at most 10 times the scatter.
    private func outlier(_ row: Int) -> Double {
        let ((old, new), change) = (pairs[row], changes[row])
        let shape = Self.ratio(new.minimumSeconds, old.minimumSeconds).map { abs(change - log($0)) / 2 } ?? 0
        guard let scatter else { return shape }
        let support = relatives[row].map { change > 0 ? changes[$0] : -changes[$0] }.max().map { max($0, 0) }
        let hasRounds = !old.roundSeconds.isEmpty && !new.roundSeconds.isEmpty
        let alone = hasRounds ? 0 : support.map { abs(change) / 2 - $0 } ?? 0
        return min(max(shape, alone), 10 * scatter)
    }

    /// The number of standard errors that all of `rows` normal errors stay below in at least 99 of 100 comparisons.
    static func standardErrors(rows: Int) -> Double {
        var z = 2.0
        while Double(rows) * erfc(z / 2.0.squareRoot()) / 2 > 0.01 { z += 0.01 }
        return z
    }

    /// The standard error of a median, from the quartiles, which one disturbed round does not change.
    private static func error(ofRounds seconds: [Double]) -> Double {
        guard seconds.count > 1 else { return 0 }
        let (sorted, quarter) = (seconds.sorted(), seconds.count / 4)
        return log(sorted[sorted.count - 1 - quarter] / sorted[quarter]) / Double(sorted.count).squareRoot()
    }

    private static func ratio(_ a: Double?, _ b: Double?) -> Double? { a.flatMap { a in b.map { a / $0 } } }

    static func median(_ values: [Double]) -> Double? {
        values.isEmpty ? nil : values.sorted()[(values.count - 1) / 2]
    }
}
