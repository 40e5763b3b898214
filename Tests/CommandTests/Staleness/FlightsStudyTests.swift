import Foundation
import Testing

/// Which rows judge a study of the bundled flights, and the batch size of a network on them.
@Suite struct FlightsStudyTests {
    private let workspace = try! Workspace()
    private let study =
        "staleness --algorithm asgd --workers 1 --steps 4 --repeats 0 --clock virtual --compute 1ms --json record"

    @Test(arguments: [
        ("", true), ("--target-loss 0.6", false), ("--target-accuracy 0.5", false), ("--step-size 0.1", false),
    ]) func `a tuned study holds out a random tenth, unless a target refers to the usual rows`(
        options: String, isHeldOut: Bool
    ) throws {
        let outcome = try workspace.relaxed("\(study) \(options)")
        let run = try StoredRun.all(in: workspace.text("record"))[0]
        #expect(run["train.rows"] == (isHeldOut ? 236_834 : 263_149))
        #expect(
            outcome.output.replacing("\n  ", with: " ").contains("26,315 held out at random") == isHeldOut,
            "\(outcome.output)")
    }

    @Test(arguments: [
        ("", "16,256", 128), ("--batch-size 8", "16,256", 8), ("--step-size 0.1", "16,256", 128),
        ("--hidden none", "", 1),
        ("--l2 0.01", "", 1),
    ]) func `the default model is a network`(options: String, hidden: String, batchSize: Int) throws {
        _ = try workspace.relaxed("\(study) \(options)")
        let run = try StoredRun.all(in: workspace.text("record"))[0]
        #expect(run["identity.hidden", as: String.self] ?? "" == hidden && run["settings.batchSize"] == batchSize)
    }

    @Test func `all seeds hold out the same rows, and a network takes minibatches`() throws {
        let runs = try [1, 2].map { seed in
            _ = try workspace.relaxed("\(study) --hidden 2 --seed \(seed)")
            return try StoredRun.all(in: workspace.text("record"))[0]
        }
        #expect(
            runs[0].text("identity.data") == runs[1].text("identity.data") && !runs[0].text("identity.data").isEmpty)
        #expect(runs.map { $0["settings.batchSize"] } == [32, 32])
    }
}
