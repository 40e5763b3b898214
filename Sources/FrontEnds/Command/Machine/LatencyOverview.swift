// Formats the table of `relaxed machine --measure-latency`. The main thread uses this code.

import Reporting

extension CoreLatencies {
    /// A line for each distance between two CPUs.
    var text: String {
        "time of a cache line from one CPU to another, among \(cpus.count) CPUs:\n"
            + TextTable(
                byDistance,
                [
                    .text("distance") { $0.distance.text }, .number("pairs") { Quantity.grouped($0.pairs) },
                    .number("median") { Quantity.seconds($0.p50Seconds) },
                    .number("min") { Quantity.seconds($0.minimumSeconds) },
                    .number("max") { Quantity.seconds($0.maximumSeconds) },
                ]
            ).rendered()
    }
}
