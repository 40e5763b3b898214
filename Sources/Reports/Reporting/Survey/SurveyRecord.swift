// Joins the records of a survey's parts into one.

import FoundationEssentials
import Measurement
package import Platform

/// The fields that only the record of `relaxed survey` has.
package struct SurveyFacts: Codable, Sendable {
    /// One command of the survey.
    package struct Part: Codable, Sendable {
        let name: String
        /// The command line, quoted for a shell.
        let command: String
        let seconds: Double

        package init(name: String, command: String, seconds: Double) {
            self.name = name
            self.command = command
            self.seconds = seconds
        }
    }

    /// The algorithms whose staleness the survey measures: Hogwild on one shared model, and asynchronous SGD.
    package static let algorithms = [hogwild, asgd]
    static let hogwild = "hogwild"
    static let asgd = "asgd"
    /// The options whose values a record may show. The values of others may be paths, column names or labels.
    package static let shareableOptions: Set = [
        "algorithm", "budget", "decimal", "format", "hash", "header", "hidden", "hold-out", "max-seconds", "objective",
        "seed", "with-train", "workers",
    ]
    /// The largest number of workers.
    let workers: Int
    /// The number of NUMA nodes.
    let nodes: Int
    let budgetSeconds: Double
    package var seconds = 0.0
    /// The share of the cores' time that other programs took, sampled before each part.
    package var loadOfOthers = 0.0
    /// The same for the most disturbed core; nil if it was not sampled.
    package var loadOfBusiestCore: Double?
    var parts: [Part] = []
    /// True if the record holds only allowed keys. Older records lack it, and may quote their data.
    let isShareable: Bool?

    package init(_ machine: Topology, workers: Int, budgetSeconds: Double) {
        self.workers = workers
        nodes = max(1, machine.nodes.count)
        self.budgetSeconds = budgetSeconds
        isShareable = true
    }

    /// The warning that other programs were using the cores; nil if the machine was idle.
    var loadWarning: String? {
        MachineLoad(mean: loadOfOthers, worst: loadOfBusiestCore ?? 0).finding.map {
            "these figures cannot be trusted: \($0). Repeat the survey when the machine is idle"
        }
    }
}

/// The record of `relaxed survey`. It has the same keys as the records of its parts (`runs`, `rows` and `latency`), so
/// `report` and `bench compare` can read it.
///
/// Users publish this record. Of its parts, only the runs have read their data, and `ShareableRun` filters these.
package struct SurveyRecord: Encodable {
    /// What the survey takes from the record of one of its commands.
    private struct PartRecord: Decodable {
        var runs, networkRuns: [UntypedValue]?
        let rows: [UntypedValue]?
        let latency: UntypedValue?
        let cacheLineSeconds: Double?
        let warnings: [String]?
    }

    package var facts: SurveyFacts
    package var warnings: [String] = []
    private var parts: [PartRecord] = []

    package init(_ facts: SurveyFacts) { self.facts = facts }

    /// Whether nothing was measured.
    package var isEmpty: Bool {
        parts.allSatisfy { ($0.runs ?? $0.networkRuns ?? $0.rows ?? []).isEmpty && $0.latency == nil }
    }

    /// Adds the record that a part has written.
    package mutating func add(_ json: [UInt8], of part: SurveyFacts.Part) throws {
        var record = try JSONDecoder().decode(PartRecord.self, from: Data(json))
        record.runs = record.runs?.map(ShareableRun.record)
        record.networkRuns = record.networkRuns?.map(ShareableRun.record)
        parts.append(record)
        facts.parts.append(part)
        if record.runs == nil { warnings += (record.warnings ?? []).map { "\(part.name): \($0)" } }
    }

    package func encode(to encoder: any Encoder) throws {
        let networkRuns = parts.flatMap { $0.networkRuns ?? [] }
        let object: JSONObject = [
            "networkRuns": networkRuns.isEmpty ? nil : networkRuns,
            "survey": facts, "warnings": [facts.loadWarning].compactMap(\.self) + warnings,
            "runs": parts.flatMap { $0.runs ?? [] }, "rows": parts.flatMap { $0.rows ?? [] },
            "latency": parts.compactMap(\.latency).first,
            "cacheLineSeconds": parts.compactMap(\.cacheLineSeconds).first,
        ]
        try object.encode(to: encoder)
    }
}
