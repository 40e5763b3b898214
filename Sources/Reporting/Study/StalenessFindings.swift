// Says where the time of a staleness study went, and what staleness cost. The terminal, the record, the page and the
// survey all use these sentences. Any thread may use this code.

package import Measurement
import Platform

/// The findings on the runs with the most workers. Values are means over the seeds.
package struct StalenessFindings {
    private let series: [StudiedSeries]

    package init(_ records: [RunRecord]) {
        let studied = records.filter { $0.gradientError != nil || $0.controls != nil }
        let wasBusy = RunWarnings.wasBusy(duringAnyOf: records)
        // Sort by name, because the terminal and the record list their runs in different orders.
        series = Set(studied.map(\.variantName)).sorted().map { name in
            let own = studied.filter { $0.variantName == name }
            // Find the largest N per series, because a resumed record may contain runs of an earlier command.
            let most = own.map(\.settings.workers).max()
            return StudiedSeries(
                runs: own.filter { $0.settings.workers == most },
                singles: records.filter { $0.settings.workers == 1 && $0.variantName == name }, wasBusy: wasBusy)
        }
    }

    /// All findings. Each is one or two sentences.
    package var sentences: [String] { series.flatMap(\.onTime).distinct + onStaleness(namesAll: true) }

    /// The findings for the terminal, after an empty line. Empty if there are none.
    package var text: String { Self.text(sentences) }

    /// A shorter form of `text`. It explains the time of the slowest series only, and gives the gradient errors as a
    /// range.
    package var shortText: String {
        let slowest = series.max { $0.controls?.sharedSeconds ?? 0 < $1.controls?.sharedSeconds ?? 0 }
        return Self.text((slowest?.onTime ?? []) + onStaleness(namesAll: series.count <= 2))
    }

    /// `text`, plus a table of the control runs' times.
    package var details: String {
        var table = TextTable(
            [.text("time of an update")]
                + ["alone", "private models", "measuring tau", "shared", "run"].map { .number($0) })
        let timed = series.compactMap { one in one.controls.map { (name: one.name, controls: $0) } }
        for (name, controls) in timed {
            let times = [
                controls.aloneSeconds, controls.privateSeconds, controls.measuringSeconds, controls.sharedSeconds,
                controls.runSeconds,
            ]
            table.append([name] + times.map(Quantity.seconds))
        }
        return (timed.isEmpty ? "" : "\n" + table.rendered()) + text
    }

    private static func text(_ sentences: [String]) -> String {
        sentences.isEmpty ? "" : "\n" + sentences.map { $0.printable.wrapped() + "\n" }.joined()
    }

    private func onStaleness(namesAll: Bool) -> [String] {
        let text = [gradientErrors(namesAll: namesAll), loss(namesAll: namesAll)].compactMap(\.self)
        return text.isEmpty ? [] : [text.joined(separator: " ")]
    }

    /// The separator for lists of names. It is a semicolon if a name itself contains a comma.
    private var separator: String { series.contains { $0.name.contains(",") } ? "; " : ", " }

    private func gradientErrors(namesAll: Bool) -> String? {
        let errors = series.compactMap { one in one.gradientError.map { (name: one.name, value: $0) } }
        guard let least = errors.map(\.value).min(), let most = errors.map(\.value).max() else { return nil }
        func text(_ value: Double) -> String { Quantity.plain(value, digits: 2) }
        let all = errors.map { "\(text($0.value)) for \($0.name)" }.joined(separator: separator)
        let doubt = series.contains(where: \.lackedCores) ? " while workers lacked cores" : ""
        return "Gradient error\(doubt): \(namesAll ? all : "\(text(least)) to \(text(most))")."
    }

    /// The sentence on how staleness affected the loss; nil if no series can be compared with one worker.
    private func loss(namesAll: Bool) -> String? {
        let compared = series.filter { $0.lostProgress != nil }.sorted { $0.lostProgress ?? 0 > $1.lostProgress ?? 0 }
        if compared.isEmpty { return nil }
        let losers = compared.compactMap(\.onLoss)
        if losers.isEmpty {
            let scope = compared.count < series.count ? " in " + compared.map(\.name).joined(separator: separator) : ""
            return "Staleness cost no loss\(scope)."
        }
        return "Against one worker, \(losers.prefix(namesAll ? .max : 1).joined(separator: "; "))."
    }
}
