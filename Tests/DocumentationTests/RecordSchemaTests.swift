import ArgumentParser
import Foundation
import Measurement
import Platform
import Reporting
import Testing
import Training

@testable import Command

/// The JSON schema of the records, `records.schema.json`. Its keys and types are those of the Swift types that are
/// written, or of example records. Its descriptions are written in the file itself.
@Suite struct RecordSchemaTests {
    /// The timing keys of a record's header, which `RunEnvironment` does not have.
    private struct Times: Decodable {
        let processSeconds: Double?
        let processorSeconds: Double?
        let stageSeconds: [String: Double]?
    }
    /// The keys that no example produces on every machine and build. They come from `--clock mpi`, the wall clock, a
    /// user's own model, and defaults that depend on the cores.
    private struct WithoutExample: Decodable {
        struct Figures: Decodable {
            let processes, ranksPerProcess: Int?
            let cutsLayers, choosesWithinChunks, sendsLists, sendsRowFactors, sentNothing, fp16Overflowed: Bool?
            let fp16UnderflowShare, listBytesPerIteration: Double?
            let meanExchange: MeanExchange?
            let unreadOptions, collectiveOfSums: String?
            /// Only older records have it.
            let appliedShare: Double?
            let pollingCoreShare, computeLostShare, workersPerCPU, modelledSeconds, passOverRows: Double?
        }
        let exchange: Figures?
        let workerChoice: RunRecord.WorkerChoice?
        let stepLimit: RunRecord.StepLimit?
        let replayedRun, witness, fingerprintVersion: String?
        let traceNotes: [String]?
        let savedIdentity: [String: String]?
        let layout: RunRecord.Layout?
        let mostUsefulWorkers, varsigmaSampledRows, unstampedUpdates: Int?
        let tuning: StepSizeTuning?
        let pilot: PilotResult?
        let defaults: ChosenDefaults?
        let notes: [Note]?
        let speedUpOverFastest: RunRecord.SpeedUp?
        let gradientError: RunRecord.GradientError?
        let controls: RunRecord.Controls?
        let pairs: [RunRecord.Repeat]?
        let undisturbedRowsPerSecond, loadOfOthers: Double?
        let paddedGradientSeconds, stragglerFactor: Double?
        let stragglerIsInexact: Bool?
        let race: RaceResult?
        let rival: RivalResult?
        let lossTables: [LossTable]?
        let delaysOfRepeats: [[UInt64]]?
        let updatesOfTauRun: Int?
        let unfinished: String?
        let traits: [String]?
        let cacheLines: RunRecord.CacheLines?
    }
    /// Benchmark keys that are not always present. One needs at least two CPUs, and warnings need a disturbed run.
    private struct Probed: Decodable {
        let cacheLineSeconds, otherCacheLineSeconds: Double?
        let warnings, answer: [String]?
        let notes: [Note]?
        let shareOfCalls: [String: Double]?
    }
    private struct Warned: Decodable {
        let warnings, answer: [String]?
        let notes: [Note]?
        let shareOfCalls: [String: Double]?
    }

    /// The key of a prediction for a file in which only some rows have labels.
    private struct PartlyLabelled: Decodable { let labelledRows: Int? }

    private struct Surveyed: Decodable {
        /// A row of `bench`, whose keys the schema has there.
        struct Row: Decodable { init(from decoder: any Decoder) {} }
        let survey: SurveyFacts
        let rows: [Row]
        let runs: [RunRecord]
        let networkRuns: [RunRecord]?
        let latency: CoreLatencies?
        let cacheLineSeconds: Double?
        let warnings, answer: [String]?
        let shareOfCalls: [String: Double]?
    }
    private struct Runs: Decodable {
        let runs: [RunRecord]
        let summary: [RunSummary]?
        let tableLines: [Int]?
        let verdict: Verdict?
        let findings: [String]?
        let costs: [ConfigCost]?
        let speedUps: [ConfigSpeedUp]?
        let study, rivals: [StudyRow]?
        let bestSteps: [ConfigBestSteps]?
    }
    private struct Places: Decodable {
        let workers: [Placement.Worker]
        let verified: [PlacementEvidence]?
        let latency: CoreLatencies?
    }

    /// Algorithms that report figures of their own on their messages.
    private static let exchanging = [
        "choco-sgd --network links", "gradient-coding", "push-sum --faults loss:0.1", "ec-sgd",
        "gradient-coding:approximate=yes", "backup-workers", "ad-psgd",
        "local-sgd:period=adaptive", "delayed-sgd:probes=1",
    ].map { $0 + " --clock virtual --compute 1ms" }

    private static let standing = #""standing": "", "relativeTime": 1, "relativeTimeLow": 1, "relativeTimeHigh": 1"#

    private static let moved = #""otherDistanceSeconds": 1, "isAtUsualDistance": false"#

    private static let stopped = #""isComplete": false"#

    /// Parts of records with the keys that depend on measured times, or on rare options and data.
    private static let rare = [
        "train": #"{"movingShare": 1, "denseStepsBy": "", "defaults": {"version": ""}}"#,
        "advise": """
        {"candidates": [{"slowedBy": 1, "paysBelowBitsPerSecond": 1, "paysAboveLatencySeconds": 1,
          "measuredCodingSecondsPerMegabyte": 1, "codingStandardError": 1, "iterationsLookedAt": 1}],
         "asked": {"straggler": ""}, "adamArguments": "", "tiers": [{"adamArguments": ""}]}
        """,
        "advise-range": #"{"places": [{"adamCandidate": ""}]}"#,
        "bench-codecs": """
        {"smallestCodec": "", "rows": [{\(standing), \(stopped)}],
         "totals": [{\(standing)}]}
        """,
        "bench-collectives": """
        {"straggler": "", "fits": [{"distance": ""}], "placement": {"notices": [""]}, "cost": {"links": [""]},
         "choices": [{"adamArguments": "", "adamSeconds": 1, "latencySeconds": 1}],
         "rows": [{"latencySeconds": 1, "lateP50Seconds": 1, "lateMaximumSeconds": 1, "distance": "", "cpus": "", \(moved), \(stopped)}]}
        """,
        "bench-mailboxes": #"{"rows": [{"distance": "", "cpus": "", \#(standing), \#(moved), \#(stopped)}]}"#,
        "bench-compare": #"{"rows": [{"distance": "", "bitsPerSecond": 1}], "warnings": [""]}"#,
        "topology": #"{"imaginaryParts": [1]}"#, "predict": #"{"meanSquaredError": 1, "classes": [""]}"#,
        "data": #"{"labelRange": {"min": 1, "max": 1, "mean": 1}}"#, "data-dense": #"{"labelRange": {"min": 1}}"#,
    ]

    /// The required keys that distinguish the records that have no Swift type. Otherwise any damaged record would pass
    /// as one of them.
    private static let required: [String: Set<String>] = [
        "simulate": ["makespan"], "advise": ["asked", "candidates"], "advise-range": ["asked", "places"],
        "advise-sizes": ["implementations", "secondsPerIteration"], "theory": ["algorithms", "constants"],
        "topology": ["graph", "rho"], "topologies": ["rows"], "bench-collectives": ["clock", "rows"],
        "bench-codecs": ["input", "rows"], "container": ["tensors"], "bench-mailboxes": ["rows"],
        "bench-compare": ["old", "new", "rows"], "data": ["features", "nonzeros"],
        "data-dense": ["columns", "statistics"],
        "data-ratings": ["users", "items"], "predict": ["model", "rows"], "recommendations": ["best"],
        "algorithm": ["name", "summary"], "algorithms": ["rows"], "encoding": ["codec", "decoded"],
    ]

    private static let racing = ["hogwild:layout=shared", "cyclades", "buckwild"]
    private static let sizes = "--gradient-megabytes 1 --model-megabytes 2"

    /// The types whose keys a record has, and commands that write such records. The first file is of sparse rows.
    private static var records: [(name: String, types: [any Decodable.Type], examples: [String])] {
        [
            (
                "train", [WithoutExample.self, RunRecord.self],
                racing.map { "train sparse --epochs 1 --workers 2 --algorithm \($0)" }
                    + exchanging.map { "train sparse --epochs 1 --workers 4 --batch-size 8 --algorithm \($0)" }
                    + [
                        "train sparse --algorithm sgd:epochs=1 --tune step-size --target-accuracy 0.9",
                        "train sparse --algorithm fedbuff --workers 4 --rounds 2 --clock virtual --compute 1ms",
                        "train sparse --workers 2 --optimizer adamw --steps 4 --warm-up-steps 2 --evaluate-every 2",
                        "train sparse --epochs 1 --workers 2 --algorithm hogwild --momentum 0.5 --clip-gradient 1",
                        "train sparse --epochs 1 --algorithm sgd --order importance",
                        "train sparse --epochs 1 --algorithm svrg --workers 1",
                        "train sparse --workers 2 --algorithm \(racing[0]) --straggler constant:0:2 --trace /dev/null",
                        "train sparse --epochs 8 --workers 2 --batch-size 8 --algorithm one-bit-adam",
                    ]
            ),
            ("runs", [Runs.self], ["train sparse --epochs 1 --workers 2 --algorithm \(racing.joined(separator: ","))"]),
            (
                "simulate", [],
                [
                    "simulate --pattern asgd --workers 2 --megabytes 1 --compute 1ms --updates 3",
                    "simulate --pattern ring-allreduce --workers 2 --megabytes 1",
                    "simulate --pattern hierarchical --workers 2 --megabytes 1 --network links",
                    "simulate --pattern ring-allreduce --workers 2 --layers 2-2-2 --compute 1ms --overlap",
                    "simulate --pattern global-replica --workers 2 \(sizes)",
                ]
            ),
            (
                "advise", [],
                [
                    "advise sparse --workers 2 --compute 1ms --codec-time none --runs 1 --target-loss 0.6",
                    "advise --parameters 1e6 --compute 1ms --codec-time none",
                    "advise --parameters 1e3 --workers 2 --compute 1ms --codec-time none --network links",
                ]
            ),
            ("advise-range", [], ["advise --parameters 1e6 --compute 1ms --codec-time none --workers 2-3"]),
            ("advise-sizes", [], ["advise --compute 1ms \(sizes)", "advise --compute 1ms \(sizes) --network links"]),
            (
                "theory", [],
                [
                    "theory sparse --compute 1ms --workers 2",
                    "theory sparse --compute 1ms --workers 2 \(sizes) --network links",
                ]
            ),
            ("topology", [], ["topology one-peer-exponential --workers 4", "topology ring --workers 4"]),
            ("topologies", [], ["topology --workers 4"]),
            ("machine", [Topology.self, Places.self], ["machine --workers 1"]),
            (
                "bench-collectives", [Probed.self],
                [
                    "bench collectives --workers 2 -b 16 -e 16 -n 1 --rounds 2 --algorithm hierarchical",
                    "bench collectives --workers 2 -b 16 -e 16 -n 1 --codec sign",
                    "bench collectives --clock virtual --workers 4 -b 16 -e 16 -n 1 --algorithm gossip",
                    "bench collectives --clock virtual --workers 2 -b 16 -e 64 -n 1 --fit",
                    "bench collectives --clock virtual --workers 2 -b 4K -n 1 --input normal --bandwidth 1Mbps,1Gbps",
                ]
            ),
            (
                "bench-codecs", [Warned.self],
                [
                    "bench codecs -b 64 -e 64 -n 1 --rounds 2 --codec qsgd",
                    "bench codecs --input tensors -n 1 --draws 2 --codec bf16 --max-error 0",
                ]
            ),
            ("survey", [Surveyed.self], []),
            ("container", [], ["codecs sign --encode-file tensors --out encoded"]),
            ("bench-mailboxes", [Probed.self], ["bench mailboxes --mailbox window -b 64 -e 64 -n 1 --rounds 2"]),
            ("bench-compare", [], ["bench compare times.json times.json --threshold 0"]),
            ("data", [], ["data info sparse", "data info sparse --positive 1"]),
            ("data-dense", [], ["data info dense.csv --label class"]),
            ("data-ratings", [], ["data info ratings.csv --format ratings"]),
            (
                "predict", [PartlyLabelled.self],
                ["predict model sparse", "predict factors ratings.csv"]
            ),
            ("recommendations", [], ["predict factors ratings.csv --top 1"]),
            ("algorithm", [], ["algorithms asgd"]),
            ("algorithms", [], ["algorithms"]), ("encoding", [], ["codecs quantize:bits=2 --encode=0.3,-0.5,1.3"]),
        ]
    }

    @Test func `the schema has the keys of all records, and describes each`() throws {
        let folder = FileManager.default.temporaryDirectory.appendingPathComponent("schema-\(UUID().uuidString)")
        try FileManager.default.createDirectory(at: folder, withIntermediateDirectories: true)
        defer { try? FileManager.default.removeItem(at: folder) }
        let files = [
            "sparse": String(repeating: "1 1:1 2:0.5\n-1 2:1 3:1\n", count: 30),
            "dense.csv": "x,y,class\n1,2,a\n2,3,b\n3,1,a\n4,4,b\n",
            "ratings.csv": "user,item,rating\n1,1,5\n1,2,3\n2,1,4\n",
            "links": "group 0-1\n", "model": "", "factors": "", "record.json": "", "encoded": "",
            // A safetensors file with one tensor of floats and one of bytes. The header has 108 bytes.
            "tensors": "l\0\0\0\0\0\0\0" + #"{"a":{"dtype":"F32","shape":[1],"data_offsets":[0,4]},"#
                + #""b":{"dtype":"U8","shape":[1],"data_offsets":[4,5]}}  1111b"#,
            "times.json": """
            {"schema": 1, "cacheLineSeconds": 1, "rows": [
             {"algorithm": "a", "workers": 2, "bytes": 4, "seconds": {"p50Seconds": 1}, "copyBytesPerSecond": 1},
             {"mailbox": "m", "bytes": 4, "seconds": {"p50Seconds": 1}},
             {"codec": "c", "bytes": 4, "encodeSeconds": {"p50Seconds": 1}}]}
            """,
        ]
        for (name, text) in files { try Data(text.utf8).write(to: folder.appendingPathComponent(name)) }
        func run(_ line: String) throws {
            let words = line.split(separator: " ").map(String.init)
            var command = try Relaxed.command(
                words.map { files[$0] == nil ? $0 : folder.appendingPathComponent($0).path })
            try command.run()
        }

        try run("train sparse --epochs 1 --algorithm sgd --quiet --model-out model")
        try run("train ratings.csv --format ratings --epochs 1 --algorithm sgd --quiet --model-out factors")
        let file = Catalog.root.appendingPathComponent("Sources/C/CBundledData/Resources/records.schema.json")
        let header = JSONShape()
        try header.add(RunEnvironment.self)
        try header.add(Times.self)
        var schema = try RecordSchema(describedBy: Data(contentsOf: file), header: header)
        for (name, types, examples) in Self.records {
            let shape = JSONShape()
            for type in [RunEnvironment.self, Times.self] + types { try shape.add(type) }
            for line in examples {
                try run(line + " --quiet --json record.json")
                let record = try Data(contentsOf: folder.appendingPathComponent("record.json"))
                shape.add(try JSONDecoder().decode(JSONShape.self, from: record))
            }
            shape.add(try JSONDecoder().decode(JSONShape.self, from: Data(Self.rare[name, default: "{}"].utf8)))
            shape.required.formUnion(Self.required[name] ?? [])
            #expect(shape.required != header.required, "Any record would pass as \(name).")
            schema.add(name, shape)
        }
        #expect(schema.undescribed == [], "Describe these keys in records.schema.json.")
        #expect(schema.repeated == [], "Give each key of an object its own description.")
        try Catalog.check(file, is: schema.text)
    }
}

/// This type is not private, because the schema contains its name.
struct Verdict: Decodable {
    let text: String
    let winner: String?
    let networks: [OnNetwork]?

    struct OnNetwork: Decodable {
        let network, text: String
        let winner: String?
    }
}

/// The text of the schema, with a line for each key.
private struct RecordSchema {
    /// The objects of the present schema.
    private let known: [String: [String: Any]]
    private var records: [String] = []
    private var definitions: [(name: String, text: String)] = []
    private(set) var undescribed: [String] = []
    /// The keys that have the description of another key of their object.
    private(set) var repeated: [String] = []
    private var descriptions: [String: Set<String>] = [:]
    private var shapes: [String: JSONShape] = [:]
    /// The keys that all records have.
    private let header: JSONShape

    /// Objects that are a record without its header. They get its keys and descriptions.
    private static let bodies = ["RunRecord": "train", "topologies.rows": "topology", "algorithms.rows": "algorithm"]
    /// Maps an object to an earlier one that the same code writes. The earlier one's examples show more keys.
    private static let twins = [
        "advise.tiers.candidates": "advise.candidates", "advise-range.asked": "advise.asked",
        "advise-sizes.implementations": "simulate.implementations",
        "theory.implementations": "simulate.implementations",
        "theory.constants": "ProblemConstants", "theory.algorithms.letters": "TheoremConstants",
        "bench-codecs.placement": "bench-collectives.placement",
        "bench-mailboxes.placement": "bench-collectives.placement",
        "bench-collectives.placement.workers": "Placement.Worker", "data-dense.labelRange": "data.labelRange",
        "data-dense.labels": "data.labels", "data-ratings.hogwildSparsity": "data.hogwildSparsity",
    ]

    /// The names that the schema has for these Swift types. Users' schemas may refer to them.
    private static let publishedNames = [
        "ConfigBestSteps": "LineBestSteps", "ConfigCost": "LineCost", "ConfigCost.Change": "LineCost.Change",
        "ConfigSpeedUp": "LineSpeedUp",
    ]

    init(describedBy json: Data, header: JSONShape) throws {
        self.header = header
        known = try #require(
            (JSONSerialization.jsonObject(with: json) as? [String: Any])?["$defs"] as? [String: [String: Any]])
    }

    var text: String {
        let references = records.map { "    {\"$ref\": \"#/$defs/\($0)\"}" }.joined(separator: ",\n")
        return """
            {
              "$schema": "https://json-schema.org/draft/2020-12/schema",
              "title": "Records of relaxed",
              "description": "What --json writes. A key that is null or missing does not apply, was not requested, or is not finite.",
              "anyOf": [
            \(references)
              ],
              "$defs": {
            \(definitions.map(\.text).joined(separator: ",\n"))
              }
            }

            """
    }

    mutating func add(_ record: String, _ shape: JSONShape) {
        records.append(record)
        define(record, shape, in: [record])
    }

    /// Adds the definition of an object. `path` has the record and the keys that lead to it.
    private mutating func define(_ name: String, _ shape: JSONShape, in path: [String]) {
        shapes[name] = shape
        let place = definitions.count
        definitions.append((name, ""))
        let lines = shape.properties.sorted { $0.key < $1.key }.map { key, value in
            let rule = rule(value, in: path + [key]) + ["\"description\": \(quoted(description(of: key, in: name)))"]
            return "        \(quoted(key)): {\(rule.joined(separator: ", "))}"
        }
        definitions[place].text = """
                \(quoted(name)): {
                  "type": "object",
                  "properties": {
            \(lines.joined(separator: ",\n"))
                  },
                  "required": [\(shape.required.sorted().map(quoted).joined(separator: ", "))]\(shape.isComplete ? "," : "")
            \(shape.isComplete ? "      \"additionalProperties\": false\n" : "")    }
            """
    }

    /// The keywords that say of which type a value is.
    private mutating func rule(_ shape: JSONShape, in path: [String]) -> [String] {
        if !shape.values.isEmpty { return ["\"enum\": [\(shape.values.map(quoted).joined(separator: ", "))]"] }
        if !shape.properties.isEmpty && !Self.anyKeys.contains(path[path.count - 1]) {
            let own = shape.name.isEmpty ? path.joined(separator: ".") : shape.name
            let name = Self.twins[own] ?? Self.publishedNames[own] ?? own
            if shapes[name] == nil, let record = Self.bodies[name], let whole = shapes[record] {
                define(name, whole.without(header), in: [record])
            }
            if shapes[name] == nil { define(name, shape, in: path) }
            let described = shapes[name]?.properties ?? [:]
            undescribed += shape.properties.keys.filter { described[$0] == nil }.map { "\(name).\($0)" }
            return ["\"$ref\": \"#/$defs/\(name)\""]
        }
        if path.suffix(2) == ["labels", "label"] { return [#""type": ["number", "string"]"#] }
        if shape.type.isEmpty { return [] }
        let type = shape.isNullable ? "[\(quoted(shape.type)), \"null\"]" : quoted(shape.type)
        let elements = shape.elements.map { rule($0, in: path).joined(separator: ", ") } ?? ""
        let keyword = shape.type == "array" ? "items" : "additionalProperties"
        return ["\"type\": \(type)"] + (elements.isEmpty ? [] : ["\"\(keyword)\": {\(elements)}"])
    }

    /// Objects in the examples that are dictionaries: their keys are data, such as the names of column kinds.
    private static let anyKeys = ["terms", "columnsByKind", "varied", "identity", "savedIdentity", "options"]

    private mutating func description(of key: String, in name: String) -> String {
        let text =
            (known[Self.bodies[name] ?? name]?["properties"] as? [String: [String: Any]])?[key]?["description"]
            as? String ?? ""
        if text.isEmpty {
            undescribed.append("\(name).\(key)")
        } else if !descriptions[name, default: []].insert(text).inserted {
            repeated.append("\(name).\(key)")
        }
        return text
    }

    private func quoted(_ text: String) -> String {
        "\"\(text.replacing("\\", with: "\\\\").replacing("\"", with: "\\\""))\""
    }
}
