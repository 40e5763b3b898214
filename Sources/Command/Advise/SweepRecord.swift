// Formats the best relaxation for each network and number of workers as JSON, CSV, a map and a table. The main thread
// uses this code.

import Planning
import Reporting
import SwitchModel
import Theory
import Training

struct SweepRecord: AdviceText {
    let asked: AdviceHeader
    private let places: [Place]

    /// The best candidate for a network and a number of workers.
    struct Place: JSONRecord {
        fileprivate let place: Advisor.Place
        /// Nil if no candidate reaches the target loss.
        fileprivate var winner: Candidate? { place.seconds.isFinite ? place.winner : nil }
        fileprivate var bitsPerSecond: Double { place.network.bitsPerSecond }

        var json: JSONObject {
            [
                "workers": place.workers, "bitsPerSecond": bitsPerSecond, "relaxation": winner?.relaxation,
                "algorithm": winner?.algorithm.description, "exchange": winner?.exchange,
                // Seconds until the target loss; without data, seconds per gradient.
                "seconds": place.seconds,
                // The same measure for the fastest synchronous candidate.
                "exactSeconds": place.exactSeconds,
            ]
        }
    }

    init(_ asked: AdviceHeader, _ places: [Advisor.Place]) {
        self.asked = asked
        self.places = places.map { Place(place: $0) }
    }

    var lines: [Place] { places }

    /// The results, grouped by worker count.
    private var byWorkers: [[Place]] {
        places.reduce(into: []) { lines, place in
            if lines.last?[0].place.workers == place.place.workers {
                lines[lines.count - 1].append(place)
            } else {
                lines.append([place])
            }
        }
    }

    private static func letter(_ relaxation: Relaxation?) -> String {
        switch relaxation {
        case .some(.none): "="
        case .compression: "c"
        case .decentralization: "d"
        case .asynchrony: "a"
        case .rareAverages: "r"
        case nil: "-"
        }
    }

    func text(isDetailed: Bool) -> String {
        isDetailed ? map(width: Terminal.width) + "\n" + borders.rendered() : map(width: Terminal.shortWidth)
    }

    /// A table with a row for each number of workers and a column for each network. A letter names the best relaxation.
    private func map(width: Int?) -> String {
        let networks = asked.network == nil ? byWorkers[0].map { Quantity.bitRate($0.bitsPerSecond) } : ["best"]
        var map = TextTable([.number("workers")] + networks.map { .text($0) })
        for line in byWorkers {
            map.append(["\(line[0].place.workers)"] + line.map { Self.letter($0.winner?.relaxation) })
        }
        let legend = Relaxation.allCases.map { "\(Self.letter($0)) \($0.rawValue)" }.joined(separator: ", ")
        let rule =
            asked.isWithData
            ? "is the fastest to reach a loss of \(Quantity.number(asked.targetLoss ?? 0, digits: 5))"
            : "is closest to synchronous SGD, among those that are at most 25% slower than the fastest"
        let caveat = asked.isWithData ? "" : AdviceHeader.onlySeconds + "\n"
        let head = asked.line("") + caveat
        let foot = "\(legend)\nEach cell names the method that \(rule).\n"
        return width == nil
            ? head + "\n" + map.rendered(width: nil) + foot
            : head.wrapped() + "\n" + map.rendered(width: width) + foot.wrapped()
    }

    /// The best candidate in each range of bandwidths.
    private var borders: TextTable {
        TextTable(
            byWorkers,
            [
                .number("workers") { "\($0[0].place.workers)" },
                .text("best candidate, from the slowest network to the fastest") { Self.regions($0) },
            ])
    }

    /// The best candidates for one worker count, from the slowest network to the fastest. Neighbouring networks with
    /// the same best candidate are combined.
    private static func regions(_ line: [Place]) -> String {
        var text = ""
        for (i, place) in line.enumerated() {
            func title(_ place: Place) -> String {
                guard let winner = place.winner else { return "no candidate reaches that loss" }
                return winner.algorithm.description + (winner.exchange.isEmpty ? "" : " \(winner.exchange)")
            }
            let name = title(place)
            let isLast = i == line.count - 1
            if !isLast, title(line[i + 1]) == name { continue }
            text += isLast ? name : "\(name) up to \(Quantity.bitRate(place.bitsPerSecond)); "
        }
        return text
    }
}
