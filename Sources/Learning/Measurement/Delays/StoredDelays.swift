// Reads the histograms of tau from records and from files of `--staleness-out`.

internal import FoundationEssentials
internal import Platform

/// The histogram of tau of one run in a file.
struct StoredDelays {
    /// The first columns of the CSV of `--staleness-out`.
    static let columns = "table,index,value,count"

    /// `label` names the algorithm and the number of workers. `label` and `seed` are empty if the file does not give
    /// them.
    var label = ""
    var seed = ""
    /// The run's line in the table that `relaxed staleness` printed, which may differ from its position in the file.
    /// Nil in files of other commands.
    var tableLine: Int?
    /// Pairs of tau and its count. Empty if the run did not measure tau.
    var histogram: [[UInt64]] = []

    /// The runs of a record, or of the JSON of `--staleness-out`.
    static func all(json bytes: ArraySlice<UInt8>, name: String) throws(InputError) -> [StoredDelays] {
        try TextLines.requireMemory(TextLines.memoryPerByteOfJSON * bytes.count, toRead: name)
        let decoder = JSONDecoder()
        let data = Data(bytes)
        // The file is an object with a list of runs, a single run, or an array of runs.
        let list = try? decoder.decode(RunList.self, from: data)
        let runs =
            list?.runs ?? (try? [decoder.decode(StoredRun.self, from: data)])
            ?? (try? decoder.decode([StoredRun].self, from: data)) ?? []
        var all = runs.compactMap(\.delays)
        for (index, line) in zip(all.indices, list?.tableLines ?? []) { all[index].tableLine = line }
        guard !all.isEmpty, all.count == runs.count else {
            throw InputError(
                at: name, found: "JSON without a histogram of tau",
                expected: "a file that \(Setting.json) or \(Setting.stalenessOut) wrote for a training run")
        }
        return all
    }

    /// The runs in the CSV of `--staleness-out`. Each run begins with its lines `all,,TAU,COUNT`, and only these are
    /// read. They may continue with `,ALGORITHM,WORKERS,SEED`, and then with `,TABLE_LINE`.
    static func all(csv bytes: ArraySlice<UInt8>, name: String) throws(InputError) -> [StoredDelays] {
        var runs = [StoredDelays]()
        var wasHistogramLine = false
        let header = bytes.prefix { $0 != UInt8(ascii: "\n") && $0 != UInt8(ascii: "\r") }
        let hasTableLineColumn = header.suffix("tableLine".utf8.count).elementsEqual("tableLine".utf8)
        for line in TableLine.all(in: bytes) {
            let fields = line.fields(separator: TableLine.comma)
            let isHistogramLine = fields[0] == "all"
            defer { wasHistogramLine = isHistogramLine }
            guard isHistogramLine else { continue }
            guard fields.count >= 4, let tau = LogTable.number(fields[2]), let count = LogTable.number(fields[3]) else {
                throw InputError(
                    at: "\(name):\(line.number)", found: line.shown, expected: "all,,TAU,COUNT")
            }
            if !wasHistogramLine {
                let keys = Array(fields.dropFirst(4).dropLast(hasTableLineColumn ? 1 : 0))
                let label = keys.count < 3 ? "" : label(keys[0], keys[1])
                let tableLine = hasTableLineColumn ? fields.last.flatMap(LogTable.number) : nil
                runs.append(StoredDelays(label: label, seed: keys.last ?? "", tableLine: tableLine))
            }
            runs[runs.count - 1].histogram.append([UInt64(tau), UInt64(count)])
        }
        return runs
    }

    /// Groups the seeds of each setting, by `tableLine` if all runs have one. Otherwise a group consists of successive
    /// runs with the same label and different seeds.
    static func bySetting(_ runs: [StoredDelays]) -> [[StoredDelays]] {
        if runs.allSatisfy({ $0.tableLine != nil }) {
            return Dictionary(grouping: runs) { $0.tableLine ?? 0 }.sorted { $0.key < $1.key }.map(\.value)
        }
        var groups: [[StoredDelays]] = []
        for run in runs {
            if let last = groups.last, last.allSatisfy({ $0.label == run.label && $0.seed != run.seed }) {
                groups[groups.count - 1].append(run)
            } else {
                groups.append([run])
            }
        }
        return groups
    }

    fileprivate static func label(_ algorithm: String, _ workers: String) -> String { "\(algorithm) N = \(workers)" }
}

/// The top level of a file with several runs.
private struct RunList: Decodable {
    let runs: [StoredRun]?
    let tableLines: [Int]?
}

/// The histogram of one run; nil if its JSON has none.
private struct StoredRun: Decodable {
    let delays: StoredDelays?

    init(from decoder: any Decoder) throws {
        var delays = try Stored(from: decoder).delays
        // In an old record, only the decoder of `RunRecord` can tell whether the histogram is one of tau.
        if let run = try? RunRecord(from: decoder), run.staleness.counts != .staleness { delays?.histogram = [] }
        self.delays = delays
    }
}

/// The JSON keys that this reader needs. One type decodes all levels: a run, its settings and its staleness.
private final class Stored: Decodable {
    let settings, staleness: Stored?
    let algorithm: String?
    let workers, tableLine: Int?
    let varied: [String: String]?
    let seed: UInt64?
    let counts: StalenessSummary.Counted?
    let histogram: [[UInt64]]?

    /// A key is read from this level if the file has no nested object for it.
    var delays: StoredDelays? {
        let run = settings ?? self
        let summary = staleness ?? self
        guard let histogram = summary.histogram, histogram.allSatisfy({ $0.count == 2 }) else { return nil }
        let isTau = (summary.counts ?? .staleness) == .staleness
        let otherSettings = (varied ?? [:]).filter { !["workers", "algorithm"].contains($0.key) }
        let suffix = otherSettings.map { name, value in ", \(name) \(value)" }.sorted().joined()
        let label = run.algorithm.map { StoredDelays.label($0, "\(run.workers ?? 1)") + suffix } ?? ""
        return StoredDelays(
            label: label, seed: run.seed.map { "\($0)" } ?? "", tableLine: tableLine, histogram: isTau ? histogram : [])
    }
}
