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
        let line = "bench codecs -b 4K -e 4K -n 1 --draws 2 --codec random-k:fraction=0.1 --max-error 20 --json r.json"
        // The codec is so fast that only its error can rule it out.
        let output = try workspace.relaxed(line, on: .idle { _ in 1e-9 }).output
        let text = output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
        #expect(text.contains("at most 20 for csgd and 1 for ec-sgd") && text.contains("0.1 for csgd"), "\(text)")
        let record = try JSONSerialization.jsonObject(with: workspace.bytes("r.json")) as? [String: Any]
        let choices = try #require(record?["choices"] as? [[String: Any]]).filter { $0["givenCodec"] != nil }
        #expect(choices.map { $0["algorithm"] as? String } == ["csgd", "csgd", "csgd"])
        #expect(text.contains("smallest codec within 20: random-k"))
    }
}
