import CommandOptions
import Foundation
import TestSupport
import Testing

/// The defaults that `--help` states are those that a run gets.
struct StatedDefaultsTests {
    private static let modelled = "--workers 3 --clock virtual --compute 1ms --epochs 1 --step-size 0.1"
    /// Jobs whose records repeat exactly, with the keys that must agree.
    private static let jobs: [(verb: Verb, line: String, keys: [String])] = [
        (.train, "train rows --algorithm asgd \(modelled)", ["points", "staleness.mean"]),
        (.train, "train rows --algorithm dsgd --hidden 4 \(modelled)", ["points"]),
        (.train, "train rows --algorithm gradient-aggregation --byzantine 1:sign-flip \(modelled)", ["points"]),
        (
            .train, "train table.csv --label y --algorithm hogwild --workers 1",
            ["settings.stepSize", "staleness.method"]
        ),
        (.staleness, "staleness rows --repeats 0 --algorithm dsgd \(modelled)", ["runs.points"]),
        (
            .staleness, "staleness rows --repeats 0 --algorithm asgd,dsgd --hidden 4 \(modelled)",
            ["runs.points", "runs.staleness.histogram"]
        ),
        (
            .staleness,
            "staleness rows --repeats 0 --algorithm gradient-aggregation --byzantine 1:sign-flip \(modelled)",
            ["runs.points"]
        ),
        (
            .staleness, "staleness table.csv --label y --repeats 0 --algorithm hogwild --workers 1 --batch-size 1",
            ["runs.staleness.method", "runs.settings.stepSize"]
        ),
        (
            .benchCollectives,
            "bench collectives --clock virtual --workers 3 -b 4K -e 64K --codec sign --codec-time 1ms --max-error 1",
            ["rows"]
        ),
        (.benchCollectives, "bench collectives --workers 1 -b 4K -e 4K -n 1 --algorithm ring-allreduce", ["clock"]),
        (.benchCodecs, "bench codecs --codec natural -b 1K -e 4K -n 1", ["rows.relativeSquaredError", "workers"]),
        (.simulate, "simulate --pattern asgd --workers 3 --megabytes 1 --compute 1ms", ["makespan"]),
        (.simulate, "simulate --pattern ring-allreduce --workers 3 --megabytes 1", ["makespan"]),
        (.topology, "topology", ["rows"]),
        (.theory, "theory rows --compute 1ms", ["algorithms"]),
        (.advise, "advise --parameters 1000 --compute 1ms --codec-time 1ms --algorithm asgd", ["candidates"]),
    ]
    /// They name a file, or need a file of arrays, MPI, or a search whose budget is real time.
    private static let untried: [Verb: Set<String>] = [
        .train: ["--array", "--ranks-per-process"], .theory: ["--array", "--header", "--activation", "--out"],
        .advise: ["--array", "--header", "--activation", "--runs", "--epochs", "--batch-size"],
        .staleness: ["--array", "--ranks-per-process"], .benchCollectives: ["--ranks-per-process"],
        .simulate: ["--out"],
    ]
    private let workspace = try! Workspace()

    init() throws {
        try workspace.write("rows", sampleRows(600))
        try workspace.write("table.csv", "x,y\n" + (0..<90).map { "\($0 % 7),\($0 % 7 > 3 ? "a" : "b")\n" }.joined())
    }

    /// The options whose help states one value as the default.
    private static func stated(for verb: Verb) -> [(name: String, value: Substring)] {
        Options.all.map(\.facts).filter { $0.verbs.contains(verb) }.compactMap { option in
            option.help(for: verb).firstMatch(of: /Default: ([\w.-]+)\.( |$)/).map { ("\(option)", $0.1) }
        }
    }

    /// In a list, the values of all its objects.
    private static func value(of key: String, in json: Any?) -> Any? {
        guard let list = json as? [Any] else { return (json as? [String: Any])?[key] }
        let values = list.compactMap { value(of: key, in: $0) }
        return values.isEmpty ? nil : values
    }

    /// Nil if the command refuses the line.
    private func record(_ line: String, keys: [String]) throws -> NSArray? {
        let outcome = try workspace.relaxed(line + " --json -")
        guard outcome.code == 0 else { return nil }
        let record = try JSONSerialization.jsonObject(with: Data(outcome.output.utf8))
        return try NSArray(
            array: keys.map { path in
                let value = path.split(separator: ".").reduce(record as Any?) { Self.value(of: String($1), in: $0) }
                return try #require(value, "\(path) of \(line)")
            })
    }

    @Test(
        FewFlights(),
        arguments: [Verb.train, .staleness, .benchCodecs, .benchCollectives, .simulate, .topology, .theory, .advise])
    func `giving a stated value changes no record`(verb: Verb) throws {
        var untried: Set<String> = []
        for (name, stated) in Self.stated(for: verb) {
            untried.insert(name)
            // All jobs have 3 workers.
            let value = stated == "N" ? "3" : stated
            for (_, line, keys) in Self.jobs.filter({ $0.verb == verb && !$0.line.contains("\(name) ") }) {
                guard let named = try record("\(line) \(name) \(value)", keys: keys) else { continue }
                #expect(try named == record(line, keys: keys), "\(line) \(name) \(value)")
                untried.remove(name)
            }
        }
        #expect(untried.subtracting(Self.untried[verb] ?? []) == [])
    }

    @Test(arguments: [
        (Verb.generateSparse, "--rows 50"), (.generateSparse, "--nonzeros 1"), (.generateQuadratic, ""),
        (.generateRatings, ""),
    ])
    func `giving the stated values changes no generated file`(verb: Verb, size: String) throws {
        let stated = Self.stated(for: verb).filter { !size.hasPrefix("\($0.name) ") }.map {
            "\($0.name) \($0.value)"
        }
        let files = try ["", stated.joined(separator: " ")].enumerated().map { index, options in
            let outcome = try workspace.relaxed("\(verb.rawValue) \(size) \(options) --out made\(index)")
            try #require(outcome.code == 0, "\(outcome.errors)")
            return try workspace.text("made\(index)")
        }
        #expect(stated.count >= 4 && files[0] == files[1])
    }

    /// Defaults that depend on the job: the words of the help, and what the record has.
    @Test(arguments: [
        ("train rows --algorithm gd --step-size 0.1", "epochs", "200 for gd", "epochs", "200"),
        ("train rows --algorithm sgd --step-size 0.1", "epochs", "5 to 20", "epochs", "5"),
        ("train rows --algorithm sgd", "order", "Default: shuffle-once", "order", "shuffle-once"),
        ("train rows --algorithm dsgd \(modelled)", "order", "algorithms and dense rows shuffled", "order", "shuffled"),
        ("train rows --algorithm sgd", "placement", "Default: physical-first", "placement", "physical-first"),
        ("train rows --algorithm sgd", "l2", "Default: 0;", "l2", "0"),
        ("staleness rows --quick --workers 1 --algorithm dsgd", "batch-size", "Default: 64.", "batchSize", "64"),
        ("staleness rows --quick --workers 1 --algorithm asgd", "batch-size", "like take 1,", "batchSize", "1"),
        ("staleness rows --quick --workers 1 --algorithm asgd --hidden 4", "batch-size", "32 for a", "batchSize", "32"),
    ])
    func `a stated rule holds`(line: String, name: String, words: String, key: String, value: String) throws {
        let option = try #require(Options.all.map(\.facts).first { $0.name == name })
        #expect(option.help(for: line.hasPrefix("train") ? .train : .staleness).contains(words))
        let settings = try #require(try workspace.runs(line)[0]["settings", as: [String: Any].self])
        #expect(settings[key].map { "\($0)" } == value)
    }
}
