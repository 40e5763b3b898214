// Formats the default output of `relaxed bench collectives`. The main thread uses this code.

import Benchmarks
import Compression
import Platform
import Reporting

/// Median times by size, the bus bandwidth, and the spread between ranks. A sweep is the rows of one collective at one
/// worker count and network, by size. A row's `done` has the times until the slowest rank has finished.
struct CollectiveOutline {
    private let sweeps: [[CollectiveRow]]
    /// Barriers have no size, so they are not among the sweeps.
    private let barriers: [CollectiveRow]
    private let namesWorkers: Bool
    private let namesBandwidths: Bool
    private let hasCodecs: Bool

    /// The maximum number of table lines, which leaves room for the notes on one screen.
    private static let mostLines = 20

    init(_ all: [[CollectiveRow]]) {
        // After an interruption, the last sweep may lack sizes.
        let sized = all.filter { $0[0].algorithm != .barrier }
        sweeps = sized.filter { $0.count == sized[0].count }
        barriers = all.map { $0[0] }.filter { $0.algorithm == .barrier }
        namesWorkers = Set(all.map { $0[0].workers }).count > 1
        namesBandwidths = Set(all.map { $0[0].network }).count > 1
        hasCodecs = all.contains { $0[0].algorithm.codec != nil }
    }

    var text: String {
        // Only gossip has a rho: the share of the workers' disagreement that is left after a round.
        func hasRho(_ sweep: [CollectiveRow]) -> Bool { sweep[0].mixing?.rho != nil }
        let areAllAverages = sweeps.allSatisfy { hasRho($0) || $0[0].algorithm.isAllReduce }
        if areAllAverages, sweeps.contains(where: hasRho) {
            return graphText + barrierNote.map { $0 + "\n" }.joined()
        }
        let table = if sweeps.isEmpty { barrierTable } else if sweeps.count == 1 { sizeTable } else { comparison }
        return table.rendered(width: Terminal.shortWidth) + notes.map { $0.wrapped() + "\n" }.joined()
    }

    /// One line for each graph and AllReduce at the largest size and N, those that mix fastest first.
    private var graphText: String {
        let mostWorkers = sweeps.map { $0[0].workers }.max()
        func sortKey(_ row: CollectiveRow) -> (Double, Double, Double) {
            (row.bitsPerSecond ?? 0, row.secondsToTenth ?? .infinity, row.done.p50Seconds)
        }
        let rows = sweeps.compactMap(\.last).filter { $0.workers == mostWorkers }.sorted { sortKey($0) < sortKey($1) }
        var fields: [TableField<CollectiveRow>] = [
            .text("graph") { String($0.algorithm.label.trimmingPrefix("gossip:topology=")) },
            .number("messages") { $0.mixing.map { Quantity.plain($0.degree, digits: 3) } ?? "-" },
            .number("round") { Quantity.seconds($0.done.p50Seconds) },
        ]
        if namesBandwidths { fields.insert(CollectiveRow.networkField, at: 1) }
        let note =
            "N = \(rows[0].workers), vectors of \(Quantity.bytes(rows[0].bytes)). messages: of a worker in a round; round: its "
            + "median time; rho: the share of the disagreement that it leaves; tenfold: the time to reduce the workers' disagreement tenfold"
            + (rows.contains(where: \.algorithm.isAllReduce) ? ", for which one AllReduce suffices" : "")
            + (rows.count < sweeps.joined().count ? "; --details shows all sizes and N" : "")
        let ratio = hasCodecs ? [CollectiveRow.codecFields[0]] : []
        return TextTable(rows, fields + CollectiveRow.mixingFields + ratio).rendered(width: Terminal.shortWidth)
            + note.wrapped() + "\n"
    }

    /// The columns for the slowest iterations.
    private static var tailFields: [TableField<CollectiveRow>] {
        [
            .number("p99.9") { $0.done.supportedP999Seconds.map(Quantity.seconds) ?? "-" },
            .number("max") { Quantity.seconds($0.done.maximumSeconds) },
        ]
    }

    private static var predicted: TableField<CollectiveRow> {
        .number("predicted") { $0.predictedSeconds.map { Quantity.seconds($0) } ?? "-" }
    }

    private static var busBandwidth: TableField<CollectiveRow> {
        .number("busbw", unit: "GB/s") { CollectiveRow.gigabytes($0.busBytesPerSecond) }
    }

    private var barrierTable: TextTable {
        TextTable(
            barriers,
            [CollectiveRow.workersField, .number("barrier") { Quantity.seconds($0.done.p50Seconds) }] + Self.tailFields)
    }

    /// One line for each size of a single collective.
    private var sizeTable: TextTable {
        let limit: TableField<CollectiveRow> =
            sweeps[0][0].predictedSeconds != nil
            ? Self.predicted
            : .number("memcpy", unit: "GB/s") { CollectiveRow.gigabytes($0.copyBytesPerSecond) }
        return TextTable(
            sweeps[0],
            [
                .number("size") { Quantity.bytes($0.bytes) },
                .number("time") { Quantity.seconds($0.done.p50Seconds) },
                .number("algbw", unit: "GB/s") { CollectiveRow.gigabytes($0.bytesPerSecond) },
                Self.busBandwidth, limit,
            ] + Self.tailFields)
    }

    /// The indices of the sizes for which a table of 80 columns has room.
    private var shownSizes: [Int] {
        let columnCounts = hasCodecs ? [3, 2] : [4, 3, 2]
        let choices = columnCounts.map(sweeps[0].evenlySpacedIndices)
        return choices.first { sizes in
            let text = TextTable(sweeps, fields(at: sizes)).rendered(width: nil)
            return text.split(separator: "\n").allSatisfy { $0.count <= Terminal.shortWidth }
        } ?? choices[choices.count - 1]
    }

    private var hasPredictions: Bool { !hasCodecs && sweeps.contains { $0[0].predictedSeconds != nil } }

    /// The sweeps to show. If there are too many, a sweep is shown only if it is the fastest for its worker count at
    /// one of the shown sizes.
    private var shownSweeps: [[CollectiveRow]] {
        if sweeps.count <= Self.mostLines { return sweeps }
        let shownSizes = shownSizes
        return sweeps.filter { sweep in shownSizes.contains { isFastest(sweep, atSize: $0) } }
    }

    /// Whether `sweep` is the fastest of its worker count and network at the size with this index.
    private func isFastest(_ sweep: [CollectiveRow], atSize index: Int) -> Bool {
        let competitors = sweeps.filter {
            $0[0].workers == sweep[0].workers && $0[0].network == sweep[0].network
        }
        let fastest = competitors.min { $0[index].done.p50Seconds < $1[index].done.p50Seconds }
        return fastest?[0].algorithm == sweep[0].algorithm
    }

    /// One line for each sweep, with its times at a few sizes.
    private var comparison: TextTable { TextTable(shownSweeps, fields(at: shownSizes)) }

    /// The columns of `comparison`. `sizes` has indices into a sweep. The last columns describe the largest size.
    private func fields(at sizes: [Int]) -> [TableField<[CollectiveRow]>] {
        var fields: [TableField<[CollectiveRow]>] = [.text("collective") { $0[0].algorithm.label }]
        if namesWorkers { fields.append(.number("N") { "\($0[0].workers)" }) }
        if namesBandwidths { fields.append(CollectiveRow.networkField.of { $0[0] }) }
        fields += sizes.map { i -> TableField<[CollectiveRow]> in
            .number(Quantity.bytes(sweeps[0][i].bytes)) { Quantity.seconds($0[i].done.p50Seconds) }
        }
        let ofLargest =
            hasCodecs ? CollectiveRow.codecFields : (hasPredictions ? [Self.predicted] : []) + [Self.busBandwidth]
        return fields + ofLargest.map { $0.of { (sweep: [CollectiveRow]) in sweep[sweep.count - 1] } }
    }

    /// The mean bus bandwidth over all sizes, as in nccl-tests.
    private static func average(_ rows: [CollectiveRow]) -> Double {
        let rates = rows.map(\.busBytesPerSecond).filter(\.isFinite)
        return rates.reduce(0, +) / Double(max(1, rates.count))
    }

    private func name(_ row: CollectiveRow) -> String {
        row.algorithm.label + (namesWorkers ? " with N = \(row.workers)" : "")
    }

    private var notes: [String] {
        let correct = sweeps.filter { sweeps.count == 1 || $0.allSatisfy { ($0.wrong ?? 0) == 0 } }
        guard let largest = correct.first?.last?.bytes else { return spread(barriers) }
        let legend =
            if sweeps.count == 1 {
                "times are until the slowest rank is done; average bus bandwidth: "
                    + "\(CollectiveRow.gigabytes(Self.average(correct[0]))) GB/s"
            } else if hasCodecs {
                "times are medians until the slowest rank is done, and include the codec. At the largest size, messages are `ratio` times "
                    + "smaller, and `error` is |result - mean|^2 / |mean|^2"
            } else {
                "times are medians until the slowest rank is done; "
                    + (hasPredictions ? "the predicted time and the bus bandwidth are" : "the bus bandwidth is")
                    + " for \(Quantity.bytes(largest))"
            }
        var notes = [legend]
        if shownSweeps.count < sweeps.count { notes.append("these are the fastest for each N; --details shows all") }
        let ofLargest = correct.map { $0[$0.count - 1] }
        let fastest = ofLargest.min { $0.done.p50Seconds < $1.done.p50Seconds }
        if sweeps.count > 1, let fastest, fastest.isWithinErrorLimit == false {
            notes.append("\(name(fastest)) does not win, because its error is above the limit of --max-error")
        }
        return notes + barrierNote + spread(ofLargest)
    }

    private var barrierNote: [String] {
        let times = barriers.map {
            Quantity.seconds($0.done.p50Seconds) + (namesWorkers ? " (N = \($0.workers))" : "")
        }
        return times.isEmpty ? [] : ["barrier: " + times.joined(separator: ", ")]
    }

    /// A line that names the fastest and the slowest rank. It describes the row with the shortest median time at the
    /// largest worker count. Empty for a single worker.
    private func spread(_ rows: [CollectiveRow]) -> [String] {
        let ofMostWorkers = rows.filter { $0.workers > 1 && $0.workers == rows.last?.workers }
        guard let row = ofMostWorkers.min(by: { $0.done.p50Seconds < $1.done.p50Seconds }), let fastest = row.fastest,
            let slowest = row.slowest, fastest.rank != slowest.rank
        else { return [] }
        let size = row.algorithm == .barrier ? "" : " at \(Quantity.bytes(row.bytes))"
        return [
            "\(name(row))\(size): fastest \(Quantity.seconds(fastest.seconds)) (rank \(fastest.rank)), "
                + "slowest \(Quantity.seconds(slowest.seconds)) (rank \(slowest.rank))"
        ]
    }
}
