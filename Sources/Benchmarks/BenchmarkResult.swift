// Holds what a `BenchmarkRequest` has measured.

import Compression
import Measurement
import Platform
import Reporting

/// The times of all contestants at all sizes. Its description is the answer, a table and any warnings.
public struct BenchmarkResult: Sendable, CustomStringConvertible {
    /// One contestant at one size.
    public struct Row: Sendable {
        public let name: String
        /// The size of the vector.
        public let bytes: Int
        /// The median time of one exchange, or of encoding and decoding once.
        public let seconds: Double
        /// How many times smaller than the vector its messages are; nil without a codec.
        public let compressionRatio: Double?
        /// The squared error of the result, divided by the squared norm of the exact one; nil if it was not measured.
        public let relativeSquaredError: Double?
        /// The number of wrong results that a check found. It should be 0.
        public let wrong: Int
    }

    /// For each range of sizes, a line that names the fastest contestant, a tie, or undecided leaders. Empty for a single
    /// contestant.
    public let answer: [String]
    public let rows: [Row]
    /// Why the times may be wrong, such as a busy machine.
    public let warnings: [String]

    public var description: String {
        func number(_ value: Double?) -> String { value.map { Quantity.number($0, digits: 3) } ?? "-" }
        var table = TextTable([.text("contestant")] + ["size", "time", "ratio", "error", "#wrong"].map { .number($0) })
        for row in rows {
            table.append([
                row.name, Quantity.bytes(row.bytes), Quantity.seconds(row.seconds), number(row.compressionRatio),
                number(row.relativeSquaredError), "\(row.wrong)",
            ])
        }
        func text(_ lines: [String]) -> String { lines.map { $0.printable.wrapped() + "\n" }.joined() }
        return text(answer) + table.rendered(width: nil) + text(warnings)
    }
}

extension BenchmarkResult.Row {
    init(_ outcome: CodecSweep.Outcome) {
        let speed = outcome.speed
        let accuracy = outcome.accuracy
        self.init(
            name: outcome.configuration.description, bytes: 4 * outcome.count,
            seconds: speed.encode.p50Seconds + speed.decode.p50Seconds,
            compressionRatio: Double(4 * outcome.count) / accuracy.encodedBytes,
            relativeSquaredError: accuracy.squaredNorm > 0 ? accuracy.squaredError.value / accuracy.squaredNorm : nil,
            wrong: outcome.wrong ?? 0)
    }

    init(_ row: CollectiveRow) {
        self.init(
            name: row.algorithm.label, bytes: row.bytes, seconds: row.done.p50Seconds,
            compressionRatio: row.compressionRatio, relativeSquaredError: row.relativeSquaredError,
            wrong: row.wrong ?? 0)
    }
}
