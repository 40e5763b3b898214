// Keeps the times of a cache line around a benchmark's rounds, and picks the rounds that count. The main thread uses
// this code.

package import Measurement

/// How the distance between two CPUs has changed, over all rounds of all cases that ran on them.
///
/// The distance is the time that a cache line takes between them. The host of a virtual machine can change it at any
/// time, by moving the cores. The usual distance is the one at which most rounds ran.
package final class DistanceLog {
    /// The rounds of one case.
    package struct Sorted<Round> {
        /// The rounds at the usual distance. If there are none, those at the other distance, or else all.
        package let kept: [Round]
        /// The rounds at the other distance, unless they are the kept ones.
        package var other: [Round] = []
        /// Whether the kept rounds ran at the usual distance, so that they can be compared with other cases.
        package var isComparable = true
    }

    private let watch: CacheLineWatch
    /// For each round, the times of a cache line before and after it.
    private var spans: [LineSpan] = []
    /// A cache of `states`, computed from the first `count` spans.
    private var known: (count: Int, states: DistanceStates?) = (0, nil)

    package var cpus: [Int] { watch.cpus }
    /// The number of timed rounds of all cases.
    package var count: Int { spans.count }

    /// The usual distance, and the other one if there is one.
    package var states: DistanceStates? {
        if known.count < count { known = (count, DistanceStates(spans)) }
        return known.states
    }

    init(_ watch: CacheLineWatch) { self.watch = watch }

    fileprivate func record<Value>(_ round: () throws -> Value) throws -> (value: Value, span: LineSpan?) {
        let (value, span) = try watch.around(round)
        spans.append(span)
        return (value, span)
    }
}

/// Without a log, no cache line is timed, and all rounds count.
extension DistanceLog? {
    /// Runs one round of one case.
    package func timing<Value>(_ round: () throws -> Value) throws -> (value: Value, span: LineSpan?) {
        try self?.record(round) ?? (round(), nil)
    }

    /// Divides the rounds of one case by the distance at which they ran.
    package func sorted<Round>(_ rounds: [Round], by span: (Round) -> LineSpan?) -> DistanceLog.Sorted<Round> {
        guard let log = self else { return .init(kept: rounds) }
        func within(_ state: DistanceStates.State?) -> [Round] {
            rounds.filter { round in span(round).flatMap { state?.includes($0) } ?? false }
        }
        let usual = within(log.states?.usual)
        let other = within(log.states?.other)
        if !usual.isEmpty { return .init(kept: usual, other: other) }
        return .init(kept: other.isEmpty ? rounds : other, isComparable: false)
    }
}
