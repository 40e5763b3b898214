import CommandOptions
import Foundation
import Testing

@testable import Command

/// `--sweep`, options for one algorithm, and `--jobs`.
@Suite struct SweepTests {
    private let workspace: Workspace
    private let virtual = "data --epochs 1 --clock virtual --compute 1ms"

    init() throws {
        workspace = try Workspace()
        try workspace.write("data", sampleRows(128))
        try workspace.write("table.csv", tableRows(96))
    }

    @Test(arguments: [
        "train data --algorithm asgd,dsgd,local-sgd --batch-size 4 --workers 2,3 --sweep period=2,3 --seeds 2",
        "train data --algorithm csgd --batch-size 4 --workers 2 --sweep l2=0,0.1 --sweep codec=qsgd,ternary",
        "train table.csv --label class --workers 2 --batch-size 4 --sweep hidden=3,2;4 --sweep standardise=all,none",
        "staleness data --algorithm asgd --workers 2,4 --batch-size 1,4 --straggler lognormal:0.5",
    ])
    func `each run has the bits of the command in its options, with any number of jobs`(line: String) throws {
        let line = line + " --epochs 1 --clock virtual --compute 1ms"
        let runs = try workspace.runs(line + " --jobs 1")
        let results = try runs.map { try $0.results() }
        #expect(Set(results).count == runs.count && runs.count >= 4)
        #expect(try workspace.runs(line + " --jobs 3").map { try $0.results() } == results)
        for run in runs {
            let options: [String: String] = try #require(run["settings.options"])
            let words = options.filter { $0.key != "json" }.map { "--\($0) \($1)" }
            let alone = try workspace.runs(
                (line.split(separator: " ").prefix(2).map(String.init) + words).joined(separator: " "))
            #expect(try alone.map { try $0.results() } == [run.results()], "\(words)")
        }
    }

    @Test func `an algorithm runs once for the values that it does not use`() throws {
        let runs = try workspace.runs(
            "train data --epochs 1 --algorithm sgd,local-sgd,easgd:period=5 --workers 2-4 --sweep period=2,3")
        #expect(
            runs.map { "\($0.text("settings.algorithm")) \($0.text("varied.workers"))" } == [
                "sgd -", "local-sgd:period=2 2", "local-sgd:period=2 4", "local-sgd:period=3 2", "local-sgd:period=3 4",
                "easgd:period=5 2", "easgd:period=5 4",
            ])
    }

    @Test func `options for one algorithm reach only that one, and a codec keeps its settings`() throws {
        let runs = try workspace.runs(
            "train \(virtual) --workers 2 --step-size 0.5 --algorithm "
                + "model-aggregation:codec=sign,csgd:codec=qsgd:levels=4,bucket=8,step-size=0.1,error-feedback=yes,dsgd"
        )
        #expect(runs.map { $0.text("settings.algorithm") } == ["model-aggregation", "csgd", "dsgd"])
        #expect(runs.map { $0.text("settings.stepSize") } == ["0.5", "0.1", "0.5"])
        #expect(runs.map { $0.text("exchange.codec").prefix(4) } == ["sign", "qsgd", "-"])
        #expect(runs[1].text("settings.options.codec") == "qsgd:levels=4,bucket=8")
        #expect(runs.map { $0["exchange.errorFeedback", as: Bool.self] } == [false, true, false])
    }

    @Test func `a name means the setting, and with two hyphens the option`() throws {
        let line = "train \(virtual) --workers 2 --algorithm diloco"
        for words in [
            ":momentum=0.5,--momentum=0.25", " --sweep momentum=0.5 --momentum 0.25",
            ":momentum=0.5 --sweep --momentum=0.25",
        ] {
            let run = try workspace.runs(line + words)[0]
            #expect(run.text("settings.algorithmSettings.momentum") == "0.5" && run["exchange.momentum"] == 0.25)
        }
    }

    @Test func `data from standard input serve a sweep of models`() throws {
        let outcome = try workspace.relaxed(
            "train - --algorithm sgd --epochs 1 --sweep l2=0,0.5 --json -", input: sampleRows(20))
        #expect(try StoredRun.all(in: outcome.output).map { $0["settings.l2", as: Double.self] } == [0, 0.5])
    }

    @Test func `a run that diverges is a row, and the table and the CSV name the values`() throws {
        try workspace.write("real", regressionRows(60))
        let line = "train real --objective squared --algorithm sgd --epochs 2 --step-size "
        let outcome = try workspace.relaxed(line + "1e30,0.01,0.1 --csv a.csv --json a.json")
        #expect(outcome.code == 0, "\(outcome.errors)")
        let runs = try StoredRun.all(in: workspace.text("a.json"))
        let loss = String(format: "%.5f", try #require(runs[2].lastPoint["loss"] as? Double))
        let lines = outcome.output.split(separator: "\n").map { $0.split(separator: " ").map(String.init) }
        #expect(outcome.output.contains("lowest loss: \(loss) with sgd, step-size 0.1; one seed"))
        #expect(lines.contains { $0.first == "1e30" && $0.contains("diverged") })
        #expect(lines.contains { $0.first == "0.1" && $0.contains(loss) })
        let csv = try workspace.text("a.csv").split(separator: "\n")
        #expect(csv[0].contains("varied.step-size") && csv.count { $0.contains("\"0.01\"") } == 3)
        #expect(try workspace.relaxed(line + "1e30,1e31").code == 1)
    }

    @Test func `a comparison is one table, whose cells are those of the record`() throws {
        let outcome = try workspace.relaxed(
            "train \(virtual) --workers 4 --batch-size 4 --algorithm asgd,dsgd --straggler lognormal:1 --json a.json")
        let run = try StoredRun.all(in: workspace.text("a.json"))[0]
        let lines = outcome.output.split(separator: "\n").map {
            $0.components(separatedBy: "  ").map { $0.trimmingCharacters(in: .whitespaces) }.filter { !$0.isEmpty }
        }
        let header = try #require(lines.first { $0[0] == "algorithm" })
        #expect(lines.count { $0[0] == "algorithm" } == 1)
        let cells = Dictionary(uniqueKeysWithValues: zip(header, try #require(lines.first { $0[0] == "asgd" })))
        let expected: [String: Double?] = [
            "seconds": run["seconds"], "loss": run.lastPoint["loss"] as? Double,
            "accuracy": run.lastPoint["accuracy"] as? Double, "mean tau": run["staleness.mean"],
            "max tau": run["staleness.max"], "updates/s": run["updatesPerSecond", as: Double.self].map { $0 / 1e3 },
        ]
        for (name, value) in expected {
            let text = try #require(cells[name]?.split(separator: " ").first, "\(name): \(outcome.output)")
            let unit = pow(10, -Double(text.drop { $0 != "." }.dropFirst().count))
            #expect(abs(try #require(Double(text)) - (value ?? .nan)) <= 0.51 * unit, "\(name): \(text)")
        }
    }

    @Test func `a measured time for a minibatch holds for all runs`() throws {
        let runs = try workspace.runs(
            "train data --epochs 1 --clock virtual --workers 2 --latency 1ms,2ms,3ms --jobs 2")
        #expect(runs.count == 3 && Set(runs.map { $0["exchange.computeSeconds", as: Double.self] }).count == 1)
    }

    @Test(arguments: [
        ("--sweep epochs", "NAME=A,B,C"), ("--sweep epohcs=1,2", "did you mean epochs?"),
        ("--sweep epochs=1,1", "1 twice"), ("--sweep epochs=1,,2", "separated by commas"),
        ("--sweep epochs=1,x", "--epochs: found \"x\""), ("--batch-size 1,024", "\"1,024\""),
        ("--sweep epochs=1,2 --epochs 3", "cannot be combined with --epochs"),
        ("--sweep step-size=1,2 --step-size 3,4", "is given twice"), ("--sweep seed=1,2", "--seeds takes a list"),
        ("--algorithm sgd --batch-size 1,2", "changes no run"), ("--sweep no-intercept=yes,1", "yes or no"),
        ("--algorithm sgd:codec=sign,csgd", "--codec cannot be combined with --algorithm sgd"),
        ("--algorithm sgd:epochs=1,epochs=2", "each once"), ("--algorithm sgd:json=x", "setting json"),
        ("--algorithm dsgd --workers 2,4 --sweep topology=ring,rnig", "rnig"),
        ("--sweep epochs=1,2 --model-out model", "cannot be combined with a sweep"),
        ("--workers 1-1024 --seeds 10000", "110000 runs"), ("--seeds 2 --jobs 2", "needs --clock virtual"),
        ("--tune step-size --step-size 1,2", "--tune cannot be combined with --step-size"),
        ("--algorithm dsgd --sweep clock=virtual,mpi", "mpi cannot be combined with a sweep"),
    ])
    func `a sweep that cannot be meant is refused before any run`(words: String, fragment: String) throws {
        try expectRefusal("train data \(words) --json record.json", in: workspace, [fragment])
    }

    @Test func `random texts are read or refused`() {
        let pieces = [
            "csgd", "diloco", ":", ",", "=", ";", "--", "codec", "qsgd:", "levels", "momentum", "1", "0.5", " ", "#",
            "'", "\n", "@",
        ]
        var state: UInt64 = 1
        func text() -> String {
            (0..<8).map { _ in
                state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
                return (state >> 60) < 4 ? "" : pieces[Int(state >> 33) % pieces.count]
            }.joined()
        }
        var accepted = 0
        for _ in 0..<300 {
            for texts in [
                ["algorithm": "csgd:codec=" + text()], ["sweep": text()], ["sweep": "codec=" + text()],
                ["workers": text()],
            ] {
                if let experiment = try? OptionGrid(texts, for: .train) {
                    accepted += min(1, experiment.variants.count)
                }
            }
            #expect(((try? ArgumentFile.words(of: text()[...], at: "file")) ?? []).count <= 2)
        }
        #expect((100..<1_100).contains(accepted))
    }
}
