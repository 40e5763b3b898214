// Names the fastest contestant of a benchmark for each range of sizes.

package import Measurement
import Platform
package import Reporting

/// Compares each contestant with the fastest one of the same size and conditions, which is called the leader.
package struct Contest {
    /// The times of one contestant at one size.
    package struct Entry {
        let name: String
        let bytes: Int
        /// The median time of each round; never empty.
        let roundSeconds: [Double]
        let seconds: Double
        /// The conditions of the timing, as in ` at N = 4`. Only entries with the same `field` compete.
        package var field = ""
        /// The share of the time that was measured, and not modelled.
        package var measuredShare = 1.0
        /// Whether the answer names the field's winner. Only such fields get further rounds.
        package var isInAnswer = true
        /// Whether a check has found wrong results. The contestant then competes at no size.
        package var isWrong = false
        /// False if the latency between its cores differed from that of its competitors. It then stays undecided.
        package var isComparable = true

        /// `seconds` is the time that the table shows, so that the answer agrees with it. Default: the rounds' median.
        package init(name: String, bytes: Int, roundSeconds: [Double], seconds: Double? = nil) {
            self.seconds = seconds ?? Samples(roundSeconds).p50Seconds
            self.name = name
            self.bytes = bytes
            self.roundSeconds = roundSeconds
        }

        /// This contestant's time over that of `other`.
        package func ratio(over other: Entry) -> TimeRatio {
            TimeRatio(
                roundSeconds, over: other.roundSeconds, value: seconds / other.seconds,
                measuredShare: max(measuredShare, other.measuredShare))
        }

        fileprivate var isUsable: Bool { (roundSeconds + [seconds]).allSatisfy { $0 > 0 && $0.isFinite } }
    }

    /// The verdict on a contestant.
    package enum Place: String, Encodable {
        /// All competitors are clearly slower.
        case fastest
        /// Equal to the leader within 5 percent.
        case equal
        case undecided, slower
    }

    /// How a contestant compares with the leader, which has the shortest time.
    package struct Standing {
        package let place: Place
        package let ratio: TimeRatio

        package var json: JSONObject {
            [
                "standing": place, "relativeTime": ratio.value, "relativeTimeLow": ratio.interval.lowerBound,
                "relativeTimeHigh": ratio.interval.upperBound,
            ]
        }
    }

    /// Adjacent sizes with the same outcome.
    private struct Span {
        var sizes: ClosedRange<Int>
        let place: Place
        /// The contestants that are not clearly slower than the leader.
        var names: [String]
        /// The ratio of each size's runner-up to its leader.
        var leads: [TimeRatio]
        /// The lowest end of the interval of any competitor's ratio to its leader.
        var leastLead: Double
    }

    /// The standing of each entry; nil if it has no competitor.
    package private(set) var standings: [Standing?]
    private let entries: [Entry?]
    /// A heat has the indices of all entries of one field and size, the fastest first.
    private var heats: [[Int]] = []

    /// A nil entry does not compete.
    package init(_ entries: [Entry?]) {
        self.entries = entries
        standings = entries.map { _ in nil }
        let wrongNames = Set(entries.compactMap(\.self).filter(\.isWrong).map(\.name))
        let usable = entries.enumerated().compactMap { index, entry in entry.map { (index: index, entry: $0) } }
            .filter { $0.entry.isUsable && !wrongNames.contains($0.entry.name) }
        for field in usable.grouped(by: \.entry.field) {
            for rivals in field.sorted(by: { $0.entry.bytes < $1.entry.bytes }).grouped(by: \.entry.bytes) {
                if rivals.count > 1 { judge(rivals.sorted { $0.entry.seconds < $1.entry.seconds }) }
            }
        }
    }

    /// Sets the standings of one heat.
    private mutating func judge(_ ranked: [(index: Int, entry: Entry)]) {
        var places: Set<Place> = []
        for rival in ranked.dropFirst() {
            let ratio = rival.entry.ratio(over: ranked[0].entry)
            let isComparable = rival.entry.isComparable && ranked[0].entry.isComparable
            let place: Place =
                switch isComparable ? ratio.verdict() : .undecided {
                case .slower: .slower
                case .equal: .equal
                case .faster, .undecided: .undecided
                }
            standings[rival.index] = Standing(place: place, ratio: ratio)
            places.insert(place)
        }
        // The leader is the fastest only if no competitor is undecided or equal.
        let leaderPlace = [Place.undecided, .equal].first(where: places.contains) ?? .fastest
        standings[ranked[0].index] = Standing(place: leaderPlace, ratio: TimeRatio(1, noise: 1))
        heats.append(ranked.map(\.index))
    }

    private var heatsInAnswer: [[Int]] { heats.filter { entries[$0[0]]?.isInAnswer == true } }

    /// The indices of the entries that need further rounds.
    package var undecided: [Int] { heatsInAnswer.joined().filter { standings[$0]?.place == .undecided }.sorted() }

    /// A line for each field and range of sizes; empty without two contestants.
    package var lines: [String] { linesByField.flatMap(\.self) }

    /// The lines that a full screen may leave out: first those of the middle sizes, then those of the smallest sizes.
    /// Noise can give every size a line of its own.
    package var extras: [BenchmarkResult.Extra] {
        // The line of each field's largest sizes always stays, and so does the very first line.
        let withoutLargest = linesByField.map { $0.dropLast() }
        let lines = withoutLargest.flatMap { $0.dropFirst() } + withoutLargest.dropFirst().compactMap(\.first)
        return lines.map { ("answer", BenchmarkResult.text(of: [$0])) }
    }

    private var linesByField: [[String]] {
        heatsInAnswer.grouped { entries[$0[0]]?.field }.map { heats in
            spans(of: heats).map { Self.line($0, field: entries[heats[0][0]]?.field ?? "") }
        }
    }

    /// Merges the heats of adjacent sizes that have the same outcome.
    private func spans(of heats: [[Int]]) -> [Span] {
        var spans: [Span] = []
        for heat in heats {
            let ranked = heat.compactMap { index in
                entries[index].flatMap { entry in standings[index].map { (entry: entry, standing: $0) } }
            }
            let leader = ranked[0].entry
            var next = Span(
                sizes: leader.bytes...leader.bytes, place: ranked[0].standing.place,
                names: ranked.filter { $0.standing.place != .slower }.map(\.entry.name),
                leads: [ranked[1].standing.ratio],
                leastLead: ranked.dropFirst().map(\.standing.ratio.interval.lowerBound).min() ?? 1)
            if let last = spans.last, last.place == next.place,
                next.place == .undecided || Set(last.names) == Set(next.names)
            {
                next.sizes = last.sizes.lowerBound...leader.bytes
                next.names = (last.names + next.names).distinct
                next.leads += last.leads
                next.leastLead = min(last.leastLead, next.leastLead)
                spans.removeLast()
            }
            spans.append(next)
        }
        return spans
    }

    private static func line(_ span: Span, field: String) -> String {
        let sizes = [span.sizes.lowerBound, span.sizes.upperBound].distinct.map { Quantity.bytes($0) }
        let head = "\(field) for \(sizes.joined(separator: " to ")): \(shortList(span.names))"
        guard span.place == .fastest else {
            return span.place == .equal ? "tie\(head), within 5%" : "undecided\(head)"
        }
        let leads = span.leads.map(\.value)
        let factor = range(leads.min() ?? 1, leads.max() ?? 1)
        let interval = range(span.leastLead, span.leads.map(\.interval.upperBound).max() ?? 1)
        return "fastest\(head), by a factor of \(factor)" + (interval == factor ? "" : " (interval \(interval))")
    }

    /// Up to four names, or three and the number of the others.
    package static func shortList(_ names: [String]) -> String {
        (names.count > 4 ? names.prefix(3) + ["\(names.count - 3) more"] : names).listed("and")
    }

    /// Two factors as `1.5 to 2.0`, or one if they look alike.
    package static func range(_ least: Double, _ most: Double) -> String {
        [least, most].map { Quantity.number($0, digits: least < 1.1 ? 3 : 2) }.distinct.joined(separator: " to ")
    }
}
