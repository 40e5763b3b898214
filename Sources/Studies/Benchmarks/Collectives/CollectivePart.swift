// Measures the parts of a benchmark of collectives, round by round. The main thread uses this code.

import Measurement
package import Platform
package import SwitchModel
import Training

/// One collective at one worker count, placement and network.
package struct CollectivePart {
    package var sweep: CollectiveSweep
    /// The placement of this process's ranks; nil if it has no ranks.
    package let placement: Placement?
    /// The predicted median time of each size; nil if there is no prediction.
    let predictedSeconds: [Double]?
    /// Whether the benchmark compares several placements.
    package var comparesPlacements = false
    /// The network's bandwidth, if the benchmark names a winner for each bandwidth.
    package var bitsPerSecond: Double?
    /// The network's latency, if the benchmark compares several.
    package var latencySeconds: Double?
    package var errorLimit = ErrorLimit()
    /// If set, the switch model predicts the exchange's time, and the sweep does not run.
    package var pricing: ExchangePricing?
    /// The log of the time that a cache line takes between the workers' cores; nil if that is not monitored.
    package var distanceLog: DistanceLog?

    package init(sweep: CollectiveSweep, placement: Placement?, predictedSeconds: [Double]? = nil) {
        self.sweep = sweep
        self.placement = placement
        self.predictedSeconds = predictedSeconds
    }

    /// A row for each size that `rounds` have.
    fileprivate func rows(of rounds: [CollectiveRound]) -> [CollectiveRow] {
        sweep.sizes.indices.compactMap { size in
            let ofSize = rounds.filter { $0.bytes == sweep.sizes[size] }
            return ofSize.isEmpty ? nil : CollectiveRow(ofSize, of: self, predictedSeconds: predictedSeconds?[size])
        }
    }
}

extension BenchHarness {
    /// Measures each part's rows, by size. After a stop request, sizes may be missing. Only process 0 gets rows.
    /// `keep` gets the timeline of each part's first round, if there is one.
    package mutating func rows(
        of parts: [CollectivePart], on placement: Placement?, isChecked: Bool = true,
        timeline keep: (Timeline) -> Void
    ) throws -> [[CollectiveRow]] {
        let stop = stop
        let machine = machine
        let clock = clock
        func run(_ part: CollectivePart, sizes: [Int], round: Int) throws -> [CollectiveRound] {
            var sweep = part.sweep.restricted(to: sizes)
            sweep.stop = stop
            sweep.limitClock = clock
            // A program's own collective must not win without a check.
            let isChecked = round == 0 && (isChecked || sweep.collective.isOwn)
            if let pricing = part.pricing { return try pricing.round(round, of: sweep, isChecked: isChecked) }
            let (outcome, span) = try part.distanceLog.timing {
                try sweep.run(placement: part.placement, isChecked: isChecked)
            }
            if let timeline = outcome.timeline, round == 0 { keep(timeline) }
            return outcome.round.map { measured in
                var result = measured
                result.span = span
                // `machine` returns the times unchanged, unless a test prescribes them.
                result.done = machine.seconds(
                    measured.done, of: sweep.collective.label, bytes: measured.bytes, round: round)
                return result
            }
        }
        func label(_ part: CollectivePart) -> String { "\(part.sweep.collective.label), N = \(part.sweep.workers)" }
        var roundsByPart = try measure(parts, on: placement, label: label) { part, round in
            try run(part, sizes: part.sweep.sizes, round: round)
        }.map { Array($0.joined()) }

        /// The parts and sizes that need further rounds to decide which is fastest.
        func undecided() -> [(part: Int, bytes: Int)] {
            let all = parts.indices.flatMap { part in
                parts[part].rows(of: roundsByPart[part]).map { (part: part, row: $0) }
            }
            let undecidedRows = Contest(ofCollectives: all.map(\.row)).undecided.map { all[$0] }
            // Further rounds of a codec count for all networks. Otherwise it could seem faster on a slower one.
            func sharesTimes(_ a: Int, _ b: Int) -> Bool {
                a == b || (parts[a].pricing != nil && parts[a].pricing === parts[b].pricing)
            }
            return all.filter { candidate in
                undecidedRows.contains { $0.row.bytes == candidate.row.bytes && sharesTimes($0.part, candidate.part) }
            }
            .map { ($0.part, $0.row.bytes) }
        }
        try measureFurther(undecided) { cases, round in
            for ofPart in cases.grouped(by: \.part) where !stop.isRequested {
                let part = ofPart[0].part
                roundsByPart[part] += try run(parts[part], sizes: ofPart.map(\.bytes), round: round)
            }
        }
        return zip(parts, roundsByPart).map { $0.rows(of: $1) }
    }
}
