// Estimates how much the times of two runs of a benchmark differ by chance.

import Glibc
import Measurement
import Platform

/// Estimates the standard error of log(new time / old time) for each row of a benchmark.
///
/// The standard error of a median within one run would be far too small, because successive iterations share their
/// memory, the clock rate and the machine's other load. So the error is the root of the summed squares of these parts:
///
/// - rounds: the spread of the row's medians over the rounds of each run.
/// - scatter: the typical difference between the ratios of adjacent rows, beyond what the rounds explain. It counts as
///   noise, because slower code would change adjacent rows alike.
/// - outlier: signs that only this row was disturbed.
/// - drift: the change in the times of memcpy and of a cache line transfer, which our code does not affect.
/// - floor: a minimum for effects that one run cannot show, such as where its code lies in memory.
struct BenchNoise {
    typealias Pair = (old: BenchTimes.Timing, new: BenchTimes.Timing)

    /// The floor of the standard error: about 3 percent of the time.
    private static let floor = 0.03
    /// For normally distributed numbers, the standard error of the median is this many times that of the mean.
    private static let medianFactor = (Double.pi / 2).squareRoot()
    /// The minimum number of rows for estimating the scatter. With fewer rows, real changes would be mistaken for
    /// scatter.
    private static let leastRowsForScatter = 8
    /// A collective's memcpy time is ignored below this size, because a single short memcpy mostly measures the clock.
    private static let leastCopyBytes = 16 << 10

    /// How the machine itself changed, as new time / old time; nil if unknown, or if the runs used different CPUs.
    let copyTimeRatio: Double?
    let latencyRatio: Double?
    private let pairs: [Pair]
    /// The logarithm of each row's time ratio. `copyChanges` has the same for the memcpy that was timed with the row.
    private let changes: [Double]
    private let copyChanges: [Double]
    /// The standard deviation of `changes`, estimated from adjacent rows; nil if there are too few rows.
    private let scatter: Double?
    /// For each row, the part of its error that the spread over the rounds causes.
    private let roundErrors: [RatioError.Part]
    /// The part of the scatter that the rounds do not explain.
    private let extraScatter: Double
    /// For each row, the previous and the next row that differ from it only in their size or tensor.
    private let relatives: [[Int]]

    init(_ pairs: [Pair], old: BenchTimes, new: BenchTimes) {
        self.pairs = pairs
        changes = pairs.map { log($0.new.seconds / $0.old.seconds) }
        let adjacentDifferences = zip(changes, changes.dropFirst()).map { abs($0 - $1) }
        // For independent normal numbers a and b, the median of |a - b| is 0.954 standard deviations.
        scatter = pairs.count < Self.leastRowsForScatter ? nil : adjacentDifferences.median.map { $0 / 0.954 }
        roundErrors = pairs.map { Self.error(ofRounds: [$0.old, $0.new].map { $0.roundSeconds.map(log) }) }
        let explained = roundErrors.map(\.standardError).median ?? 0
        extraScatter = scatter.map { max(0, $0 * $0 - explained * explained).squareRoot() } ?? 0
        var relatives = pairs.map { _ in [Int]() }
        for series in Dictionary(grouping: pairs.indices, by: { pairs[$0].new.subject.series }).values {
            for (a, b) in zip(series, series.dropFirst()) {
                relatives[a].append(b)
                relatives[b].append(a)
            }
        }
        self.relatives = relatives
        let isSameMachine = old.usesSameCPUs(as: new)
        // Another method of timing changes memcpy's time, too, so that says nothing about the machine.
        // The old rate divided by the new one is the new time divided by the old one.
        let copyRatios = pairs.map {
            isSameMachine && $0.old.method == $0.new.method
                ? Self.ratio($0.old.copyBytesPerSecond, $0.new.copyBytesPerSecond) : nil
        }
        let typical = copyRatios.compactMap(\.self).median
        copyTimeRatio = typical
        copyChanges = zip(pairs, copyRatios).map { pair, copy in
            let isCollective = pair.new.subject.algorithm != nil
            let isPrecise = !isCollective || pair.new.subject.bytes >= Self.leastCopyBytes
            return log((isPrecise ? copy : typical) ?? 1)
        }
        let latency =
            Self.ratio(new.cacheLineSeconds, old.cacheLineSeconds)
            ?? Self.ratio(new.pingPongSeconds, old.pingPongSeconds)
        latencyRatio = isSameMachine ? latency : nil
    }

    /// The logarithm of the median time ratio of all rows.
    var shift: Double { changes.midpointMedian ?? 0 }

    func error(ofRow row: Int) -> RatioError {
        // Use the memcpy of the adjacent rows, too. They ran at about the same time, and so under the same load.
        let copy = (row - 1...row + 1).filter(pairs.indices.contains).map { abs(copyChanges[$0]) }.max() ?? 0
        // Use a third of the number of rows as the degrees of freedom. The scatter is a median of absolute differences,
        // which needs about three times as many samples as a standard deviation to be equally precise.
        let scatter = RatioError.Part(source: .scatter, standardError: extraScatter, freedom: Double(pairs.count) / 3)
        return RatioError(
            parts: [roundErrors[row], scatter, .init(source: .outlier, standardError: outlier(row))]
                + common(copy: copy))
    }

    /// The error of `shift`. Disturbances of single rows average out, but those of whole rounds or runs do not.
    var errorOfShift: RatioError {
        guard pairs.count > 1 else { return error(ofRow: 0) }
        let runs = [Self.meanLogTimes(of: pairs.map(\.old)), Self.meanLogTimes(of: pairs.map(\.new))]
        let rounds = Self.error(ofRounds: runs)
        // If there are too few rows to estimate the scatter, prefer the spread of the rounds to the spread of the rows.
        let hasRounds = runs.allSatisfy { !$0.isEmpty }
        let spread: Double =
            if scatter != nil { extraScatter } else if hasRounds { 0 } else { Self.variance(changes).squareRoot() }
        let ofRows = RatioError.Part(
            source: .scatter, standardError: Self.medianFactor * spread / Double(pairs.count).squareRoot(),
            freedom: scatter == nil ? Double(pairs.count - 1) : Double(pairs.count) / 3)
        // The rounds' error was estimated from means over the rows. `shift` is a median over the rows, which is less
        // precise.
        let ofRounds = RatioError.Part(
            source: .rounds, standardError: Self.medianFactor * rounds.standardError, freedom: rounds.freedom)
        return RatioError(parts: [ofRounds, ofRows] + common(copy: log(copyTimeRatio ?? 1)))
    }

    /// For each round of one run, the mean of log(time) over the rows that have several rounds.
    private static func meanLogTimes(of timings: [BenchTimes.Timing]) -> [Double] {
        let rows = timings.map(\.roundSeconds).filter { $0.count > 1 }
        let roundCount = rows.map(\.count).min() ?? 0
        return (0..<roundCount).map { round in rows.reduce(0) { $0 + log($1[round]) } / Double(rows.count) }
    }

    /// The parts of the error that all rows share: drift and floor. If a reference time, such as that of memcpy, has
    /// changed by c, the drift is c / 2. This is the standard error of the mean of two values that differ by c.
    private func common(copy: Double) -> [RatioError.Part] {
        [
            .init(source: .drift, standardError: hypot(copy, log(latencyRatio ?? 1)) / 2),
            .init(source: .floor, standardError: Self.floor),
        ]
    }

    /// The extra error of a row that seems to have been disturbed on its own. There are two signs of this:
    /// - The row's median time changed, but its minimum did not. Slower code would change both.
    /// - The row changed, but the neighbouring sizes did not. An unlucky memory layout can double the time of a single
    ///   size. This sign is used only for runs without rounds.
    ///
    /// The result is at most 10 times the scatter, because such disturbances are unlikely if all other rows agree
    /// closely.
    private func outlier(_ row: Int) -> Double {
        let (old, new) = pairs[row]
        let change = changes[row]
        let medianOnlyChange = Self.ratio(new.minimumSeconds, old.minimumSeconds).map { abs(change - log($0)) / 2 } ?? 0
        guard let scatter else { return medianOnlyChange }
        // The largest change of a neighbour in the same direction as the row's own, and at least 0.
        let neighboursChange = relatives[row].map { change > 0 ? changes[$0] : -changes[$0] }.max().map { max($0, 0) }
        let hasRounds = !old.roundSeconds.isEmpty && !new.roundSeconds.isEmpty
        let isolatedChange = hasRounds ? 0 : neighboursChange.map { abs(change) / 2 - $0 } ?? 0
        return min(max(medianOnlyChange, isolatedChange), 10 * scatter)
    }

    /// The error of the difference between the medians of two runs. `runs` has the logarithms of each run's round
    /// times.
    private static func error(ofRounds runs: [[Double]]) -> RatioError.Part {
        let medians = runs.filter { $0.count > 1 }.map { run -> (variance: Double, count: Int) in
            var rounds = run.sorted()
            // Drop one round if it is far slower than all others. It was disturbed, and it has not moved the median.
            let last = rounds.count - 1
            if last >= 4, rounds[last] - rounds[last - 1] > 3 * (rounds[last - 1] - rounds[0]) { rounds.removeLast() }
            return (medianFactor * medianFactor * variance(rounds) / Double(rounds.count), rounds.count)
        }
        let error = WelchError(medians)
        return .init(source: .rounds, standardError: error.standardError, freedom: error.freedom)
    }

    private static func variance(_ values: [Double]) -> Double {
        let mean = values.reduce(0, +) / Double(values.count)
        return values.reduce(0) { $0 + ($1 - mean) * ($1 - mean) } / Double(values.count - 1)
    }

    /// a / b; nil if either is unknown.
    private static func ratio(_ a: Double?, _ b: Double?) -> Double? { a.flatMap { a in b.map { a / $0 } } }
}
