// Says which workers reach the target first, and how much staleness the problem tolerates.

import Glibc
import Measurement
import Platform

/// The answer for the series that share a target.
struct RaceVerdict {
    /// Never empty. Each has an arrival.
    let series: [StudiedSeries]
    /// Whether some parallel series of the same race has no arrival.
    private let hasUnknown: Bool

    static func all(of series: [StudiedSeries]) -> [RaceVerdict] {
        series.filter { $0.arrival?.sooner != nil }
            .grouped { [$0.arrival?.target, $0.runs[0].identity?.ofRace] as [AnyHashable] }.map { own in
                let others = series.filter { $0.runs[0].identity?.ofRace == own[0].runs[0].identity?.ofRace }
                return RaceVerdict(
                    series: own, hasUnknown: others.contains { $0.workers > 1 && $0.arrival?.sooner == nil })
            }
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
        let best = bestParallel
        let workers = best.map { "\($0.workers) workers of \($0.name)" + ($0.lackedCores ? " (short of cores)" : "") }
        let sooner = best?.arrival?.sooner
        // A series whose search was cut short may still be the first.
        let isOpen =
            hasUnknown
            || series.contains {
                $0.workers > 1 && $0.arrival?.own.isLowerBound == true
                    && $0.arrival?.sooner?.value ?? 0 > max(1, sooner?.value ?? 0)
            }
        if let workers, let sooner, sooner.isClear, sooner.value > 1 {
            let lead = "\(Quantity.short(sooner)) times sooner than \(baseline)"
            return isOpen
                ? "\(workers) reach the target \(lead). Other lines may be better still."
                : "\(workers) reach the target first, \(lead)."
        }
        let undecided = "It is undecided whether more workers pay"
        if isOpen { return "\(undecided): some searches ended before they reached the target." }
        let first = "\(baseline.asTitle) reaches the target first"
        guard let workers, let sooner else {
            return first + (series.contains { $0.workers > 1 } ? ", so more workers do not pay." : ".")
        }
        let times = Quantity.short(sooner.value > 1 ? sooner : MeasuredRatio() / sooner)
        if sooner.isClear {
            return "\(first), so more workers do not pay. At best, \(workers) take \(times) times as long."
        }
        if sooner.standardError > sooner.value / 2 { return "\(undecided): the runs vary too much." }
        let outcome = sooner.value > 1 ? "arrive \(times) times sooner than" : "take \(times) times as long as"
        return "\(undecided): at best, \(workers) \(outcome) \(baseline)."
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
        return "Simulated delays of tau = \(tau) double the rows needed, so beyond N = \(tau) half the work is wasted."
    }
}

extension RaceTarget {
    /// A phrase such as `test loss 0.3402`, in the unit of the tables of `run`.
    func text(for run: RunRecord) -> String {
        let first = run.points[0]
        // The loss of ratings is proportional to the square of their RMSE.
        let value = first.rmse.map { "RMSE \(Quantity.number($0 * (loss / first.loss).squareRoot()))" }
        return (isOnTestRows ? "test " : "training ") + (value ?? "loss \(Quantity.number(loss))")
            + (isSample ? " on a sample" : "")
    }
}
