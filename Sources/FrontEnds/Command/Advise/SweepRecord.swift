// Formats the best relaxation for each network and number of workers as JSON, CSV and text. The main thread
// uses this code.

import Planning
import Platform
import Reporting
import SwitchModel
import Theory
import Training

/// The advice for a range of networks or of worker counts.
struct SweepRecord: AdviceText {
    let asked: AdviceHeader
    private let places: [Place]

    /// The best candidate for a network and a number of workers.
    struct Place: JSONRecord {
        fileprivate let workers: Int
        fileprivate let bitsPerSecond, seconds, exactSeconds: Double
        /// Nil if no candidate reaches the target loss.
        fileprivate let winner: Candidate?
        /// The best candidate that suits Adam; nil if the winner does.
        fileprivate let forAdam: Candidate?

        var json: JSONObject {
            [
                "workers": workers, "bitsPerSecond": bitsPerSecond, "relaxation": winner?.relaxation,
                "algorithm": winner?.algorithm.description, "exchange": winner?.exchange,
                // Seconds until the target loss; without data, seconds per gradient.
                "seconds": seconds,
                // The same measure for the fastest synchronous candidate.
                "exactSeconds": exactSeconds, "adamCandidate": forAdam?.description,
            ]
        }
    }

    init(_ asked: AdviceHeader, _ records: [AdviceRecord]) {
        self.asked = asked
        places = records.map { record in
            let (best, forAdam, exactSeconds) = record.overall
            let seconds = best.seconds(isWithData: asked.isWithData)
            return Place(
                workers: record.workers, bitsPerSecond: record.bitsPerSecond, seconds: seconds,
                exactSeconds: exactSeconds,
                winner: seconds.isFinite ? best.row.candidate : nil, forAdam: forAdam?.row.candidate)
        }
    }

    var lines: [Place] { places }

    /// A line for each number of workers and range of networks that have the same winner. Numbers of workers that get
    /// the same advice share their lines.
    func text(isDetailed: Bool) -> String {
        var groups: [(workers: [Int], regions: [Region])] = []
        for byNetwork in places.grouped(by: \.workers) {
            let regions = regions(of: byNetwork, isDetailed: isDetailed)
            if groups.last?.regions != regions { groups.append(([], regions)) }
            groups[groups.count - 1].workers.append(byNetwork[0].workers)
        }
        var table = TextTable([.number("workers"), .text("network"), .text("method"), .text("kind")])
        for (workers, regions) in groups {
            let counts = [workers[0], workers[workers.count - 1]].distinct.map { "\($0)" }.joined(separator: " to ")
            for (index, region) in regions.enumerated() {
                table.append([index == 0 ? counts : "", region.networks, region.method, region.kind])
            }
        }
        let rule =
            asked.isWithData
            ? "is the fastest to reach a loss of \(Quantity.number(asked.targetLoss ?? 0, digits: 5))"
            : "is closest to synchronous SGD, among those that are at most 25% slower than the fastest"
        let head = asked.line("") + (asked.isWithData ? "" : AdviceHeader.onlySeconds + "\n")
        let foot = "Each line names the method that \(rule)." + (isDetailed ? "" : " --details adds its settings.")
        return head.wrapped() + "\n" + table.rendered(width: nil) + (foot + remarkOnAdam).wrapped() + "\n"
    }

    /// Names the best candidates for Adam wherever the winner's codec does not suit Adam; empty if all suit it.
    private var remarkOnAdam: String {
        let forAdam = places.compactMap(\.forAdam).map { "\($0.algorithm) \($0.exchange)" }.distinct
        let unsuitableCodecs = places.filter { $0.forAdam != nil }.compactMap(\.winner?.exchange).distinct
        if forAdam.isEmpty { return "" }
        return " Where \(unsuitableCodecs.listed("or")) wins, the best \(AdamAdvice.lead) is \(forAdam.listed("or"))."
    }

    /// Adjacent networks with the same winner.
    private struct Region: Equatable {
        let networks: String
        let method: String
        let kind: String
    }

    /// The regions of one number of workers, from the slowest network to the fastest.
    private func regions(of places: [Place], isDetailed: Bool) -> [Region] {
        func method(_ place: Place) -> String {
            guard let winner = place.winner else { return "no candidate reaches that loss" }
            let parts =
                isDetailed ? [winner.algorithm.description, winner.wholeExchange] : [winner.algorithm.facts.name]
            return parts.filter { !$0.isEmpty }.joined(separator: " ")
        }
        var groups: [[Place]] = []
        for place in places {
            let previous = groups.last?.last
            let hasSameWinner =
                previous.map(method) == method(place) && previous?.winner?.relaxation == place.winner?.relaxation
            if !hasSameWinner { groups.append([]) }
            groups[groups.count - 1].append(place)
        }
        return groups.map { group in
            let ends = [group[0], group[group.count - 1]].map { Quantity.bitRate($0.bitsPerSecond) }.distinct
            return Region(
                networks: asked.network == nil ? ends.joined(separator: " to ") : "as given", method: method(group[0]),
                kind: group[0].winner?.relaxation.rawValue ?? "-")
        }
    }
}
