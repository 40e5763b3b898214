// Sorts timed rounds by the distance that their cores had. The host of a virtual machine can move the cores at any time.

/// The seconds that a cache line took between two cores, just before a timed round and just after it.
package struct LineSpan: Codable, Equatable, Sendable {
    package let beforeSeconds: Double
    package let afterSeconds: Double

    package init(beforeSeconds: Double, afterSeconds: Double) {
        self.beforeSeconds = beforeSeconds
        self.afterSeconds = afterSeconds
    }

    fileprivate var ends: [Double] { [beforeSeconds, afterSeconds] }
}

/// The distance at which most rounds ran, and the next most frequent one. A mean over both would be a speed that never
/// occurred. A round during which the distance changed belongs to neither state.
///
/// The distance of two cores is the time that a cache line takes between them.
package struct DistanceStates: Equatable, Sendable {
    /// Rounds among which the time of a cache line varied less than twofold.
    package struct State: Equatable, Sendable {
        /// The indices of the rounds, in ascending order.
        package let rounds: [Int]
        /// The median time of a cache line.
        package let lineSeconds: Double
        private let range: Range<Double>

        /// Whether a round ran in this state.
        package func includes(_ span: LineSpan) -> Bool { span.ends.allSatisfy(range.contains) }

        /// Whether a round began or ended in this state.
        fileprivate func touches(_ span: LineSpan) -> Bool { span.ends.contains(where: range.contains) }

        /// The state that includes the most rounds of `candidates`. In a tie, the shorter distance wins.
        fileprivate init?(among candidates: [Int], of spans: [LineSpan]) {
            var best: (range: Range<Double>, rounds: [Int])?
            var lastTried = 0.0
            // Skipping ranges that begin within a percent keeps thousands of rounds cheap.
            for lowest in candidates.flatMap({ spans[$0].ends }).sorted() where lowest > 1.01 * lastTried {
                lastTried = lowest
                let range = lowest..<DistanceStates.distinctFactor * lowest
                let rounds = candidates.filter { spans[$0].ends.allSatisfy(range.contains) }
                let mostRoundsSoFar = best?.rounds.count ?? 0
                if rounds.count > mostRoundsSoFar { best = (range, rounds) }
            }
            guard let best else { return nil }
            let times = best.rounds.flatMap { spans[$0].ends }.sorted()
            rounds = best.rounds
            lineSeconds = times[(times.count - 1) / 2]
            range = best.range
        }
    }

    /// The factor from which two times of a cache line count as different distances.
    private static let distinctFactor = 2.0

    /// The state with the most rounds. It has all rounds if the distance never changed.
    package let usual: State
    /// The most frequent state among the other rounds; nil if the distance changed during each of them.
    package let other: State?

    /// Sorts the rounds, each of which has a span. Nil if no round began and ended at the same distance.
    package init?(_ spans: [LineSpan]) {
        guard let usual = State(among: Array(spans.indices), of: spans) else { return nil }
        self.usual = usual
        other = State(among: spans.indices.filter { !usual.touches(spans[$0]) }, of: spans)
    }
}
