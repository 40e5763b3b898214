// Makes the figure that compares two runs of a benchmark.

import Glibc
import Platform
import Writers

/// The fields of a row of `relaxed bench compare` that the figure needs. Each row becomes one point.
struct StoredRatio: Decodable, Sendable {
    let subject: BenchSubject
    let timeRatio: Double
    let standardError: Double

    private enum CodingKeys: CodingKey { case timeRatio, timeRatioStandardError }

    init(_ row: BenchComparison.Row) {
        subject = row.subject
        timeRatio = row.timeRatio
        standardError = row.standardError
    }

    init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        subject = try BenchSubject(from: decoder)
        timeRatio = try container.decode(Double.self, forKey: .timeRatio)
        standardError = try container.decode(Double.self, forKey: .timeRatioStandardError)
    }
}

extension ReportFigures {
    private var timedRecords: [StoredRecord] { records.filter { $0.benchTimes?.timings.isEmpty == false } }

    /// The comparison of the report's two benchmark records; nil unless there are exactly two and they can be compared.
    private var comparison: BenchComparison? {
        let runs = timedRecords
        guard runs.count == 2 else { return nil }
        return try? BenchComparison(old: runs[0], new: runs[1], threshold: BenchComparison.usualThreshold)
    }

    /// The conclusion of `bench compare`, or the answer of a single benchmark, for an HTML page.
    var verdict: String {
        guard let comparison else {
            let answer = records.count == 1 ? records[0].content.answer ?? [] : []
            return answer.isEmpty
                ? "" : "<p class=\"verdict\">" + answer.map(HTML.escaped).joined(separator: "<br>") + "</p>\n"
        }
        let files = StoredRecord.shortNames(of: timedRecords)
        let lines =
            ["\(files[1]) against \(files[0]), \(comparison.answer.replacing("\n", with: ". "))."]
            + comparison.warnings.map { "Warning: \($0)." }
            + comparison.differences.map { "The runs differ in their \($0)." }
        return "<p class=\"verdict\">" + lines.map(HTML.escaped).joined(separator: "<br>") + "</p>\n"
    }

    /// The figure `bench-ratio`, from a record of `bench compare`, or from exactly two records that can be compared.
    var ratios: [Figure] {
        let stored = records.lazy.compactMap(\.ratios).first
        guard let rows = stored ?? comparison?.rows.map(StoredRatio.init) else { return [] }
        let files = stored == nil ? StoredRecord.shortNames(of: timedRecords) : ["old", "new"]
        let series = Dictionary(grouping: rows, by: \.subject.series)
        var curves = rows.map(\.subject.series).distinct.enumerated().map { index, name in
            let seriesRows = series[name, default: []]
            let points = seriesRows.map { row in
                // The error is relative, so its bar is symmetric on the logarithmic axis. It ends at a factor of e^3.
                let factor = exp(min(row.standardError / row.timeRatio, 3))
                return Figure.Point(
                    Double(row.subject.bytes), row.timeRatio, low: row.timeRatio / factor, high: row.timeRatio * factor)
            }
            var curve = Figure.Curve(
                name, points, style: seriesRows.contains { $0.subject.tensor != nil } ? .points : .line,
                color: Figure.Curve.color(ofSeries: index))
            curve.hasErrorBars = true
            return curve
        }
        let sizes = rows.map { Double($0.subject.bytes) }.filter { $0 > 0 }
        guard let first = sizes.min(), let last = sizes.max() else { return [] }
        // At one size, all series would lie on one vertical line. Each then gets a row of a dot chart.
        let hasOneSize = first == last && curves.count > 1
        if !hasOneSize {
            curves.append(
                Figure.Curve(
                    "no change", [.init(first / 2, 1), .init(2 * last, 1)], color: Figure.Curve.grey, isDashed: true))
        }
        var y = Figure.Axis("time, \(files[1]) / \(files[0])", .logarithmic)
        // The largest factor by which an error bar leaves 1. The labels near 1 would collide on a long axis.
        let widest = curves.flatMap(\.points).map { max($0.high ?? 1, 1 / ($0.low ?? 1)) }.max() ?? 1
        if widest < 10 { y.tics = [0.125, 0.25, 0.5, 0.67, 0.8, 0.9, 1, 1.1, 1.25, 1.5, 2, 4, 8] }
        if widest > 2 { y.tics.removeAll { [0.8, 0.9, 1.1, 1.25].contains($0) } }
        let bars = hasOneSize ? "" : ", ± one standard error"
        var figure = Figure(
            "bench-ratio", title: "One run against the other",
            caption: "The ratio of the median times\(bars). Above 1, \(files[1]) is slower.", x: .ofSizes(sizes), y: y,
            .curves(curves))
        figure.showsContestants = hasOneSize
        return [figure]
    }
}
