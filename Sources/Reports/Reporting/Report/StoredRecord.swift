// Reads records from files. It reads only the parts that figures need.

import FoundationEssentials
package import Measurement
package import Platform
import Writers

/// A record that `relaxed train`, `staleness`, `bench` or `simulate` wrote with `--json`.
package struct StoredRecord: Decodable, Sendable {
    package struct Times: Decodable, Sendable {
        let p50Seconds: Double
        let p999Seconds, maximumSeconds: Double?
    }

    /// One line of a benchmark's table. Each kind of benchmark writes only some keys: see `records.schema.json`.
    package struct BenchRow: Decodable, Sendable {
        /// The name of the collective. A row without it has `codec` or `mailbox`.
        let algorithm: String?
        let codec: String?
        let mailbox: String?
        let workers: Int?
        /// The distance between the ranks' cores; nil unless the benchmark compared distances.
        let distance: String?
        let bytes: Double
        let seconds: Times?
        let algorithmBytesPerSecond: Double?
        let busBytesPerSecond: Double?
        let bytesPerSecond: Double?
        let copyBytesPerSecond: Double?
        let predictedSeconds: Double?
        let encodeBytesPerSecond: Double?
        let decodeBytesPerSecond: Double?
        let encodedBytes: Double?
        let relativeSquaredError: Double?
        /// The codec as the user named it. `codec` has its full name, which may change with the size.
        let givenCodec: String?
        let resultRelativeSquaredError: Double?
        let breakEvenBytesPerSecond: Double?
        /// The compression ratio.
        let ratio: Double?
        /// The factor by which a round of gossip shrinks the workers' disagreement, and the time to shrink it tenfold.
        let rho, secondsToTenth: Double?
        /// The times until the slowest rank has finished.
        let doneSeconds: Times?
        let bitsPerSecond: Double?
        /// Set if the benchmark has compared several latencies.
        let latencySeconds: Double?
        let isWithinErrorLimit, isUnbiased: Bool?
        let bitsPerValue: Double?
        let iterations: Int?
        /// How the row compares with the fastest alternative; nil if it has none.
        let standing: String?
        let relativeTime, relativeTimeLow, relativeTimeHigh: Double?

        /// The median time. A collective is done when its slowest rank is, if the row has that time.
        var time: Double? { (doneSeconds ?? seconds)?.p50Seconds }
    }

    /// One message of a simulation. It is posted `at` a time in seconds, and travels from `start` to `end`.
    package struct Event: Decodable, Sendable {
        let from: Int
        let to: Int
        let megabytes: Double
        let at: Double
        let start: Double
        let end: Double
    }

    /// The keys at the top level, without those of a single run. Each subcommand writes only some of them.
    struct Content: Decodable {
        let version: String?
        let commandLine: [String]?
        let machine: RunEnvironment.Machine?
        let toolchain: RunEnvironment.Toolchain?
        let startedAt: String?
        /// From `train` and `staleness` with several runs.
        let runs: [RunRecord]?
        /// From `bench`. The rows of `topology` have other keys, and no figure needs them.
        let rows: [BenchRow]?
        /// From `bench collectives` on a modelled network.
        let cost: Link?
        /// From `bench codecs` on tensors: one row for each codec.
        let totals: [BenchRow]?
        /// From `simulate`.
        let events: [Event]?
        let ranks: Int?
        let ports: String?
        let latencySeconds: Double?
        let secondsPerMegabyte: Double?
        let links: [String]?
        /// From `machine --measure-latency`.
        let latency: CoreLatencies?
        let pattern: String?
        /// Present only if layers are exchanged one by one.
        let overlap: Bool?
        /// From `survey`.
        let survey: SurveyFacts?
        let networkRuns: [RunRecord]?
        let warnings: [String]?
        /// The first lines of a benchmark's output.
        let answer: [String]?
        /// The codecs or exchanges that a benchmark recommends.
        let choices: [UntypedValue]?
    }

    /// The equal links of a modelled network.
    struct Link: Decodable, Sendable { let secondsPerMegabyte: Double? }

    /// The path of the file.
    private(set) var path = ""
    let content: Content
    package var runs: [RunRecord]
    /// The JSON of a survey, which its page embeds; empty for other records.
    private(set) var source: [UInt8] = []
    /// The times of a record of `bench`, and the rows of `bench compare`; nil for other records.
    let benchTimes: BenchTimes?
    let ratios: [StoredRatio]?

    /// The version of the record format that this program writes and reads.
    private static let schema = 1

    /// The record of a survey's study of the neural network, whose losses cannot be compared with those of `runs`.
    var ofNetwork: StoredRecord? {
        guard let networkRuns = content.networkRuns, !networkRuns.isEmpty else { return nil }
        var record = self
        record.runs = networkRuns
        return record
    }

    private enum CodingKeys: CodingKey { case schema, settings, runs, rows }

    package init(from decoder: any Decoder) throws {
        let container = try decoder.container(keyedBy: CodingKeys.self)
        let schema = try container.decode(Int.self, forKey: .schema)
        guard schema == Self.schema else {
            throw Unusable(found: "schema \(schema)", expected: "schema \(Self.schema)")
        }
        content = try Content(from: decoder)
        // The record of a single run has that run's keys at the top level.
        runs = try content.runs ?? (container.contains(.settings) ? [RunRecord(from: decoder)] : [])
        let hasRows = !(content.rows ?? []).isEmpty
        guard !runs.isEmpty || hasRows || content.events != nil || content.latency != nil else {
            throw Unusable(found: "a record without runs, rows or events")
        }
        if let latency = content.latency, !latency.isValid {
            throw Unusable(found: "an impossible matrix \"latency.seconds\"", expected: "a time for each pair of CPUs")
        }
        benchTimes = try? BenchTimes(from: decoder)
        ratios = try? container.decode([StoredRatio].self, forKey: .rows)
        for run in runs {
            if let matrix = run.staleness.delayedBy, !matrix.allSatisfy({ $0.count == matrix.count }) {
                throw Unusable(
                    found: "a matrix \"staleness.delayedBy\" that is not square",
                    expected: "a number for each pair of workers")
            }
        }
    }

    /// Why a record cannot be used. If `expected` is nil, the error gives a general description of a valid record.
    private struct Unusable: Error {
        let found: String
        var expected: String?
    }

    /// Reads the record at `path`, or that in a survey's page; `-` is standard input. Throws if it is not a record, or
    /// has another schema. Files of users go through `init(opening:)`, which also migrates them.
    package init(readingFrom path: String) throws(InputError) {
        let (name, bytes) = try TextLines.contents(of: path, expected: Self.expected, atMost: Self.mostBytes)
        try TextLines.requireMemory(TextLines.memoryPerByteOfJSON * bytes.count, toRead: name)
        guard let json = EmbeddedRecord.isPage(bytes) ? EmbeddedRecord.record(in: bytes) : bytes else {
            throw InputError(at: name, found: "a page without a record", expected: "a JSON record, or a survey's page")
        }
        try self.init(json, name: name)
    }

    private static let expected =
        "a record that relaxed train, staleness, bench, simulate or machine \(Setting("measure-latency")) wrote with \(Setting.json)"

    /// Reads the record in `bytes`, which is saved as the file `name`.
    package init(_ bytes: [UInt8], name: String) throws(InputError) {
        do {
            self = try JSONDecoder().decode(StoredRecord.self, from: Data(bytes))
        } catch {
            let fault =
                switch error {
                case let error as Unusable: error
                case DecodingError.dataCorrupted: Unusable(found: "invalid or incomplete JSON")
                case DecodingError.keyNotFound(let key, let context):
                    Unusable(found: "no \(Self.key(context.codingPath + [key]))")
                case DecodingError.typeMismatch(_, let context), DecodingError.valueNotFound(_, let context):
                    Unusable(found: "\(Self.key(context.codingPath)) with a value of the wrong type")
                default: Unusable(found: "\(error)")
                }
            throw InputError(at: name, found: fault.found, expected: fault.expected ?? Self.expected)
        }
        self.path = name
        if content.survey != nil { source = bytes }
    }

    /// A unique name for each record: its file name, or its path if another file has the same name.
    static func shortNames(of records: [StoredRecord]) -> [String] {
        let paths = records.map(\.path)
        let names = paths.map(baseName)
        return paths.indices.map { index in
            if names.count(where: { $0 == names[index] }) == 1 { return names[index] }
            return paths[index] + (paths.count { $0 == paths[index] } == 1 ? "" : " #\(index + 1)")
        }
    }

    /// Larger files are not read. No record is that large.
    private static let mostBytes = 1 << 30

    private static func key(_ path: [any CodingKey]) -> String {
        path.isEmpty
            ? "the record"
            : "\"" + path.map { $0.intValue.map { "\($0)" } ?? $0.stringValue }.joined(separator: ".") + "\""
    }
}
