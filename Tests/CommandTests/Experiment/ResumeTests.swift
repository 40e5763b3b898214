import Foundation
import Testing

/// `--resume` and `@FILE`.
@Suite struct ResumeTests {
    private let workspace: Workspace
    private let train = "train data --epochs 1 --workers 2 --batch-size 4 --clock virtual --compute 1ms"

    init() throws {
        workspace = try Workspace()
        try workspace.write("data", sampleRows(64))
    }

    private func stored() throws -> [StoredRun] { try StoredRun.all(in: workspace.text("r.json")) }

    @Test(arguments: ["", "--tune step-size:trials=6"])
    func `more seeds, algorithms and values are missing runs, and finished ones are kept`(tune: String) throws {
        #expect(try workspace.relaxed("\(train) \(tune) --algorithm dsgd --latency 1ms --json r.json").code == 0)
        let first: Double? = try stored()[0]["evaluationSeconds"]
        let more = "\(train) \(tune) --algorithm asgd,dsgd --latency 2ms,1ms --seeds 2"
        let outcome = try workspace.relaxed("\(more) --json r.json --resume")
        #expect(outcome.code == 0 && outcome.errors.contains("1 of 8 runs"), "\(outcome.errors)")
        #expect(try stored().map { try $0.results() } == workspace.runs(more).map { try $0.results() })
        // The evaluation time is measured, so it would differ if the run had been repeated.
        #expect(try first != nil && stored()[6]["evaluationSeconds"] == first)
    }

    @Test func `a changed trace, another program's log and the file of arguments overwrite nothing`() throws {
        let line = "train data --epochs 1 --algorithm delayed-sgd:law=trace:delays --json r.json --resume"
        try workspace.write("delays", "0\n1\n")
        #expect(try workspace.relaxed(line).code == 0 && workspace.relaxed(line + " --seeds 2").code == 0)
        try workspace.write("delays", "3\n3\n")
        try expectRefusal(line + " --seeds 3", in: workspace, ["another network, graph or trace"])
        try expectRefusal("staleness --log delays --json r.json --resume", in: workspace, ["--log", "--resume"])
        try workspace.write("options", "--epochs 1\n")
        try expectRefusal("train data @options --json options", in: workspace, ["options"])
    }

    /// An earlier version is imitated by a run with that version's default, whose record does not name it as given.
    @Test(arguments: [("backup-workers", ":take=2", "take=2"), ("csgd", ":codec=quantize:bits=8", "codec=quantize")])
    func `a run with another default is not mixed with new seeds`(algorithm: String, old: String, named: String) throws
    {
        let job = "\(train) --step-size 0.1 --json r.json --algorithm \(algorithm)"
        #expect(try workspace.relaxed("\(job) --seeds 2").code == 0)
        var record = try #require(try JSONSerialization.jsonObject(with: workspace.bytes("r.json")) as? [String: Any])
        let earlier = try workspace.runs("\(train) --step-size 0.1 --algorithm \(algorithm)\(old) --seeds 2")
        record["runs"] = zip(try stored(), earlier).map { now, then in
            now.json.merging(then.json.filter { $0.key == "exchange" }) { $1 }
        }
        try workspace.write("r.json", JSONSerialization.data(withJSONObject: record))
        try expectRefusal("\(job) --seeds 4 --resume", in: workspace, ["--resume", named, "default is now"])
    }

    @Test func `an interrupted run of another command is not overwritten`() throws {
        #expect(try workspace.relaxed("\(train) --algorithm dsgd --json r.json").code == 0)
        try workspace.write("r.json", workspace.text("r.json").replacing("\"completed\"", with: "\"interrupted\""))
        try expectRefusal("\(train) --algorithm asgd --json r.json --resume", in: workspace, ["--algorithm dsgd"])
        #expect(try workspace.relaxed("\(train) --algorithm dsgd --json r.json --resume").code == 0)
    }

    @Test func `a swept setting leaves the option of the same name alone`() throws {
        let sweep = "--algorithm diloco:period=2 --sweep momentum=0.1,0.5"
        try workspace.write("options", "--momentum 0.9\n")
        let typed = try workspace.runs("\(train) --momentum 0.9 \(sweep)").map { try $0.results() }
        #expect(try workspace.runs("\(train) @options \(sweep)").map { try $0.results() } == typed)
        let own = try workspace.runs("\(train) --algorithm diloco:--momentum=0.9 --sweep momentum=0.1,0.5")
        let varied: [[String: String]?] = own.map { $0["varied"] }
        #expect(varied == [["momentum": "0.1"], ["momentum": "0.5"]])
    }

    @Test func `a sweep that is killed at ten random moments ends with the results of an undisturbed one`() throws {
        let line = "\(train) --algorithm asgd,dsgd --step-size 0.1,0.2,0.4,1e38 --seeds 8 --jobs 2 --quiet"
        func saved() -> Int { (try? stored().count) ?? 0 }
        var (state, kills) = (UInt64(5), 0)
        for _ in 0..<10 {
            let (before, process) = (saved(), try workspace.process("\(line) --json r.json --resume"))
            try process.run()
            while process.isRunning && saved() == before { usleep(2_000) }
            state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
            usleep(UInt32((state >> 33) % 20_000))
            if process.isRunning { kill(process.processIdentifier, SIGKILL) }
            process.waitUntilExit()
            if process.terminationReason == .uncaughtSignal { kills += 1 }
            #expect(try stored().count >= before)
        }
        #expect(try workspace.relaxed("\(line) --json r.json --resume").code == 0)
        #expect(try stored().map { try $0.results() } == workspace.runs(line).map { try $0.results() })
        #expect(try stored().count == 64 && kills > 0)
    }

    @Test func `staleness resumes with more workers`() throws {
        let line = "staleness data --epochs 1 --algorithm asgd --clock virtual --compute 1ms --workers"
        #expect(try workspace.relaxed("\(line) 2 --json r.json --resume").code == 0)
        #expect(try workspace.relaxed("\(line) 1-4 --json r.json --resume").errors.contains("1 of 3 runs"))
        #expect(try stored().map { try $0.results() } == workspace.runs("\(line) 1-4").map { try $0.results() })
    }

    @Test(arguments: [
        ("--epochs 2", "--epochs 1"), ("--momentum 0.5", "no --momentum"), ("--seeds 1", "--seed 2"),
        ("--algorithm asgd", "--algorithm dsgd"), ("--test data", "other data"), ("--json -", "ordinary file"),
        ("--json data", "an input"), ("--json notes", "invalid or incomplete JSON"),
    ])
    func `other settings are refused by name, and the record stays`(words: String, fragment: String) throws {
        let line = "\(train) --algorithm dsgd --seeds 2 --json r.json --resume"
        #expect(try workspace.relaxed(line).code == 0)
        try workspace.write("notes", "text")
        let before = try workspace.text("r.json")
        try expectRefusal("\(line) \(words)", in: workspace, [fragment])
        #expect(try workspace.text("r.json") == before)
    }

    @Test func `data of the same size with another value are refused`() throws {
        let line = "\(train) --algorithm dsgd --seeds 2 --json r.json --resume"
        #expect(try workspace.relaxed(line).code == 0)
        try workspace.write("data", sampleRows(64).replacing(":0.1", with: ":0.7", maxReplacements: 1))
        try expectRefusal(line, in: workspace, ["other data"])
    }

    @Test func `a file has arguments, and later ones override it`() throws {
        try workspace.write("my rows", sampleRows(32))
        try workspace.write(
            "plan",
            "# A study\r\n\r\nmy rows\r\n--algorithm csgd  # why not\r\n  --codec=qsgd\r\n--workers '2'\r\n--error-feedback\r\n"
                + "--epochs 1\r\n--sweep step-size=0.1,0.2\r\n")
        let runs = try workspace.runs("train --epochs 3 @plan")
        #expect(runs.map { $0.text("settings.stepSize") } == ["0.1", "0.2"] && runs[0]["train.rows"] == 32)
        #expect(runs[0]["settings.epochs"] == 1 && runs[0]["exchange.errorFeedback"] == true)
        let changed = try workspace.runs("train @plan data --step-size 0.3 --codec ternary --sweep epochs=1,2")
        #expect(changed.map { $0.text("settings.stepSize") } == ["0.3", "0.3"] && changed[1]["settings.epochs"] == 2)
        #expect(changed[0]["train.rows"] == 64 && changed[0].text("settings.options.codec") == "ternary")
    }

    @Test(arguments: [
        ("--epochs 1 --workers 2", "one option on each line"), ("--epochs", "a value after --epochs"),
        ("--quiet yes", "without a value"), ("@plan", "cannot name another"), ("epochs 2", "names the data"),
        ("--label 'a", "quotation marks"),
    ])
    func `a line that is no argument is refused with its number`(line: String, fragment: String) throws {
        try workspace.write("plan", "data\n\(line)\n")
        try expectRefusal("train @plan", in: workspace, ["plan:2", fragment])
    }

    @Test(arguments: [
        ("", 1, "no arguments"), ("# a comment\n\n", 3, "no arguments"),
        ("--epochs 1\n", 501, "more than 500 arguments"),
        ("--epochs 1\n", 200_000, "more than 1048576 bytes"),
    ]) func `a file with no arguments or far too many is refused`(line: String, count: Int, fragment: String) throws {
        try workspace.write("plan", String(repeating: line, count: count))
        try expectRefusal("train @plan", in: workspace, ["plan: found \(fragment)"])
    }
}
