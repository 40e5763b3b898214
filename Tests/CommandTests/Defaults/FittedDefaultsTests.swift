import Foundation
import Platform
import Testing
import Training

/// Defaults that depend on the size of the data.
@Suite struct FittedDefaultsTests {
    private let workspace: Workspace

    init() throws {
        workspace = try Workspace()
        try workspace.write("rows", (0..<150).map { "\($0 % 2) \(1 + $0 % 2):1 \(3 + $0 % 5):1\n" }.joined())
    }

    @Test(arguments: ["gradient-aggregation", "local-sgd", "ad-psgd", "dsgd"])
    func `with 64 workers, 5 epochs are about 5 passes over 150 rows`(algorithm: String) throws {
        let outcome = try workspace.relaxed(
            "train rows --algorithm \(algorithm) --workers 64 --epochs 5 --order shuffled --clock virtual --compute 1ms --json -"
        )
        let passes = try #require(try decode(Record.self, outcome.output).points.last).epoch
        #expect((4...5.5).contains(passes))
        #expect(try StoredRun.all(in: outcome.output)[0]["settings.batchSize"] == 2)
    }

    @Test func `ad-psgd on a network shortens its default step with its default batch`() throws {
        struct Run: Decodable {
            struct Settings: Decodable { let stepSize: String }
            let settings: Settings
        }
        try workspace.write(
            "table.csv", "a,b,y\n" + (0..<64).map { "\($0 % 7),\($0 % 5),\(Double($0) / 9)\n" }.joined())
        let command =
            "train table.csv --label y --hidden 2 --algorithm ad-psgd --workers 4 --epochs 1 --step-size auto --json -"
        #expect(try decode(Run.self, workspace.relaxed(command).output).settings.stepSize == "0.025")
        #expect(try decode(Run.self, workspace.relaxed(command + " --batch-size 16").output).settings.stepSize == "0.1")
    }

    @Test func `a sweep says that its batch size fits the largest number of workers`() throws {
        let outcome = try workspace.relaxed(
            "staleness rows --algorithm ad-psgd --workers 4,15 --order shuffled --clock virtual --compute 1ms "
                + "--epochs 1 --seeds 2")
        #expect(outcome.output.contains("; batch size 10;"))
    }

    @Test func `theory fits its batch size to the rows of a worker`() throws {
        struct Theory: Decodable { let batchSize: Int }
        let outcome = try workspace.relaxed("theory rows --algorithm gradient-aggregation --compute 1ms --json -")
        #expect(try decode(Theory.self, outcome.output).batchSize == 18)
    }
}
