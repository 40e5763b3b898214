import CommandOptions
import Testing

/// The law of settings: each option that affects a result changes the run's identity, and a comparison names it.
///
/// The cases follow from the declared options. A new option is tested with its example, unless it is listed here.
struct LawOfSettingsTests {
    /// Options by name. Nil removes one of the usual options.
    private typealias Texts = [String: String?]

    private static let usual: Texts = [
        "label": "kind", "algorithm": "gradient-aggregation", "workers": "4", "epochs": "1", "batch-size": "2",
        "step-size": "0.01", "clock": "virtual", "compute": "1ms",
    ]
    private static let alone: Texts = ["algorithm": "hogwild", "workers": "1", "clock": nil, "compute": nil]

    /// What both runs need, so that they can use the option.
    private static let contexts: [String: Texts] = [
        "activation": ["hidden": "4"], "overlap": ["hidden": "4"], "layerwise": ["hidden": "4"],
        "no-intercept": ["sparse": ""], "dense-messages": ["sparse": ""], "dense-share": ["sparse": "", "hidden": "4"],
        "rounds": ["algorithm": "local-sgd", "epochs": nil], "steps": ["epochs": nil], "tune": ["step-size": nil],
        "early-stop": ["hold-out": "5"], "nesterov": ["momentum": "0.5"], "outer-optimizer": ["algorithm": "diloco"],
        "line-search": ["algorithm": "gd", "workers": "1", "batch-size": nil, "clock": nil, "compute": nil],
        "placement": alone, "staleness": alone, "staleness-every": alone,
        "faults": ["algorithm": "dsgd"], "start": ["algorithm": "dsgd"], "replay": ["algorithm": "asgd"],
        "codec": ["algorithm": "ec-sgd"], "codec-time": ["algorithm": "ec-sgd"],
        "error-feedback": ["algorithm": "csgd"],
    ]

    /// Values for the options whose example is the default, or does not suit the table.
    private static let values: [String: String] = [
        "test": "rows.csv", "label": "b", "missing": "3", "standardise": "none", "activation": "tanh",
        "algorithm": "dsgd", "batch-size": "3", "order": "sequential", "optimizer": "adam", "train-loss": "every",
        "gradient-norm": "every", "placement": "none", "faults": "loss:0.1", "staleness": "exact", "clock": "wall",
        "compute": "2ms", "transfer-per-mb": "5ms", "ports": "pipelined", "network": "links.txt",
        "model-in": "model", "replay": "order",
    ]

    /// What a comparison shows instead of the option's name.
    private static let shownAs: [String: String] = [
        "workers": "| 2 |", "outer-optimizer": "outer=adam", "latency": "1 ms + ", "bandwidth": " + 8 ms/MB",
        "transfer-per-mb": " + 5 ms/MB", "network": "links.txt", "hold-out": "(39 rows)",
        "positive": "objective logistic",
    ]

    private static let exceptions: [(reason: String, names: [String])] = [
        (
            "it says how to read a file, and the identity has the checksum of the rows",
            [
                "separator", "zero-based", "format", "array", "header", "decimal", "columns", "test-label",
                "test-array", "encoding",
            ]
        ),
        ("it changes no result", ["cache", "cache-file", "jobs", "measure-cost", "allow-bias"]),
        ("it makes several runs, each with an identity of its own", ["seeds", "sweep"]),
        ("it is the default for this table", ["intercept"]),
        ("it needs ratings", ["factors"]),
        ("it needs several processes", ["ranks-per-process"]),
    ]

    private static var names: [String] {
        let outputs = (Options.output.options + Options.files.options).map(\.facts.name)
        let left = Set(outputs).subtracting(["model-in", "replay"]).union(exceptions.flatMap(\.names))
        return Options.all.map(\.facts).filter { $0.verbs.contains(.train) && !left.contains($0.name) }.map(\.name)
    }

    private let workspace = try! Workspace()

    private func identity(_ texts: Texts, in record: String) throws -> [String: String] {
        struct Record: Decodable { let identity: [String: String] }
        let options = Self.usual.merging(texts) { $1 }.compactMap { name, text in text.map { "--\(name) \($0)" } }
        let outcome = try workspace.relaxed("train rows.csv --quiet --json \(record) " + options.joined(separator: " "))
        try #require(outcome.code == 0, "\(outcome.errors)")
        return try decode(Record.self, workspace.text(record)).identity
    }

    @Test(arguments: names) func `an option changes the identity, and a comparison names it`(name: String) throws {
        let rows = (0..<48).map { (row: Int) in "\(row % 7),\(row % 5),\(row * 3 % 11),\(row % 3)\n" }
        try workspace.write("rows.csv", "a,b,c,kind\n" + rows.joined())
        try workspace.write("links.txt", "between 1ms 1Gbps\n")
        if name == "model-in" { _ = try identity(["model-out": "model"], in: "first.json") }
        if name == "replay" { _ = try identity(["algorithm": "asgd", "record-order": "order"], in: "first.json") }

        let without = Self.contexts[name] ?? [:]
        let value = try Self.values[name] ?? #require(Options.named(name)).example
        let with = without.merging([name: value]) { $1 }
        #expect(try identity(without, in: "without.json") != identity(with, in: "with.json"))

        let report = try workspace.relaxed("report without.json with.json --out table.md")
        let shown = report.code == 0 ? try workspace.text("table.md") : report.errors
        #expect(shown.contains(Self.shownAs[name] ?? name), "\(shown)")
    }

    @Test func `the law has many cases, and its lists name only options`() {
        #expect(Self.names.count >= 60)
        let listed = Self.exceptions.flatMap(\.names) + Array(Self.contexts.keys) + Array(Self.values.keys)
        #expect(listed.filter { Options.named($0) == nil } == [])
    }

    @Test(arguments: [
        ("collectives --codec sign", "--codec-time none", "--codec-time 100ms", "codec-time: none, then 100ms"),
        ("collectives --algorithm gossip:topology=erdos-renyi", "", "--seed 2", "seed: default, then 2"),
        ("collectives --algorithm ring-allreduce", "-w 5", "-w 0", "warm-up iterations: 5, then 0"),
    ])
    func `bench compare names an option that differs`(line: String, old: String, new: String, named: String) throws {
        struct Comparison: Decodable { let differences: [String] }
        let sizes = "--clock virtual --workers 8 -b 1K -e 1K -n 3"
        #expect(try workspace.relaxed("bench \(line) \(sizes) \(old) --json old").code == 0)
        #expect(try workspace.relaxed("bench \(line) \(sizes) \(new) --json new --quiet").code == 0)
        let compared = try workspace.relaxed("bench compare old new --json -")
        #expect(try decode(Comparison.self, compared.output).differences == [named])
    }
}
