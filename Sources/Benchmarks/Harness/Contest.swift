// Names the fastest contestant of a benchmark for each range of sizes.

import Glibc
import Measurement
import Platform
import Reporting

/// Compares contestants round by round, so that a change in the machine's speed affects all of them alike.
package struct Contest {
    /// The times of one contestant at one size.
    package struct Entry {
        let name: String
        let bytes: Int
        /// The median time of each round; never empty.
        let roundSeconds: [Double]
        let seconds: Double

        /// `seconds` is the time that the table shows, so that the answer agrees with it. Default: the rounds' median.
        package init(name: String, bytes: Int, roundSeconds: [Double], seconds: Double? = nil) {
            self.seconds = seconds ?? Samples(roundSeconds).p50Seconds
            self.name = name
            self.bytes = bytes
            self.roundSeconds = roundSeconds
        }
    }

    /// Adjacent sizes with the same outcome.
    private struct Span {
        var sizes: ClosedRange<Int>
        /// The contestants that are not clearly slower than the fastest, at any of these sizes.
        var leaders: [String]
        /// For a single leader: how many times as fast as the next it was, at each size.
        var leads: [Double]
    }

    /// The error of a logarithmic ratio that rounds cannot show, such as where code and data lie in memory. A single
    /// round shows no spread at all, so it gets a larger error.
    private static let leastError = (ofRounds: 0.03, ofOneRound: 0.1)
    /// The chance that one of two equal contestants is called faster at one size.
    private static let falseLead = 0.005

    private let entries: [Entry]
    private let isExact: Bool

    /// `isExact` says that the times have no noise.
    package init(_ entries: [Entry], isExact: Bool = false) {
        self.entries = entries.filter { $0.roundSeconds.allSatisfy { $0 > 0 && $0.isFinite } }
        self.isExact = isExact
    }

    /// A line for each range of sizes; empty without two contestants. `subject` says what was timed, as in ` at N = 4`.
    package func lines(_ subject: String = "") -> [String] {
        spans.map { span in
            let sizes = [span.sizes.lowerBound, span.sizes.upperBound].distinct.map { Quantity.bytes($0) }
            let place = "\(subject) for \(sizes.joined(separator: " to "))"
            guard let least = span.leads.min(), let most = span.leads.max() else {
                let shown =
                    span.leaders.count > 4
                    ? span.leaders.prefix(3) + ["\(span.leaders.count - 3) more"] : span.leaders[...]
                return "tie\(place): \(Array(shown).listed("and"))"
            }
            let leads = [least, most].map { Quantity.number($0, digits: least < 1.1 ? 3 : 2) }.distinct
            return "fastest\(place): \(span.leaders[0]), by a factor of \(leads.joined(separator: " to "))"
        }
    }

    private var spans: [Span] {
        var spans: [Span] = []
        for rivals in entries.grouped(by: \.bytes).sorted(by: { $0[0].bytes < $1[0].bytes }) where rivals.count > 1 {
            let next = span(of: rivals)
            let common = spans.last?.leaders.filter(next.leaders.contains) ?? []
            guard let last = spans.last, last.leads.isEmpty == next.leads.isEmpty,
                common.count >= (next.leads.isEmpty ? 2 : 1)
            else {
                spans.append(next)
                continue
            }
            spans[spans.count - 1] = Span(
                sizes: last.sizes.lowerBound...next.sizes.upperBound, leaders: common, leads: last.leads + next.leads)
        }
        return spans
    }

    private func span(of rivals: [Entry]) -> Span {
        let ranked = rivals.sorted { $0.seconds < $1.seconds }
        let best = ranked[0]
        let bytes = rivals[0].bytes
        let tied = ranked.dropFirst().filter { !isClearlySlower($0, than: best) }.map(\.name)
        return Span(
            sizes: bytes...bytes, leaders: [best.name] + tied,
            leads: tied.isEmpty ? [ranked[1].seconds / ranked[0].seconds] : [])
    }

    /// A paired t-test on the logarithms of the rounds' times.
    private func isClearlySlower(_ rival: Entry, than best: Entry) -> Bool {
        guard let gap = SampleMean(zip(rival.roundSeconds, best.roundSeconds).map { log($0 / $1) }) else {
            return false
        }
        if isExact { return gap.value > 0.005 }
        guard let spread = gap.standardError else {
            return gap.value > Self.leastError.ofOneRound * StudentT.quantile(above: Self.falseLead, freedom: .infinity)
        }
        let freedom = Double(min(rival.roundSeconds.count, best.roundSeconds.count) - 1)
        return gap.value > hypot(spread, Self.leastError.ofRounds)
            * StudentT.quantile(above: Self.falseLead, freedom: freedom)
    }
}
