import Benchmarks
import Foundation
import Measurement
import TestSupport
import Testing

/// What the parts of a run state about themselves, and what the command makes of it.
struct StatedFactsTests {
    private let workspace = try! Workspace()
    private static let ranks = "--workers 2 --batch-size 4 --clock virtual --compute 1ms"

    init() throws { try workspace.write("data", sampleRows(32) + "1 400:1\n") }

    @Test(
        arguments: [
            ("sgd", []), ("gd", [.usesAllRows]), ("coordinate-descent --workers 1", [.usesAllRows]),
            ("dsgd \(ranks)", []), ("asgd \(ranks)", [.hasServer]), ("ssp \(ranks)", [.boundsStaleness, .hasServer]),
            ("backup-workers \(ranks)", [.hasServer]), ("fedavg \(ranks)", [.hasServer, .omitsZeros]),
            ("gradient-aggregation --collective ring-allreduce \(ranks)", [.omitsZeros]),
            ("csgd --codec quantize --collective parameter-server \(ranks)", [.hasServer]),
        ] as [(String, [RunTrait])])
    func `a record has the traits of its parts, also if it is too old to state them`(
        options: String, traits: [RunTrait]
    ) throws {
        var record: RunRecord = try decode(
            workspace.relaxed("train data --epochs 1 --json - --algorithm \(options)").output)
        var old = try #require(JSONSerialization.jsonObject(with: JSONEncoder().encode(record)) as? [String: Any])
        #expect(old.removeValue(forKey: "traits") != nil)
        let migrated = try JSONDecoder().decode(RunRecord.self, from: JSONSerialization.data(withJSONObject: old))
        #expect(RunTrait.allCases.filter(migrated.has) == traits)
        record.settings.algorithm = "renamed"
        record.exchange = nil
        #expect(RunTrait.allCases.filter(record.has) == traits)
    }

    @Test func `a generous limit does not recommend such a codec for error feedback`() throws {
        let line =
            "bench collectives --clock virtual -b 400K --bandwidth 1Mbps --codec-time none --max-error 20 --codec "
        let output = try workspace.relaxed(line + "random-k:fraction=0.1").output
        #expect(output.contains("--algorithm csgd --codec random-k:fraction=0.1"), "\(output)")
        let text = try workspace.relaxed(line + "ternary;quantize:bits=1,rounding=nearest").output
        #expect(text.replacing("\n  ", with: " ").contains("above the limit of 20, or 1 if biased"), "\(text)")
    }
}
