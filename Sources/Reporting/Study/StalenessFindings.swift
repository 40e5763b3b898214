// Says where the time of a staleness study went, and what staleness cost. The terminal, the record, the page and the
// survey all use these sentences. Any thread may use this code.

package import Measurement
import Platform

/// The findings of a study. Each sentence names the algorithm and the N on which it rests.
package struct StalenessFindings {
    /// The verdicts of all series with pairs.
    private let costs: [CostVerdict]
    private let all: [StudiedSeries]
    /// For each algorithm, its series with the most workers that extra runs have explained.
    private let explained: [StudiedSeries]
    private let wasBusy: Bool

    package init(_ records: [RunRecord]) {
        // Sort by name, because the terminal and the record list their runs in different orders.
        all = StudiedSeries.all(of: records).sorted { ($0.name, $0.workers) < ($1.name, $1.workers) }
        costs = all.compactMap(CostVerdict.init)
        // A resumed record may also contain explained runs of an earlier command, with fewer workers.
        explained = all.filter { $0.runs.contains { $0.gradientError != nil || $0.controls != nil } }
            .grouped(by: \.name).compactMap(\.last)
        wasBusy = RunWarnings.wasBusy(duringAnyOf: records)
    }

    private var times: [TimeVerdict] { explained.compactMap(TimeVerdict.init) }

    /// All findings. Each is one or two sentences.
    package var sentences: [String] { sentences(times, costs, namesAll: true) }

    /// The findings for the terminal, after an empty line. They give each algorithm's cost only at its largest N, because
    /// the table has the others.
    package var text: String {
        Self.text(sentences(times, costs.grouped(by: \.series.name).compactMap(\.last), namesAll: true))
    }

    /// A shorter form of `text`. It explains the time of the slowest series only, and names the two highest costs.
    package var shortText: String {
        let slowest = times.max { $0.mean.sharedSeconds < $1.mean.sharedSeconds }
        let highest = costs.sorted { $0.severity > $1.severity }.prefix(2)
        return Self.text(sentences(slowest.map { [$0] } ?? [], Array(highest), namesAll: explained.count <= 2))
    }

    /// The shortest form of `text`: the verdict on the highest cost alone.
    package var highestCost: String { Self.text(costs.max { $0.severity < $1.severity }?.sentences ?? []) }

    /// All findings, after a table of the control runs' times.
    package var details: String {
        var table = TextTable(
            [.text("time of an update")]
                + ["alone", "private models", "measuring tau", "shared", "run"].map { .number($0) })
        for time in times {
            let mean = time.mean
            let seconds = [
                mean.aloneSeconds, mean.privateSeconds, mean.measuringSeconds, mean.sharedSeconds, mean.runSeconds,
            ]
            table.append([time.series.name] + seconds.map { $0.map(Quantity.seconds) ?? "-" })
        }
        let lines = times.compactMap { time in time.series.runs[0].cacheLines.map { "\(time.series.name): \($0.text)" }
        }
        return (times.isEmpty ? "" : "\n" + table.rendered() + Self.text(lines).dropFirst()) + Self.text(sentences)
    }

    private static func text(_ sentences: [String]) -> String {
        sentences.isEmpty ? "" : "\n" + sentences.map { $0.printable.wrapped() + "\n" }.joined()
    }

    private func sentences(_ times: [TimeVerdict], _ costs: [CostVerdict], namesAll: Bool) -> [String] {
        times.flatMap { $0.sentences(wasBusy: wasBusy) } + [gradientErrors(namesAll: namesAll)].compactMap(\.self)
            + costs.flatMap(\.sentences) + untestedRuns
    }

    private func gradientErrors(namesAll: Bool) -> String? {
        let errors = explained.compactMap { one in one.gradientError.map { (name: one.name, error: $0) } }
        let texts = errors.map { "\(Quantity.estimate($1.value, $1.standardError)) for \($0)" }
        guard let largest = errors.indices.max(by: { errors[$0].error.value < errors[$1].error.value }) else {
            return nil
        }
        let separator = errors.contains { $0.name.contains(",") } ? "; " : ", "
        let doubt = explained.contains(where: \.lackedCores) ? " while workers lacked cores" : ""
        return "Gradient error\(doubt): \(namesAll ? texts.joined(separator: separator) : "up to " + texts[largest])."
    }

    /// A sentence for each algorithm that has a verdict, but did clearly worse at an N without one. A reader could
    /// otherwise apply the verdict to that N.
    private var untestedRuns: [String] {
        func loss(_ series: StudiedSeries) -> Double {
            series.runs.contains { $0.status == .diverged } ? .infinity : .mean(of: series.runs.map(\.kept.loss))
        }
        return all.grouped(by: \.name).compactMap { own in
            let tested = own.filter { !$0.pairs.isEmpty }
            guard !tested.isEmpty, let usual = (tested + own.filter { $0.workers == 1 }).map(loss).max() else {
                return nil
            }
            let worse = own.filter { $0.pairs.isEmpty && loss($0) > 1.05 * usual }.map { "\($0.workers)" }
            if worse.isEmpty { return nil }
            return "\(own[0].name) did worse at N = \(worse.listed("and")), where no twin ran; "
                + "\(Setting("pairs")) 8 runs twins at every N."
        }
    }
}
