// Formats the default output of a benchmark with `--placement distances`. The main thread uses this code.

import Platform
import Reporting

/// A table for the smallest size and one for the largest. Each has a line for each operation, and a column for each
/// distance: how far apart the workers' CPUs are in the machine.
struct DistanceOutline {
    /// The median time of one operation at one size and distance.
    struct Entry {
        let name: String
        let bytes: Int
        let distance: String
        let seconds: Double
    }

    let entries: [Entry]

    var text: String {
        let operations = entries.grouped(by: \.name)
        // Take the sizes from the operation that has the most. A barrier has only one size.
        let sizes = operations.map { $0.map(\.bytes).distinct }.max { $0.count < $1.count } ?? []
        let ends = [sizes.first, sizes.last].compactMap(\.self).distinct
        // An operation that has neither of these sizes gets a table of its own.
        let others = operations.filter { operation in !operation.contains { ends.contains($0.bytes) } }
        let tables = ends.map { table(at: $0, operations) } + others.map { table(at: $0[0].bytes, [$0]) }
        return tables.joined(separator: "\n")
    }

    private func table(at bytes: Int, _ operations: [[Entry]]) -> String {
        let lines = operations.map { $0.filter { $0.bytes == bytes } }.filter { !$0.isEmpty }
        let times = entries.map(\.distance).distinct.map { distance -> TableField<[Entry]> in
            // Drop the prefix "smt-", so that five distances fit into 80 columns.
            .number(String(distance.trimmingPrefix("smt-"))) { line in
                line.first { $0.distance == distance }.map { Quantity.seconds($0.seconds) } ?? "-"
            }
        }
        let header = bytes == 0 ? "median" : "median at \(Quantity.bytes(bytes))"
        return TextTable(lines, [.text(header) { $0[0].name }] + times).rendered(width: Terminal.shortWidth)
    }

    /// A line on the CPUs of each distance.
    static func legend(_ placements: [Placement]) -> String {
        let parts = placements.map { "\($0.rule) \($0.cpuList)" }
        let workers = Quantity.plural(placements[0].workers.count, "worker")
        return ("CPUs of \(workers): " + parts.joined(separator: "; ")).wrapped() + "\n"
    }
}

extension Placement {
    /// The CPUs by rank, such as `0-3,8`.
    var cpuList: String { CPUList.format(workers.compactMap(\.cpu)) }
}
