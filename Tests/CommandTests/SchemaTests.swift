import Foundation
import Testing

/// Records must match the JSON schema, `records.schema.json`.
@Suite struct SchemaTests {
    /// A JSON value. Numbers and truth values are different cases.
    private indirect enum JSON: Decodable {
        case null
        case truth(Bool)
        case number(Double)
        case text(String)
        case list([JSON])
        case object([String: JSON])

        init(from decoder: any Decoder) throws {
            let value = try decoder.singleValueContainer()
            if value.decodeNil() {
                self = .null
            } else if let truth = try? value.decode(Bool.self) {
                self = .truth(truth)
            } else if let number = try? value.decode(Double.self) {
                self = .number(number)
            } else if let text = try? value.decode(String.self) {
                self = .text(text)
            } else if let list = try? value.decode([JSON].self) {
                self = .list(list)
            } else {
                self = .object(try value.decode([String: JSON].self))
            }
        }

        subscript(key: String) -> JSON? { if case .object(let values) = self { values[key] } else { nil } }
        var text: String? { if case .text(let text) = self { text } else { nil } }
        var texts: [String] {
            if case .list(let list) = self { list.compactMap(\.text) } else { text.map { [$0] } ?? [] }
        }

        /// The types that a schema may give this value.
        var types: [String] {
            switch self {
            case .null: ["null"]
            case .truth: ["boolean"]
            case .number(let number): number == number.rounded() ? ["integer", "number"] : ["number"]
            case .text: ["string"]
            case .list: ["array"]
            case .object: ["object"]
            }
        }
    }

    private static let catalog = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .appendingPathComponent("../../Sources/RelaxedSGD/RelaxedSGD.docc").standardizedFileURL
    private static let parsed = Result {
        let file = catalog.appendingPathComponent("../../C/CBundledData/Resources/records.schema.json")
        return try JSONDecoder().decode(JSON.self, from: Data(contentsOf: file))
    }
    private let schema: JSON

    init() throws { schema = try Self.parsed.get() }

    /// The places at which `value` breaks `rule`. Only those keywords of JSON schema are supported that the file uses.
    private func faults(_ value: JSON, _ rule: JSON, at place: String = "") throws -> [String] {
        if let path = rule["$ref"]?.text {
            let target = path.split(separator: "/").dropFirst().reduce(schema) { $0?[String($1)] }
            return try faults(value, try #require(target, "\(path)"), at: place)
        }
        if let allowed = rule["enum"]?.texts, !allowed.contains(value.text ?? "") { return ["\(place) is \(value)"] }
        if let types = rule["type"]?.texts, Set(types).isDisjoint(with: value.types) {
            return ["\(place) is \(value.types[0]), not \(types)"]
        }
        switch value {
        case .list(let values):
            guard let items = rule["items"] else { return [] }
            return try values.flatMap { try faults($0, items, at: place + "[]") }
        case .object(let values):
            var found = (rule["required"]?.texts ?? []).filter { values[$0] == nil }.map { "\(place) lacks \($0)" }
            for (key, value) in values {
                if let rule = rule["properties"]?[key] {
                    found += try faults(value, rule, at: "\(place).\(key)")
                } else if rule["properties"] != nil {
                    found.append("\(place).\(key) has no description")
                }
            }
            return found
        default: return []
        }
    }

    @Test(arguments: [
        ("train", "train data --epochs 1 --algorithm sgd"),
        ("train", "train data --epochs 1 --algorithm asgd --workers 3 --clock virtual --compute 1ms --staleness exact"),
        ("train", "train data --epochs 1 --algorithm csgd --workers 3 --clock virtual --compute 1ms --batch-size 8"),
        (
            "train",
            "train data --epochs 1 --algorithm push-sum --workers 4 --clock virtual --compute 1ms --faults loss:0.1"
        ),
        ("train", "train data --epochs 3 --algorithm hogwild --workers 2 --test data --early-stop 1 --staleness exact"),
        ("runs", "train data --epochs 1 --algorithm sgd,dsgd --workers 4 --seeds 2"),
        (
            "runs",
            "train data --epochs 1 --workers 4 --clock virtual --compute 1ms --algorithm "
                + "choco-sgd,easgd,ad-psgd,ssp,relay-sum,moniqua,local-sgd,gradient-coding,ec-sgd,delayed-sgd"
        ),
        ("runs", "train data --algorithm sgd --sweep epochs=1,2 --seeds 2 --tune step-size --target-accuracy 0.9"),
        ("simulate", "simulate --pattern ring-allreduce --workers 3 --megabytes 1"),
        ("advise", "advise --parameters 1e6 --compute 1ms --codec-time none"),
        ("advise-range", "advise --parameters 1e6 --compute 1ms --codec-time none --workers 2-4"),
        ("theory", "theory data --compute 1ms --workers 2"), ("topology", "topology ring --workers 4"),
        ("topologies", "topology --workers 4"), ("algorithm", "algorithms dsgd"),
        ("runs", "train data --rounds 2 --workers 4 --clock virtual --compute 1ms --algorithm fedavg,fedbuff"),
        ("machine", "machine --workers 1"), ("data", "data info data"),
        ("bench-collectives", "bench collectives --clock virtual --workers 3 -b 16 -e 16"),
        ("bench-codecs", "bench codecs -b 64 -e 64 -n 1 --codec sign"),
    ]) func `records are as the schema says`(name: String, line: String) throws {
        let workspace = try Workspace()
        try workspace.write("data", sampleRows(60))
        let outcome = try workspace.relaxed("\(line) --json -")
        #expect(outcome.code == 0, "\(outcome.errors)")
        let record = try JSONDecoder().decode(JSON.self, from: Data(outcome.output.utf8))
        let rule = try #require(schema["$defs"]?[name])
        #expect(try faults(record, rule) == [])
        // The schema must also refuse something. Otherwise the check above would prove nothing.
        #expect(try faults(.object(["schema": .text("1")]), rule).count > 1)
    }

    @Test func `a training record without its points is no record of any kind`() throws {
        let workspace = try Workspace()
        try workspace.write("data", sampleRows(60))
        let text = try workspace.relaxed("train data --epochs 1 --algorithm sgd --json -").output
        guard case .object(let record) = try decode(JSON.self, text), case .list(let kinds) = schema["anyOf"] else {
            throw CancellationError()
        }
        func kindCount(_ record: [String: JSON]) throws -> Int {
            try kinds.count { try !faults(.object(record), $0).contains { $0.contains(" lacks ") } }
        }
        #expect(try kindCount(record) == 1 && kindCount(record.filter { $0.key != "points" }) == 0)
    }

    private static let hasPandas: Bool = {
        let process = Process()
        process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
        process.arguments = ["python3", "-c", "import pandas"]
        (process.standardOutput, process.standardError) = (FileHandle.nullDevice, FileHandle.nullDevice)
        guard (try? process.run()) != nil else { return false }
        process.waitUntilExit()
        return process.terminationStatus == 0
    }()

    @Test(.enabled(if: hasPandas, "no python3 with pandas here"))
    func `pandas reads records as the documents show`() throws {
        let text = try String(contentsOf: Self.catalog.appendingPathComponent("Guides/Research.md"), encoding: .utf8)
        let snippet = try #require(text.firstMatch(of: #/```python\n(.*?)```/#.dotMatchesNewlines())).1
        let workspace = try Workspace()
        try workspace.write("data", sampleRows(60))
        let line =
            "train data --algorithm sgd,minibatch-sgd --seeds 3 --epochs 2 --csv points.csv --json runs.json --quiet"
        #expect(try workspace.relaxed(line).code == 0)
        let outcome = try workspace.run(
            URL(fileURLWithPath: "/usr/bin/env"), ["python3", "-c", String(snippet)], input: nil)
        #expect(outcome.code == 0, "\(outcome.errors)")
        // Two tables show both algorithms at the start and after each of two epochs.
        #expect(outcome.output.matches(of: #/0\.\d+ +0\.\d+/#).count == 2 * 6, "\(outcome.output)")
    }
}
