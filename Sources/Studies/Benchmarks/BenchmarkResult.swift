// Holds what a `BenchmarkRequest` has measured.

import Measurement
import Platform
package import Reporting
package import SwitchModel

/// The times of all contestants at all sizes. Its description is what `relaxed bench` prints.
///
/// It is `Sendable` because its JSON objects hold only immutable values.
public struct BenchmarkResult: @unchecked Sendable, CustomStringConvertible {
    /// One contestant at one size.
    public struct Row: Sendable {
        /// The name of the contestant, such as a codec or a collective.
        public let name: String
        /// The size of the vector.
        public let bytes: Int
        /// The number of workers that took part.
        public let workers: Int
        /// The median time of one exchange or message, or of encoding and decoding once.
        public let seconds: Double
        /// How many times smaller than the vector its messages are; nil without a codec.
        public package(set) var compressionRatio: Double?
        /// The squared error of the result, divided by the squared norm of the exact one; nil if it was not measured.
        public package(set) var relativeSquaredError: Double?
        /// The bandwidth of the modelled network, if the benchmark names a winner for each.
        public package(set) var bitsPerSecond: Double?
        /// The number of wrong results that a check found. Unless it is 0, the contestant cannot win.
        public let wrong: Int

        package init(name: String, bytes: Int, workers: Int, seconds: Double, wrong: Int?) {
            self.name = name
            self.bytes = bytes
            self.workers = workers
            self.seconds = seconds
            self.wrong = wrong ?? 0
        }
    }

    /// Whole lines that the output may leave out, and the noun by which it then counts them, as in `2 more codecs`.
    package typealias Extra = (noun: String, text: String)

    /// The lines of a small terminal, and those of a large one.
    private static let screenLines = [Terminal.smallHeight, 40]

    /// For each range of sizes, a line that names the fastest contestant, a tie, or undecided leaders. For exchanges with codecs, a
    /// line for each network. Empty if there is nothing to choose from, and if contestants are missing.
    public package(set) var answer: [String] = []
    /// One row for each contestant at each size. Over MPI, only process 0 gets rows.
    public package(set) var rows: [Row] = []
    /// Why the times may be wrong or incomplete, such as a busy machine.
    public package(set) var warnings: [String] = []
    /// What the benchmark has chosen or left out.
    public package(set) var notes: [String] = []
    /// Whether all contestants were measured. A stop request or a lack of memory makes it false.
    public package(set) var isComplete = true
    /// The messages of the first iterations, if the request has asked for them.
    package var timeline: Timeline?

    /// The rows of a benchmark of collectives.
    package var collectiveRows: [CollectiveRow] = []

    /// The tables and their legends.
    package var tables = ""
    /// The parts of the answer and the tables that a full screen may leave out, the least important first.
    package var extras: [Extra] = []
    /// The record without its header, and its rows.
    package var body: JSONObject = [:]
    package var bodyRows: [JSONObject] = []
    /// The seed, if the results depend on it, and whether every run has the same results.
    package var seed: UInt64?
    package var isReproducible = false
    /// The network that was fitted over MPI, as the options `--latency` and `--bandwidth` take it.
    package var measuredNetwork: (latency: String, bandwidth: String)?

    package init() {}

    public var description: String { notesText + findings + Self.text(ofWarnings: warnings) }

    private var notesText: String { Self.text(of: notes.map { Note($0).description }) }

    /// The answer and the tables. Extras are left out until the text fits on one screen with the notes and warnings.
    /// If it cannot fit even a large screen without them, nothing is left out. A text that is too long for a small
    /// terminal ends with the answer again, because its beginning scrolls away.
    package var findings: String {
        let answer = Self.text(of: answer)
        return Self.screenLines.lazy.compactMap(findings(within:)).first ?? answer + tables + answer
    }

    private func findings(within lines: Int) -> String? {
        let remarks = notesText + Self.text(ofWarnings: warnings)
        let first = Self.text(of: answer)
        // The answers for many networks would take the room of the tables.
        let ending = lines > Terminal.smallHeight && first.lineCount <= lines / 4 ? first : ""
        func fits(_ text: String) -> Bool { (text + ending + remarks).lineCount <= lines }
        var remaining = first + tables
        if fits(remaining) { return remaining + ending }
        // A small screen must keep all answers, and a third of the rest or three of them.
        let others = extras.prefix { $0.noun != "answer" }.count
        let mostOmitted = lines == Self.screenLines[0] ? max(others * 2 / 3, others - 3) : extras.count
        for (index, extra) in extras.prefix(mostOmitted).enumerated() {
            remaining.replace("\n" + extra.text, with: "\n", maxReplacements: 1)
            let omittedByNoun = extras[...index].map(\.noun).grouped(by: \.self)
            let missing = omittedByNoun.map { nouns in Quantity.plural(nouns.count, "more " + nouns[0]) }
            let short = remaining + "--details shows \(missing.listed("and"))\n"
            if fits(short) { return short + ending }
        }
        return nil
    }

    /// The JSON text that `relaxed bench --json` writes. `relaxed report` and `relaxed bench compare` read it.
    public func record() throws -> String {
        try JSONOutput.text(
            of: HeadedRecord(environment: RunEnvironment(seed: seed, isReproducible: isReproducible), body: body))
    }

    package static func text(ofWarnings lines: [String]) -> String {
        text(of: lines.map { Note(warning: $0).description })
    }

    package static func text(of lines: [String]) -> String { lines.map { $0.printable.wrapped() + "\n" }.joined() }
}
