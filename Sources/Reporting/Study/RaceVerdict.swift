// Says which workers reach the target first, and how much staleness the problem tolerates.

import Measurement
import Platform

/// The answer for the series that share a target.
struct RaceVerdict {
    /// Never empty. Each has an arrival.
    let series: [StudiedSeries]

    static func all(of series: [StudiedSeries]) -> [RaceVerdict] {
        series.filter { $0.arrival?.sooner != nil }
            .grouped { [$0.arrival?.target, $0.runs[0].identity?.ofRace] as [AnyHashable] }.map(RaceVerdict.init)
    }

    /// The reasons why series have no "sooner", each with the series that it concerns.
    static func omissions(in series: [StudiedSeries]) -> [String] {
        series.filter { $0.race?.omission != nil }.grouped(by: \.race?.omission).map { own in
            let titles = own.grouped(by: \.name).map { lines in
                let isWhole = lines.count == series.count { $0.name == lines[0].name }
                return lines[0].name
                    + (isWhole ? "" : " at N = " + lines.map { "\($0.workers)" }.joined(separator: ", "))
            }
            let which =
                own.count == series.count
                ? "" : " for " + titles.prefix(3).joined(separator: "; ") + (titles.count > 3 ? " and others" : "")
            return "\"Sooner\" is left out\(which): \(own[0].race?.omission ?? "")."
        }
    }

    /// The series with several workers that arrives first; nil if none was seen to arrive.
    var bestParallel: StudiedSeries? {
        series.filter { $0.workers > 1 && $0.arrival?.own.isLowerBound == false }
            .max { $0.arrival?.sooner?.value ?? 0 < $1.arrival?.sooner?.value ?? 0 }
    }

    var text: String { [onWinner, onTolerance].compactMap(\.self).joined(separator: " ") }

    private var onWinner: String {
        let baseline = "one worker of \(series[0].arrival?.baseline ?? "")"
        guard let best = bestParallel, let sooner = best.arrival?.sooner else {
            let others = series.filter { $0.workers > 1 }
            let mayLead = others.contains { $0.arrival?.sooner?.value ?? 0 > 1 }
            let end =
                others.isEmpty
                ? "" : mayLead ? "; more workers were not seen to reach it" : ", so more workers do not pay"
            return "\(baseline.asTitle) reaches the target first\(end)."
        }
        let workers = "\(best.workers) workers of \(best.name)" + (best.lackedCores ? " (short of cores)" : "")
        if !sooner.isClear {
            return "It is undecided whether more workers pay: at best, \(workers) reach the target "
                + "\(Quantity.short(sooner)) times sooner than \(baseline)."
        }
        if sooner.value > 1 {
            return "\(workers) reach the target first, \(Quantity.short(sooner)) times sooner than \(baseline)."
        }
        return "\(baseline.asTitle) reaches the target first, so more workers do not pay. At best, \(workers) take "
            + "\(Quantity.short(MeasuredRatio() / sooner)) times as long."
    }

    private var onTolerance: String? {
        guard let tolerated = series.lazy.compactMap(\.race?.toleratedDelay).first else { return nil }
        let tau = Quantity.shortest(tolerated.tau, digits: 2)
        return tolerated.isLowerBound
            ? "With simulated delays, the rows needed do not double up to tau = \(tau), so at least that many workers could pay if they gain speed."
            : "With simulated delays, the rows needed double at tau = \(tau), so workers that gain speed could pay up to about N = \(tau)."
    }
}

extension RaceTarget {
    /// A phrase such as `test loss 0.3402`.
    var text: String {
        "\(isOnTestRows ? "test" : "training") loss \(Quantity.number(loss))" + (isSample ? " on a sample" : "")
    }
}
