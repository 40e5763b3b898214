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
        (.theory, "theory rows --compute 1ms", ["algorithms"]),
        (.advise, "advise --parameters 1000 --compute 1ms --codec-time 1ms --algorithm asgd", ["candidates"]),
    ]
    /// They need a file of arrays, MPI, or a search whose budget is real time.
    private static let untried: [Verb: Set<String>] = [
        .train: ["array", "ranks-per-process"], .theory: ["array", "header", "activation", "out"],
        .advise: ["array", "header", "activation", "runs", "epochs", "batch-size"],
    ]
    private let workspace = try! Workspace()

    init() throws {
        try workspace.write("rows", sampleRows(600))
        try workspace.write("table.csv", "x,y\n" + (0..<90).map { "\($0 % 7),\($0 % 7 > 3 ? "a" : "b")\n" }.joined())
    }

    /// Nil if the command refuses the line.
    private func record(_ line: String, keys: [String]) throws -> NSArray? {
        let outcome = try workspace.relaxed(line + " --json -")
        guard outcome.code == 0 else { return nil }
        let record = try JSONSerialization.jsonObject(with: Data(outcome.output.utf8))
        return try NSArray(
            array: keys.map { path in
                let value = path.split(separator: ".").reduce(record as Any?) { ($0 as? [String: Any])?[String($1)] }
                return try #require(value, "\(path) of \(line)")
            })
    }

    @Test(FewFlights(), arguments: [Verb.train, .theory, .advise])
    func `giving a stated value changes no record`(verb: Verb) throws {
        var untried: Set<String> = []
        for option in Options.all.map(\.facts) where option.verbs.contains(verb) {
            guard let value = option.help(for: verb).firstMatch(of: /Default: ([\w.-]+)\.( |$)/)?.1 else { continue }
            untried.insert(option.name)
            for (_, line, keys) in Self.jobs.filter({ $0.verb == verb && !$0.line.contains("--\(option.name) ") }) {
                guard let named = try record("\(line) --\(option.name) \(value)", keys: keys) else { continue }
                #expect(try named == record(line, keys: keys), "\(line) --\(option.name) \(value)")
                untried.remove(option.name)
            }
        }
        #expect(untried.subtracting(Self.untried[verb] ?? []) == [])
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
