import Foundation
import Testing

/// `--max-seconds` also ends a run in the middle of a round.
struct TimeLimitTests {
    /// A round of these algorithms takes many times as long as the limits below.
    private static let endless = [
        "fedavg:period=1000000", "scaffold:period=1000000", "fedbuff:period=1000000,buffer=2",
    ]
    private let workspace = try! Workspace()

    private func run(_ algorithm: String, _ options: String) throws -> StoredRun {
        try workspace.write("data", sampleRows(40))
        return try workspace.runs("train data --algorithm \(algorithm) --workers 2 --step-size 0.1 \(options)")[0]
    }

    @Test(arguments: endless, ["", "--hidden 3", "--hidden 3 --sparse", "--clock wall --compute 1ms"])
    func `a round that outlasts the limit is cut short`(algorithm: String, options: String) throws {
        let run = try run(algorithm, "--rounds 2 --batch-size 20 --max-seconds 0.02 \(options)")
        #expect(run.text("status") == "timeLimit" && run["updates"] == 0)
    }

    @Test(arguments: endless)
    func `the virtual clock ends within two steps of the limit, and always alike`(algorithm: String) throws {
        let options = "--rounds 2 --clock virtual --compute 1ms --max-seconds 0.0505"
        let first = try run(algorithm, options)
        let seconds: Double = try #require(first["seconds"])
        #expect(first.text("status") == "timeLimit" && (0.0505...0.0525).contains(seconds))
        #expect(try first.results() == run(algorithm, options).results())
    }

    @Test(arguments: ["fedavg", "scaffold"])
    func `the model is that of the last whole round`(algorithm: String) throws {
        let options = "--clock virtual --compute 1ms --evaluations-per-epoch 0"
        let cut = try run("\(algorithm):period=10", "\(options) --rounds 9 --max-seconds 0.035")
        let whole = try run("\(algorithm):period=10", "\(options) --rounds 3")
        let loss = try #require(whole.lastPoint["loss"] as? Double)
        #expect(cut["updates"] == 3 && cut.lastPoint["loss"] as? Double == loss)
    }
}
