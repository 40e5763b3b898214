// Says which workers reach the target first, and how much staleness the problem tolerates.

import Glibc
import Measurement
import Platform

/// The answer for the series that share a target.
struct RaceVerdict {
    /// Never empty. Each has an arrival.
    let series: [StudiedSeries]
    /// Whether some series of the same race has no arrival.
    private let hasUnknown: Bool

    static func all(of series: [StudiedSeries]) -> [RaceVerdict] {
        series.filter { $0.arrival?.sooner != nil }
            .grouped { [$0.arrival?.target, $0.runs[0].identity?.ofRace] as [AnyHashable] }.map { own in
                let others = series.filter { $0.runs[0].identity?.ofRace == own[0].runs[0].identity?.ofRace }
                return RaceVerdict(
                    series: own, hasUnknown: others.contains { $0.arrival?.sooner == nil })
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

    /// The series with several workers that were seen to arrive, the soonest first.
    var ranked: [(series: StudiedSeries, sooner: MeasuredRatio)] {
        series.filter { $0.workers > 1 && $0.arrival?.own.isLowerBound == false }
            .compactMap { one in one.arrival?.sooner.map { (one, $0) } }.sorted { $0.1.value > $1.1.value }
    }

    var text: String { ([onWinner, onTarget].compactMap(\.self) + onTolerances).joined(separator: " ") }

    private var onWinner: String {
        let baseline = "one worker of \(series[0].arrival?.baseline ?? "")"
        let ranked = ranked
        // A series whose search was cut short may still be the first.
        let bounds = series.filter { $0.arrival?.own.isLowerBound == true }.compactMap(\.arrival?.sooner?.value)
        let isOpen = hasUnknown || bounds.contains { $0 > max(1, ranked.first?.sooner.value ?? 0) }
        let first = "Of these lines, \(baseline) reaches the target first"
        let undecided = "It is undecided whether more workers pay"
        // A line that clearly pays answers the question, even if a less certain one has a higher value.
        // Otherwise the best uncertain line is what leaves it open.
        let named = ranked.first { $1.isClear && $1.value > 1 } ?? ranked.first { !$1.isClear } ?? ranked.first
        guard let (best, sooner) = named else {
            return isOpen ? "\(undecided): some searches ended before they reached the target." : "\(first)."
        }
        let workers = "\(best.workers) workers of \(best.name)" + (best.lackedCores ? " (short of cores)" : "")
        let times = Quantity.short(sooner.value > 1 ? sooner : MeasuredRatio() / sooner)
        let doubt = isOpen ? " Lines without a value may be better." : ""
        if sooner.isClear && sooner.value > 1 {
            let close = ranked.first { $0.title != best.title && ($1.value > sooner.value || !($1 / sooner).isClear) }
            let other = close.map {
                " \($0.workers) workers of \($0.name) may be \($1.value > sooner.value ? "better" : "as good")."
            }
            let isFirst = !isOpen && close == nil
            return "\(workers) reach the target\(isFirst ? " first," : "") \(times) times sooner than \(baseline)."
                + (isOpen ? doubt : other ?? "")
        }
        if ranked.allSatisfy(\.sooner.isClear) {
            return isOpen
                ? "\(undecided): some lines have no value, and the others lose to \(baseline)."
                : "\(first); \(workers) take \(times) times as long."
        }
        if sooner.standardError > sooner.value / 2 { return "\(undecided): the runs of \(best.title) vary too much." }
        // With two or three runs, the interval spans many standard errors.
        if abs(log(sooner.value)) > log(3) { return "\(undecided): \(best.title) has too few runs." }
        let outcome = sooner.value > 1 ? "arrive \(times) times sooner than" : "take \(times) times as long as"
        return "\(undecided): \(workers) \(outcome) \(baseline).\(doubt)"
    }

    private var onTarget: String? {
        guard let arrival = series[0].arrival else { return nil }
        let target = arrival.target.text(for: series[0].runs[0])
        return "One worker needs \(Self.rounded(arrival.ofBaseline.meanRows)) rows to reach the target (\(target))."
            + (arrival.target.isShortened == true ? " The budget has shortened the runs behind this target." : "")
    }

    /// Each batch size and each optimizer has its own tolerated tau. These are the ones of the best lines.
    private var onTolerances: [String] {
        let lines = (ranked.map(\.series) + series).filter { $0.race?.toleratedDelay != nil }
        return lines.grouped(by: \.race?.toleratedDelay?.tau).prefix(3).compactMap { onTolerance(of: $0[0]) }
    }

    private func onTolerance(of line: StudiedSeries) -> String? {
        guard let tolerated = line.race?.toleratedDelay else { return nil }
        let varied = (line.runs[0].varied ?? [:]).filter {
            ![Setting.batchSize.name, Setting.placement.name].contains($0.key)
        }
        let settings = varied.sorted(by: <).map { " and \($0) \($1)" }.joined()
        let delays = "At batch size \(line.runs[0].settings.batchSize)\(settings), simulated delays"
        let tau =
            tolerated.isLowerBound
            ? Quantity.grouped(Int(min(1e18, max(0, tolerated.tau)))) : Self.rounded(tolerated.tau)
        if tolerated.isLowerBound { return "\(delays) up to tau = \(tau) do not double the rows needed." }
        // Fewer workers do not show that tau keeps growing with N. Uneven delays do not harm like a constant one.
        let witness = series.first { one in
            let others = Double(one.workers - 1)
            let hasMean = abs((one.meanTau?.value ?? 0) - others) <= 0.1 * others
            let isEven = Double(one.p99Tau ?? 0) <= 1.1 * others + 1
            return one.race?.toleratedDelay == tolerated && others >= tolerated.tau && hasMean && isEven
        }
        let workers = witness.map { "; \($0.name) has that tau at N = \(Self.rounded(tolerated.tau + 1))" }
        let error = tolerated.standardError.map { Self.rounded($0, like: tolerated.tau) }
        let value = error.map { "tau = \(tau) ± \($0)" } ?? "about tau = \(tau)"
        return "\(delays) of \(value) double the rows needed\(workers ?? "")."
    }

    /// A count with two significant digits, or with the last digit of `other`. It is never 0.
    private static func rounded(_ count: Double, like other: Double? = nil) -> String {
        let unit = pow(10, floor(log10(min(1e18, max(10, other ?? count)))) - 1)
        return Quantity.grouped(Int(max(1, (min(1e18, count) / unit).rounded()) * unit))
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
