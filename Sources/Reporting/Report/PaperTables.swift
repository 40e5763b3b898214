// Makes the tables of benchmarks and of staleness studies for a paper.

import Measurement
import Platform

extension ReportFigures {
    /// The tables that the records have: of runs, of a staleness study, and of benchmarks.
    package var paperTables: [PaperTable] {
        [runsPaperTable(targetLoss), studyTable].compactMap(\.self)
            + zip(records, StoredRecord.shortNames(of: records)).compactMap(Self.table)
    }

    /// The table of a staleness study; nil for other runs.
    var studyTable: PaperTable? {
        groups.flatMap(\.runs).areOfStudy ? StudyTable(whole: studiedSeries).paperTable : nil
    }

    /// The table of one record of a benchmark. It leaves out the columns for which no row has a value.
    private static func table(of record: StoredRecord, file: String) -> PaperTable? {
        guard let times = record.benchTimes, !times.timings.isEmpty else { return nil }
        var rows = record.content.totals ?? record.content.rows ?? []
        // As in the terminal, the graph that mixes fastest comes first.
        let hasGraphs = rows.contains { $0.rho != nil }
        if hasGraphs {
            func key(_ row: StoredRecord.BenchRow) -> (Int, Double, Double) {
                (row.workers ?? 0, row.bytes, row.secondsToTenth ?? .infinity)
            }
            rows.sort { key($0) < key($1) }
        }
        let isModel = times.clock == "virtual" || times.clock == "wall"
        let processor = record.content.machine?.processor ?? "real threads"
        let place =
            (isModel ? "on a modelled network" : "on \(processor)")
            + (times.circumstances.isEmpty ? "" : " (\(times.circumstances.joined(separator: ", ")))")
        let origin = [file, record.content.startedAt].compactMap(\.self).joined(separator: ", ")
        var warnings = (record.content.warnings ?? []).map { " Warning: \($0)." }
        if times.clock == "native", let cpus = record.content.machine?.onlineCPUs,
            rows.contains(where: { $0.workers ?? 0 > cpus })
        {
            warnings.append(" Where N exceeds \(cpus), workers took turns on the CPUs.")
        }
        typealias Column = (head: String, cell: (StoredRecord.BenchRow) -> String?)
        func number(_ value: Double?) -> String? { value.map { Quantity.number($0, digits: 3) } }
        let columns: [Column] = [
            ("contestant", \.contestant),
            ("N", { $0.workers.map { "\($0)" } }), ("distance", \.distance),
            ("size", { Int(exactly: $0.bytes).map { Quantity.bytes($0) } }),
            ("bandwidth", { $0.bitsPerSecond.map(Quantity.bitRate) }), ("time", { $0.time.map(Quantity.seconds) }),
            ("encode (GB/s)", { number($0.encodeBytesPerSecond.map { $0 / 1e9 }) }),
            ("decode (GB/s)", { number($0.decodeBytesPerSecond.map { $0 / 1e9 }) }),
            ("ratio", { number($0.ratio) }),
            ("error", { number($0.relativeSquaredError ?? $0.resultRelativeSquaredError) }),
            ("rho", { number($0.rho) }),
            ("tenfold", { hasGraphs ? $0.secondsToTenth.map(Quantity.seconds) : nil }),
            ("relative", { number($0.relativeTime) }),
            (
                "interval",
                { row in
                    guard let low = number(row.relativeTimeLow), let high = number(row.relativeTimeHigh) else {
                        return nil
                    }
                    return low == high ? nil : "\(low) to \(high)"
                }
            ),
            (
                "verdict",
                { $0.isWithinErrorLimit == false ? "error too large" : $0.standing?.replacing("equal", with: "tie") }
            ),
        ]
        let shown = columns.filter { column in rows.contains { column.cell($0) != nil } }
        let meanings = [
            "ratio": " The ratio is the size of a vector over that of its message.",
            "error": " The error is the squared error over the vector's squared norm.",
            "rho": " rho is the factor by which a round shrinks the workers' disagreement, in the long run.",
            "tenfold": " Tenfold is the time to reduce the workers' disagreement tenfold.",
            "relative": " Relative is the time over that of the fastest rival.",
            "interval": " Its interval has a confidence of 99 percent.",
        ]
        return PaperTable(
            head: shown.map(\.head), rows: rows.map { row in shown.map { $0.cell(row) ?? "-" } },
            caption: "Medians \(place)." + (shown.compactMap { meanings[$0.head] } + warnings).joined()
                + " From \(origin).",
            keyColumns: shown.count { ["contestant", "N", "distance", "size", "bandwidth"].contains($0.head) })
    }
}
