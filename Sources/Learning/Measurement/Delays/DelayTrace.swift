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

    /// Reads whatever `staleness --log` reads, a run record, or a file that `--staleness-out` wrote. Adds notes on how
    /// the file was understood.
    ///
    /// If the file has several settings, `run` selects one by its line in the table that the command printed, counted
    /// from 1. The seeds of that setting are pooled.
    package init(reading path: String, run: Int? = nil, notes: inout [String]) throws(InputError) {
        let (name, contents) = try InputFiles.unpackedContents(of: path, expected: Self.expected)
        let bytes = try DelayText.text(of: contents, name: name, expected: Self.expected)
        switch DelayFile(bytes) {
        case .json: try self.init(StoredDelays.all(json: bytes, name: name), run: run, name: name)
        case .histograms:
            // Our own program wrote the file in one piece, so a line that is cut off means that it is damaged.
            var cutLines: [String] = []
            guard CutLine.removed(from: bytes, name: name, notes: &cutLines).count == bytes.count else {
                throw InputError(at: name, found: "a line that is cut off", expected: "whole lines; remove that line")
            }
            try self.init(StoredDelays.all(csv: bytes, name: name), run: run, name: name)
        case .table:
            if let run {
                throw InputError(at: name, found: "no runs for run=\(run) to choose from", expected: "a record")
            }
            do { self = try Self(text: bytes, name: name, notes: &notes) } catch {
                // A trace may be made up, so its one column may count up or have any title, unlike measured delays.
                guard let delays = try? Self.delays(TextLines(reading: path, expected: Self.expected))
                else { throw error }
                self = .sequence(delays)
            }
        }
    }

    private init(text: ArraySlice<UInt8>, name: String, notes: inout [String]) throws(InputError) {
        let delays: [UInt64]
        switch try DelayText(text, name: name, keepsOrder: true, notes: &notes) {
        case .versions(var log):
            try log.sort(name: name, notes: &notes)
            delays = log.updates.map { UInt64($0.tau) }
        case .stamps(var log):
            try log.sort(name: name, notes: &notes)
            delays = log.delays
        case .columns(let columns) where columns.counts.isEmpty: delays = columns.inOrder ?? []
        case .columns(let columns):
            // The table is a histogram, which has no order.
            let pairs = columns.counts.flatMap { worker, counts in zip(columns.byWorker[worker] ?? [], counts) }
            self = try Self.pooling(pairs.map { [$0, $1] }, run: nil, name: name)
            return
        }
        try Self.check(largest: delays.max(), name: name)
        self = .sequence(delays.map { Int($0) })
    }

    /// Pools the seeds of the setting that `run` selects.
    private init(_ runs: [StoredDelays], run: Int?, name: String) throws(InputError) {
        let settings = StoredDelays.bySetting(runs)
        let names = settings.enumerated().map { index, seeds -> String in
            let label = seeds[0].label
            return "run=\(index + 1)" + (label.isEmpty ? "" : " (\(label))")
        }
        let selectsOneSetting = run.map { settings.indices.contains($0 - 1) } ?? (settings.count <= 1)
        guard selectsOneSetting else {
            throw InputError(
                at: name, found: "\(settings.count) run\(settings.count == 1 ? "" : "s")",
                expected: "one of the settings " + names.prefix(8).joined(separator: ", ")
                    + (settings.count > 8 ? ", …" : ""))
        }
        let chosen = settings.isEmpty ? [] : settings[(run ?? 1) - 1]
        let label = chosen.first?.label ?? ""
        let source = label + (chosen.count > 1 ? ", \(chosen.count) seeds" : "")
        self = try Self.pooling(chosen.flatMap(\.histogram), run: label.isEmpty ? nil : source.printable, name: name)
    }

    /// Makes a histogram from pairs [tau, count]. If a tau occurs in several pairs, their counts are added.
    private static func pooling(_ pairs: [[UInt64]], run: String?, name: String) throws(InputError) -> DelayTrace {
        let counted = pairs.filter { $0[1] > 0 }.map { ($0[0], Double($0[1])) }
        let counts = Dictionary(counted, uniquingKeysWith: +).sorted { $0.key < $1.key }
        try check(largest: counts.last?.key, name: name)
        return .histogram(taus: counts.map { Int($0.key) }, counts: counts.map(\.value), run: run)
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
        for row in text.rows where !row.fields.allSatisfy(LogTable.isMissing) {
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
