import Foundation
import TestSupport
import Testing

/// Resumes the sweeps and studies in `Tests/Shared/Released`.
struct ReleasedSweepsTests {
    private static let folder = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .appendingPathComponent("../../Shared/Released").standardizedFileURL
    private static let clock = "--clock virtual --compute 1ms"
    private static let train =
        "train binary.libsvm --test binary.libsvm --epochs 2 --step-size 0.05 --workers 4 --batch-size 5 \(clock)"
    private static let study = "staleness binary.libsvm --algorithm asgd --workers 1,4 --repeats 2 \(clock)"

    /// A workspace in which `old` is a copy of `record`.
    private func workspace(with record: String) throws -> Workspace {
        let workspace = try Workspace()
        for file in [record, "data/binary.libsvm", "data/clients.txt", "26e4e35/logistic.model"] {
            let url = Self.folder.appendingPathComponent(file)
            try workspace.write(file == record ? "stored" : url.lastPathComponent, Data(contentsOf: url))
        }
        try #require(try workspace.shell("gzip -cdf stored > old").code == 0)
        return workspace
    }

    @Test func `a sweep that relies on no changed default keeps its runs`() throws {
        let workspace = try workspace(with: "1c12329a/sweep.json")
        let old = try StoredRun.all(in: workspace.text("old")).map { try $0.results() }
        let outcome = try workspace.relaxed(
            "\(Self.train) --algorithm asgd,dsgd --standardise none --json old --seeds 2 --resume")
        #expect(outcome.errors.contains("resuming: the record has 2 of 4 runs"), "\(outcome.errors)")
        let new = try StoredRun.all(in: workspace.text("old")).map { try $0.results() }
        #expect(new.count == 4 && old.allSatisfy(new.contains))
    }

    @Test(arguments: [
        ("1c12329a/staleness.json.gz", study, "another method for staleness studies"),
        ("1caac2f8/staleness.json.gz", study, "another method for staleness studies"),
        (
            "b661f5ea/sweep.json", "\(train) --algorithm backup-workers,gradient-aggregation,local-sgd",
            "another method for dropped gradients"
        ),
        (
            "41dffe74/continued.json", "train binary.libsvm --model-in logistic.model --workers 1 --seeds 3",
            "--epochs"
        ),
        ("41dffe74/decay.json", "train binary.libsvm --weight-decay 0.001 --workers 1 --seeds 3", "--algorithm"),
    ])
    func `runs of a changed method or default are refused, and their file stays`(
        record: String, line: String, cause: String
    ) throws {
        let workspace = try workspace(with: record)
        let before = try workspace.bytes("old")
        try expectRefusal("\(line) --json old --resume", in: workspace, [cause])
        #expect(try workspace.bytes("old") == before)
    }

    @Test(arguments: [
        ("--algorithm asgd --step-size auto", "default step sizes"), ("--algorithm dsgd", "default step sizes"),
        ("--algorithm ec-sgd --codec random-k --step-size 0.1", "codecs"),
        ("--algorithm asgd --model-in logistic.model --step-size 0.1", "continued models"),
    ])
    func `equal settings do not hide another method`(options: String, method: String) throws {
        let workspace = try workspace(with: "1c12329a/sweep.json")
        let line = "train binary.libsvm --workers 2 --epochs 1 \(Self.clock) \(options)"
        var run = try workspace.runs(line)[0].json
        run["identity"] = (run["identity"] as? [String: String])?.filter { $0.key != "methods" }
        try workspace.write("old", JSONSerialization.data(withJSONObject: run))
        try expectRefusal("\(line) --json old --resume", in: workspace, ["another method for \(method)"])
    }
}
