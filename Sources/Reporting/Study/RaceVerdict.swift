// Says which workers reach the target first, and how much staleness the problem tolerates.

import Glibc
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
        let times = Quantity.short(sooner.value > 1 ? sooner : MeasuredRatio() / sooner)
        switch (sooner.isClear, sooner.value > 1) {
        case (true, true): return "\(workers) reach the target first, \(times) times sooner than \(baseline)."
        case (true, false):
            return "\(baseline.asTitle) reaches the target first, so more workers do not pay. At best, \(workers) take "
                + "\(times) times as long."
        case (false, let isAhead):
            let outcome = isAhead ? "arrive \(times) times sooner than" : "take \(times) times as long as"
            return "It is undecided whether more workers pay: at best, \(workers) \(outcome) \(baseline)."
        }
    }

    private var onTolerance: String? {
        guard let tolerated = series.lazy.compactMap(\.race?.toleratedDelay).first else { return nil }
        if tolerated.isLowerBound {
            return
                "Simulated delays up to tau = \(Quantity.grouped(Int(tolerated.tau))) do not double the rows needed, "
                + "so that many workers could pay."
        }
        let unit = pow(10, max(0, floor(log10(tolerated.tau)) - 1))
        let tau = Quantity.grouped(Int((tolerated.tau / unit).rounded() * unit))
        return "Simulated delays of tau = \(tau) double the rows needed, so workers beyond that number add little."
    }
}

extension RaceTarget {
    /// A phrase such as `test loss 0.3402`.
    var text: String {
        "\(isOnTestRows ? "test" : "training") loss \(Quantity.number(loss))" + (isSample ? " on a sample" : "")
    }
}
