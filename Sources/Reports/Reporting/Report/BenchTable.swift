// Makes the table of a benchmark's record for a paper.

import Measurement
import Platform

/// The table that `relaxed bench` printed, rebuilt from its record: a line for each contestant, and a column for each
/// size, bandwidth or distance.
struct BenchTable {
    private typealias Row = StoredRecord.BenchRow

    /// A column of the table. It is left out if it has no value in any line.
    private struct Column {
        let head: String
        /// A sentence for the caption.
        var meaning: String?
        /// The text for one line of the table, given the record's rows that this line combines.
        let cell: ([Row]) -> String?

        /// A column about the last row of each line.
        static func last(_ head: String, _ meaning: String? = nil, _ cell: @escaping (Row) -> String?) -> Column {
            Column(head: head, meaning: meaning) { $0.last.flatMap(cell) }
        }
    }

    /// `subject` is what all lines have in common, for the caption.
    private typealias Layout = (lines: [[Row]], columns: [Column], subject: String?)

    private let record: StoredRecord
    private let times: BenchTimes
    private let rows: [Row]

    /// Nil unless the record has the times of a benchmark.
    init?(_ record: StoredRecord) {
        guard let times = record.benchTimes, !times.timings.isEmpty else { return nil }
        self.record = record
        self.times = times
        rows = record.content.totals ?? record.content.rows ?? []
    }

    func paperTable(from file: String) -> PaperTable {
        let (lines, allColumns, subject) = layout
        let columns = allColumns.filter { column in lines.contains { column.cell($0) != nil } }
        let isModelled = times.clock == "virtual" || times.clock == "wall"
        let place = isModelled ? "a modelled network" : record.content.machine?.processor ?? "real threads"
        let circumstances = times.circumstances.isEmpty ? "" : " (\(times.circumstances.joined(separator: ", ")))"
        let origin = [file, record.content.startedAt].compactMap(\.self).joined(separator: ", ")
        let sentences =
            ["Medians\(subject.map { " for " + $0 } ?? "") on \(place)\(circumstances)"] + columns.compactMap(\.meaning)
            + (record.content.answer ?? []).prefix(Self.mostAnswers).map(\.asTitle) + warnings + ["From \(origin)"]
        return PaperTable(
            head: columns.map(\.head), rows: lines.map { line in columns.map { $0.cell(line) ?? "-" } },
            caption: sentences.map { $0 + "." }.joined(separator: " "))
    }

    /// More lines of the answer would crowd the caption.
    private static let mostAnswers = 6

    private var warnings: [String] {
        var warnings = (record.content.warnings ?? []).map { "Warning: \($0)" }
        if times.clock == "native", let cpus = record.content.machine?.onlineCPUs,
            rows.contains(where: { ($0.workers ?? 0) > cpus })
        {
            warnings.append("Where N exceeds \(cpus), workers took turns on the CPUs")
        }
        return warnings
    }

    /// The kind of table, recognised by the keys that only one kind of benchmark writes.
    private var layout: Layout {
        if rows.allSatisfy({ $0.encodeBytesPerSecond != nil }) { return codecs }
        if rows.contains(where: { $0.distance != nil }) { return distances }
        if record.content.choices != nil { return exchanges }
        if rows.contains(where: { $0.rho != nil }) { return graphs }
        let sweeps = lines(of: rows)
        return sweeps.count == 1 && rows[0].algorithm != nil ? sizes : comparison(of: sweeps)
    }

    // MARK: The kinds of tables

    private var codecs: Layout {
        let columns: [Column] = [
            .last("codec", nil, \.contestant), Self.ratio,
            .last("encode", "Encoding and decoding are in GB/s") { Self.gigabytes($0.encodeBytesPerSecond) },
            .last("decode") { Self.gigabytes($0.decodeBytesPerSecond) }, Self.error,
            .last("pays", "A codec pays below that many Gbit/s") { $0.breakEvenBytesPerSecond.map(Quantity.gigabits) },
        ]
        return (ofLargestSize.map { [$0] }, columns, subject(of: ofLargestSize))
    }

    /// A line for each codec or plain collective, with its times at a few bandwidths.
    private var exchanges: Layout {
        let rows = ofLargestSize
        func name(_ row: Row) -> String {
            (row.codec ?? "plain \(row.contestant)") + (row.latencySeconds.map { ", " + Quantity.seconds($0) } ?? "")
        }
        func collective(_ row: Row) -> String? { row.codec == nil ? nil : row.algorithm }
        let hasStars = rows.contains { $0.isWithinErrorLimit == false }
        let names = Column(head: "exchange", meaning: hasStars ? "A star marks an error above the limit" : nil) {
            name($0[0]) + ($0[0].isWithinErrorLimit == false ? " *" : "")
        }
        let timeColumns = Self.times(by: rows.map(\.bitsPerSecond).distinct, atMost: 3, \.bitsPerSecond) {
            $0.map(Quantity.bitRate) ?? "time"
        }
        // As in the terminal, long names leave no room for the ratio.
        let hasRoom = timeColumns.count < 3 || rows.allSatisfy { name($0).count <= 28 }
        let ratio = hasRoom ? [Self.ratio] : []
        let lines = rows.grouped { [name($0), collective($0), "\($0.workers ?? 0)"] }.grouped { collective($0[0]) }
        return (
            lines.flatMap(\.self),
            [names, .last("collective") { $0.algorithm }, workers] + ratio + [Self.error] + timeColumns,
            subject(of: rows)
        )
    }

    /// The graph that mixes fastest comes first.
    private var graphs: Layout {
        func key(_ row: Row) -> (Int, Double, Double) {
            (row.workers ?? 0, row.bitsPerSecond ?? 0, row.secondsToTenth ?? .infinity)
        }
        let columns: [Column] = [
            .last("graph") { String($0.contestant.trimmingPrefix("gossip:topology=")) }, workers, bandwidth,
            .last("messages", "Messages are those of a worker in a round") { row in
                // For gossip, the bus bandwidth is the algorithm bandwidth times the messages of a worker.
                guard row.rho != nil, let bus = row.busBytesPerSecond, let plain = row.algorithmBytesPerSecond
                else { return nil }
                return Quantity.plain(bus / plain, digits: 3)
            },
            .last("round") { $0.time.map(Quantity.seconds) },
            .last("rho", "rho is the factor by which a round shrinks the workers' disagreement, in the long run") {
                $0.rho.map { Quantity.fixed($0, decimals: 3) }
            },
            .last("tenfold", "Tenfold is the time to reduce that disagreement tenfold") {
                $0.secondsToTenth.map(Quantity.seconds)
            }, Self.ratio,
        ]
        return (ofLargestSize.sorted { key($0) < key($1) }.map { [$0] }, columns, subject(of: ofLargestSize))
    }

    /// The smallest and the largest size of each operation.
    private var distances: Layout {
        let lines = self.lines(of: rows).flatMap { line in
            let bySize = line.grouped(by: \.bytes)
            return bySize.evenlySpacedIndices(atMost: 2).map { bySize[$0] }
        }
        let all = rows.map(\.distance).distinct
        let columns = Self.times(by: all, atMost: max(2, all.count), \.distance) { $0 ?? "time" }
        return (lines, [.last("operation", nil, \.contestant), workers, Self.size] + columns, nil)
    }

    /// A line for each size of a single collective.
    private var sizes: Layout {
        let columns: [Column] = [
            Self.size, .last("time") { $0.time.map(Quantity.seconds) },
            .last("algbw (GB/s)") { row in Self.gigabytes(row.time.map { row.bytes / $0 }) }, Self.busBandwidth,
            Self.predicted, .last("memcpy (GB/s)") { Self.gigabytes($0.copyBytesPerSecond) },
            // With fewer than 1,000 iterations, this percentile would only repeat the maximum.
            .last("p99.9") { ($0.iterations ?? 0) >= 1_000 ? $0.doneSeconds?.p999Seconds.map(Quantity.seconds) : nil },
            .last("max") { $0.doneSeconds?.maximumSeconds.map(Quantity.seconds) },
        ]
        return (rows.map { [$0] }, columns, rows[0].contestant + (rows[0].workers.map { " with N = \($0)" } ?? ""))
    }

    /// The times of collectives or mailboxes at a few sizes.
    private func comparison(of all: [[Row]]) -> Layout {
        let hasCodecs = rows.contains { $0.codec != nil }
        let areMailboxes = rows.allSatisfy { $0.mailbox != nil }
        let longestSweep = all.max { ($0.count, $0[0].bytes) < ($1.count, $1[0].bytes) }
        let sizes = longestSweep?.map(\.bytes) ?? []
        let sweeps = all.filter { sizes.contains($0[0].bytes) }
        // A barrier and a one-slot mailbox have a single size of their own.
        let ofOtherSizes = all.joined().filter { !sizes.contains($0.bytes) }.compactMap { row in
            row.time.map {
                "\(row.contestant)\(row.workers.map { " with N = \($0)" } ?? "") takes \(Quantity.seconds($0))"
            }
        }
        let notes = (sizes.count > 1 ? ["The last columns are for the largest size"] : []) + ofOtherSizes
        let names = Column.last(
            areMailboxes ? "mailbox" : "collective", notes.isEmpty ? nil : notes.joined(separator: "; "), \.contestant)
        var ofLargest = hasCodecs ? [Self.ratio, Self.error] : [Self.predicted, Self.busBandwidth]
        if areMailboxes { ofLargest = [.last("rate (GB/s)") { Self.gigabytes($0.medianBusBytesPerSecond) }] }
        // Show as many sizes as would fit into a terminal.
        let sizeCounts = hasCodecs ? [3, 2] : [4, 3, 2]
        let choices = sizeCounts.map { most in
            [names, workers, bandwidth] + Self.times(by: sizes, atMost: most, \.bytes, head: Self.sizeText) + ofLargest
        }
        let fitting = choices.first { Self.width(of: $0, sweeps) <= Terminal.shortWidth }
        return (sweeps, fitting ?? choices[choices.count - 1], commonWorkers.map { "N = \($0)" })
    }

    /// The characters that the columns would take in a terminal.
    private static func width(of columns: [Column], _ lines: [[Row]]) -> Int {
        let widths = columns.compactMap { column in
            lines.compactMap(column.cell).map(\.count).max().map { max($0, column.head.count) }
        }
        // Two spaces separate the columns.
        return widths.reduce(-2) { $0 + 2 + $1 }
    }

    // MARK: Their parts

    private var ofLargestSize: [Row] {
        let largest = rows.map(\.bytes).max()
        return rows.filter { $0.bytes == largest }
    }

    private func lines(of rows: [Row]) -> [[Row]] {
        rows.grouped { [$0.contestant, "\($0.workers ?? 0) \($0.bitsPerSecond ?? 0)"] }
    }

    /// The number of workers, if all rows have the same.
    private var commonWorkers: Int? {
        let counts = rows.compactMap(\.workers).distinct
        return counts.count == 1 ? counts[0] : nil
    }

    private func subject(of rows: [Row]) -> String {
        Self.sizeText(rows[0].bytes) + (commonWorkers.map { " and N = \($0)" } ?? "")
    }

    /// The column of N. It stays empty, and is thus left out, if all rows have the same N.
    private var workers: Column {
        .last("N") { [commonWorkers] in commonWorkers == nil ? $0.workers.map { "\($0)" } : nil }
    }

    private var bandwidth: Column { .last("bandwidth") { $0.bitsPerSecond.map(Quantity.bitRate) } }

    /// A column of times for each of a few evenly spaced `values`.
    private static func times<Value: Equatable>(
        by values: [Value], atMost most: Int, _ value: @escaping (Row) -> Value, head: (Value) -> String
    ) -> [Column] {
        values.evenlySpacedIndices(atMost: most).map { index in
            Column(head: head(values[index])) { line in
                line.first { value($0) == values[index] }?.time.map(Quantity.seconds)
            }
        }
    }

    private static var size: Column { .last("size") { sizeText($0.bytes) } }
    private static var predicted: Column { .last("predicted") { $0.predictedSeconds.map(Quantity.seconds) } }

    private static var busBandwidth: Column {
        .last("busbw (GB/s)", "busbw is the bus bandwidth") { gigabytes($0.medianBusBytesPerSecond) }
    }

    private static var ratio: Column {
        .last("ratio", "The ratio is the size of a vector over that of its message") { number($0.ratio, digits: 3) }
    }

    private static var error: Column {
        .last("error", "The error is the squared error over the vector's squared norm") {
            number($0.relativeSquaredError ?? $0.resultRelativeSquaredError, digits: 2)
        }
    }

    private static func sizeText(_ bytes: Double) -> String { Int(exactly: bytes).map { Quantity.bytes($0) } ?? "-" }
    private static func gigabytes(_ rate: Double?) -> String? { number(rate.map { $0 / 1e9 }, digits: 3) }

    private static func number(_ value: Double?, digits: Int) -> String? {
        value.flatMap { $0.isFinite ? Quantity.number($0, digits: digits) : nil }
    }
}
