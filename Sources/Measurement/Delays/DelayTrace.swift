// Reads measured delays for `delayed-sgd:law=trace:FILE`.

package import Platform

/// The delays in a file: in their order if the file has one, otherwise as a histogram.
package enum DelayTrace: Sendable, Equatable {
    case sequence([Int])
    /// The number of updates with each tau, in increasing order of tau. `run` names their source, if the file does.
    case histogram(taus: [Int], counts: [Double], run: String? = nil)

    private static let expected =
        "a whole number in each line, a log of updates, a record or a file of \(Setting.stalenessOut)"
    private static let longest = DelayDistribution.longest

    /// Reads a column of delays, a log of updates, a run record or a file that `--staleness-out` wrote.
    ///
    /// If the file has several settings, `run` selects one by its line in the table that the command printed, counted
    /// from 1. The seeds of that setting are pooled.
    package init(reading path: String, run: Int? = nil) throws(InputError) {
        let (name, all) = try InputFiles.contents(of: path, expected: Self.expected, atMost: TextLines.maximumBytes)
        let bytes = all.dropFirst(all.starts(with: [0xEF, 0xBB, 0xBF]) ? 3 : 0)
        let kind = DelayFile(bytes)
        if let run, kind != .json, kind != .histograms {
            throw InputError(at: name, found: "no runs for run=\(run) to choose from", expected: "a record")
        }
        // A trace has no place for notes, so a line that is cut off is an error.
        var notes: [String] = []
        if kind != .json, CutLine.removed(from: bytes, name: name, notes: &notes).count < bytes.count {
            throw InputError(at: name, found: "a line that is cut off", expected: "whole lines; remove that line")
        }
        switch kind {
        case .json: try self.init(StoredDelays.all(json: bytes, name: name), run: run, name: name)
        case .histograms: try self.init(StoredDelays.all(csv: bytes, name: name), run: run, name: name)
        case .log, .threeColumns:
            let updates = try UpdateLogReader.updates(in: bytes, name: name)
            if kind == .threeColumns, UpdateLogReader.repeatsVersions(updates) {
                throw InputError(
                    at: name, found: "three columns without a header, and the third repeats its values",
                    expected: "one column of delays, or the header \(StalenessSummary.form)")
            }
            let delays = updates.sorted { $0.write < $1.write }.map(\.tau)
            try Self.check(largest: delays.max(), name: name)
            self = .sequence(delays.map { Int($0) })
        case .columns: self = .sequence(try Self.delays(TextLines(reading: path, expected: Self.expected)))
        }
    }

    private init(_ runs: [StoredDelays], run: Int?, name: String) throws(InputError) {
        let lines = StoredDelays.byLine(runs)
        let names = lines.enumerated().map { "run=\($0 + 1)" + ($1[0].label.isEmpty ? "" : " (\($1[0].label))") }
        guard run.map({ lines.indices.contains($0 - 1) }) ?? (lines.count <= 1) else {
            throw InputError(
                at: name, found: "\(lines.count) run\(lines.count == 1 ? "" : "s")",
                expected: "one of the settings " + names.prefix(8).joined(separator: ", ")
                    + (lines.count > 8 ? ", …" : ""))
        }
        let chosen = lines.isEmpty ? [] : lines[(run ?? 1) - 1]
        let pairs = chosen.flatMap(\.histogram).filter { $0[1] > 0 }
        let counts = Dictionary(pairs.map { ($0[0], Double($0[1])) }, uniquingKeysWith: +).sorted { $0.key < $1.key }
        try Self.check(largest: counts.last?.key, name: name)
        let source = chosen[0].label + (chosen.count > 1 ? ", \(chosen.count) seeds" : "")
        self = .histogram(
            taus: counts.map { Int($0.key) }, counts: counts.map(\.value),
            run: chosen[0].label.isEmpty ? nil : source.printable)
    }

    private static func check(largest: UInt64?, name: String) throws(InputError) {
        guard let largest else {
            throw InputError(at: name, found: "no values of tau", expected: "a run that measured staleness")
        }
        if largest > longest { throw InputError(at: name, found: "tau \(largest)", expected: "at most \(longest)") }
    }

    /// Reads one delay from each line.
    package static func delays(_ text: TextLines) throws(InputError) -> [Int] {
        var delays: [Int] = []
        for row in text.rows where !row.fields.allSatisfy({ LogLine.isMissing(Array($0.utf8)[...]) }) {
            guard row.fields.count == 1, let tau = Int(whole: row.fields[0]), (0...longest).contains(tau) else {
                throw InputError(
                    at: text.place(row.line), found: TextLines.shown(text.lines[row.line]),
                    expected: "a whole number from 0 to \(longest)")
            }
            delays.append(tau)
        }
        if delays.isEmpty { throw InputError(at: text.name, found: "no delays", expected: "one in each line") }
        return delays
    }
}
