import Testing

/// The files that `staleness --log` takes.
@Suite struct LogFilesTests {
    private let workspace = try! Workspace()

    init() throws {
        let header = "worker,beforeReadUs,beforeWriteUs,afterWriteUs\n"
        _ = try workspace.shell("mkdir own empty")
        try workspace.write("own/rank0.csv", header + "0,10,50,60\n")
        try workspace.write("own/rank1.csv", header + "1,0,5,20\n1,20,25,30\n1,30,45,70\n")
        try workspace.write("own/notes.txt", "no log")
    }

    @Test(arguments: [
        ("own", "own"), ("own/rank0.csv own/rank1.csv", "rank*"), ("own/rank1.csv --log own/rank0.csv", "rank*"),
    ]) func `several files are one run`(files: String, name: String) throws {
        let run = try workspace.runs("staleness --log \(files)")[0]
        #expect(run["staleness.mean"] == 0.5 && run["staleness.overlap.max"] == 3 && run["settings.workers"] == 2)
        #expect(run["settings.algorithm"] == name)
    }

    @Test func `files without a common beginning are named after the first`() throws {
        _ = try workspace.shell("cp own/rank0.csv a.csv && cp own/rank1.csv b.csv")
        #expect(try workspace.runs("staleness --log a.csv b.csv")[0]["settings.algorithm"] == "a.csv and 1 more")
    }

    /// Worker 1 makes 100 updates while worker 0 is paused within its only one.
    @Test func `workers that took turns on a core are named as such`() throws {
        let slice = (1...100).map { "1,\(10 * $0),\(10 * $0 + 8),\(10 * $0 + 9)\n" }
        try workspace.write(
            "turns.csv", "worker,beforeReadUs,beforeWriteUs,afterWriteUs\n0,0,2000,2001\n" + slice.joined())
        #expect(try workspace.relaxed("staleness --log turns.csv").output.contains(/taken\s+turns/))
        #expect(try !workspace.relaxed("staleness --log own").output.contains(/taken\s+turns/))
    }

    @Test func `the output has the overlap and the age`() throws {
        let text = try workspace.relaxed("staleness --log own").output
        #expect(text.contains("overlap") && text.contains(/mean age .* is 16\.\d+ us/), "\(text)")
    }

    @Test func `files that would mislead or be lost are refused`() throws {
        try expectRefusal("staleness --log own own/rank1.csv", in: workspace, ["own/rank1.csv", "twice"])
        try expectRefusal("staleness --log empty", in: workspace, ["empty", "without CSV files"])
        try expectRefusal("staleness --log own missing", in: workspace, ["missing", "no such file"])
        try expectRefusal("staleness --log own --csv own/rank1.csv", in: workspace, ["own/rank1.csv"])
    }

    @Test(arguments: ["train", "staleness --repeats 0"]) func `a log shares a figure with other runs`(verb: String)
        throws
    {
        try workspace.write("data", sampleRows(200))
        let options = "--algorithm asgd --workers 2 --step-size 0.1 --epochs 1 --clock virtual --compute 1ms"
        try #require(try workspace.relaxed("\(verb) data \(options) --json runs.json").code == 0)
        try #require(try workspace.relaxed("staleness --log own --json own.json").code == 0)
        for files in ["runs.json own.json", "own.json runs.json"] {
            let outcome = try workspace.relaxed("report \(files) --figure staleness-tail --out tau.csv")
            try #require(outcome.code == 0, "\(outcome.errors)")
            let names = try workspace.text("tau.csv").split(separator: "\n").map { $0.prefix { $0 != "," } }
            #expect(Set(names.map { $0.filter { $0 != "\"" } }) == ["algorithm", "asgd", "own"])
        }
    }

    @Test func `a histogram of shares has no number of updates`() throws {
        try workspace.write("shares.csv", "tau,share\n0,0.9\n1,0.1\n")
        let outcome = try workspace.relaxed("staleness --log shares.csv")
        #expect(outcome.code == 0 && outcome.output.contains("0.10") && !outcome.output.contains("The log has"))
    }
}
