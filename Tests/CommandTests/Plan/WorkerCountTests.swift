import Foundation
import TestSupport
import Testing

/// The default number of workers. `Tests/Checks/ManyCores/defaults` has the cases that need a large machine.
@Suite struct WorkerCountTests {
    private let workspace = try! Workspace()
    private let clock = "--clock virtual --compute 1ms --epochs 1"

    init() throws {
        try workspace.write("rows", sampleRows(150))
        try workspace.write("table.csv", tableRows(256))
    }

    @Test(arguments: [
        ("local-sgd --batch-size 4", 8, "the default on the virtual clock"), ("dsgd", 2, "too few rows for 8"),
        ("dsgd --batch-size 25", 6, "too few rows"),
        ("dsgd:topology=hypercube --batch-size 25", 4, "not possible with 6"),
        ("dsgd --faults stop:9:0:1", 10, "not possible with 2"), ("dsgd:topology=file:graph", 11, "not possible"),
        ("dsgd --network racks", 12, "the ranks that the network names"),
    ]) func `N follows the rows and the options, and a line says why`(options: String, workers: Int, reason: String)
        throws
    {
        try workspace.write("graph", (0..<10).map { "\($0) \($0 + 1)\n" }.joined())
        try workspace.write("racks", "group 0-5\ngroup 6-11\nwithin 50us 10Gbps\nbetween 1ms 1Gbps\n")
        let outcome = try workspace.relaxed("train rows \(clock) --algorithm \(options) --json run")
        #expect(outcome.output.contains("N      \(workers) workers, ") && outcome.output.contains(reason), "\(outcome)")
        #expect(try StoredRun.all(in: workspace.text("run"))[0]["settings.workers"] == workers)
    }

    @Test func `the workers of the plain command divide the rows of an update`() throws {
        let line = "train table.csv --label class --workers 1,4,8 --step-size 0.1 \(clock)"
        #expect(try workspace.runs(line).map { $0["updates"] } == [4, 4, 4])
        #expect(try workspace.runs(line + " --algorithm gradient-aggregation").map { $0["updates"] } == [4, 1, 1])
    }

    @Test func `a run of few updates says so above its table`() throws {
        let line = "train rows --algorithm dsgd --workers 3 \(clock) --batch-size"
        let head = try workspace.relaxed("\(line) 10").output.components(separatedBy: "\n\n")[0]
        #expect(head.contains("warning: the run plans only 5 updates; use more --epochs, fewer --workers"))
        #expect(try !workspace.relaxed("\(line) 1").output.contains("plans only"))
    }

    @Test func `staleness in virtual time has fixed counts, without those that cannot run`() throws {
        func counts(_ algorithm: String) throws -> [Int?] {
            try workspace.runs("staleness rows \(clock) --batch-size 8 --repeats 0 --algorithm \(algorithm)").map {
                $0["settings.workers"]
            }
        }
        #expect(try counts("asgd") == [1, 2, 4, 8] && counts("dsgd:topology=torus") == [4, 8])
    }

    @Test(arguments: ["hogwild", "hogwild:layout=per-core"])
    func `a batch that exceeds the rows of a worker is reported as it ran`(algorithm: String) throws {
        let line =
            "staleness table.csv --label class --algorithm \(algorithm) --workers 1,4 --batch-size 128 --epochs 1"
        #expect(try workspace.runs(line).map { $0["settings.batchSize"] } == [128, 64])
        #expect(try workspace.relaxed(line).output.contains("limit the batch size to 64 at N = 4"))
    }

    @Test func `a step that a long row has lowered is not blamed on the delay`() throws {
        try workspace.write("long", regressionRows(100) + "1 1:40\n")
        let line = "staleness long --objective squared --workers 1 --epochs 1 --step-size auto"
        #expect(try workspace.runs(line).allSatisfy { $0["stepLimit.expectedStaleness"] == 0.0 })
        #expect(try !workspace.relaxed(line).output.contains("for the delay"))
    }

    /// Two records with different core counts make sure that at least one differs from this machine.
    @Test func `a record from another machine explains its own N`() throws {
        let line = "train rows --algorithm dsgd --batch-size 4 --epochs 1"
        let outputs = try [3, 5].map { cores in
            var record = try workspace.runs(line + " --workers \(cores)")[0].json
            record["defaults"] = ["cores": cores, "isPlain": false] as [String: Any]
            try workspace.write("old", JSONSerialization.data(withJSONObject: record))
            return try workspace.relaxed(line + " --resume --json old").output
        }
        #expect(
            outputs[0].contains("3 workers, as in the record") || outputs[1].contains("5 workers, as in the record"))
    }

    @Test func `notes reach the terminal, the record and the page`() throws {
        try workspace.write(
            "gaps.csv", "<b>,y\n" + (0..<30).map { "\($0 % 7),\($0 < 11 ? "" : "\($0 % 2)")\n" }.joined() + ",1\n")
        let line = "train gaps.csv --label y --algorithm dsgd --partition by:<b> \(clock) --json run"
        let said = try workspace.relaxed(line).errors
        let notes: [[String: Any]] = try #require(try StoredRun.all(in: workspace.text("run"))[0]["notes"])
        let texts = notes.filter { $0["isWarning"] as? Bool == false }.compactMap { $0["text"] as? String }
        #expect(texts.map { "note: \($0)\n" }.joined().withoutNoteOnNUMA == said)
        #expect(texts.contains { $0.contains("11 ") })
        let page = try workspace.relaxed("report run --out -").output
        #expect(texts.count >= 2 && page.ranges(of: "<li>note: ").count == texts.count)
    }
}
