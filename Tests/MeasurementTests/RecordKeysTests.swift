import Foundation
import Measurement
import Testing

/// Checks that each key of a record holds the property of the same name. In the test record, all quantities have
/// different values.
@Suite struct RecordKeysTests {
    private let json: Data

    init() throws {
        let tests = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
        let known = try String(
            contentsOf: tests.appendingPathComponent("Shared/Fixtures/known-run.json"), encoding: .utf8)
        // These keys are added here and not to the fixture, because they would change the name and target that the
        // report tests expect.
        let ofExperiments = """
            "rounds": 12, "updatesAreRounds": true, "targetAccuracy": 0.91, "varied": {"lock": "fifo"},
            "identity": {"seed": "s77"}, "traits": ["hasServer"], "constantLoss": 0.693, "witness": "w1",
            "delaysOfRepeats": [[2, 9]], "undisturbedRowsPerSecond": 812, "loadOfOthers": 0.031, "unfinished": "seeds",
            "exchange": {"network": "links.txt", "links": ["between 1ms 1Gbps"], "modelledSeconds": 3.25,
            """
        let estimates = #""estimates": [{"parameter": "mean", "value": 3.26, "standardError": 0.07}], "law""#
        let overlap = """
            "overlap": {"count": 9, "mean": 4.5, "p50": 4, "p90": 6, "p99": 7, "max": 8, "histogram": [[4, 9]]},
            "successiveCorrelation": 0.125, "perWorker"
            """
        let whole = known.replacing("\"exchange\": {", with: ofExperiments).replacing("\"law\"", with: estimates)
            .replacing("\"inTimeToLoss\"", with: #""baseline": "ssp", "inTimeToLoss""#)
            .replacing("\"perWorker\"", with: overlap)
        json = Data(whole.replacing("\"auc\"", with: "\"sampledRows\": 1100, \"auc\"").utf8)
    }

    /// A value as JSON has it.
    private enum Tree: Decodable, Equatable {
        case null
        case text(String)
        case number(Double)
        case list([Tree])
        case object([String: Tree])

        init(from decoder: any Decoder) throws {
            let value = try decoder.singleValueContainer()
            if let flag = try? value.decode(Bool.self) {
                self = .text("\(flag)")
            } else {
                self =
                    (try? .text(value.decode(String.self))) ?? (try? .number(value.decode(Double.self)))
                    ?? (try? .list(value.decode([Tree].self))) ?? (try? .object(value.decode([String: Tree].self)))
                    ?? .null
            }
        }

        /// The stored properties of `value`. `unset` collects the names of those that are nil.
        init(reflecting value: Any, unset: inout Set<String>) {
            let mirror = Mirror(reflecting: value)
            switch mirror.displayStyle {
            case .optional: self = mirror.children.first.map { Tree(reflecting: $0.value, unset: &unset) } ?? .null
            case .collection: self = .list(mirror.children.map { Tree(reflecting: $0.value, unset: &unset) })
            case .dictionary: self = .object((value as? [String: String] ?? [:]).mapValues(Tree.text))
            case .struct:
                var object: [String: Tree] = [:]
                for case (let name?, let child) in mirror.children
                where !["figures", "hasSlowedBaseline"].contains(name) {
                    switch Tree(reflecting: child, unset: &unset) {
                    case .null, .list([]): unset.insert(name)
                    case .object(let keys) where name == "all" || name == "values": object.merge(keys) { own, _ in own }
                    case let tree: object[name] = tree
                    }
                }
                self = .object(object)
            default: self = (value is String ? nil : Double("\(value)")).map(Tree.number) ?? .text("\(value)")
            }
        }
    }

    @Test func `reading puts each key into its own property`() throws {
        var unset: Set<String> = []
        let found = Tree(reflecting: try JSONDecoder().decode(RunRecord.self, from: json), unset: &unset)
        #expect(found == (try JSONDecoder().decode(Tree.self, from: json)))
        // A new property needs a value in the fixture. Only ratings have `rmse`, and a distribution has a rank or a server.
        // Only partitions by a column have `values`, and only logs have `workerIDs`. The last five would change what the known run shows.
        #expect(
            unset == [
                "estimatedParts", "prefersAUC", "rmse", "rank", "server", "values", "workerIDs", "probes",
                "pricedBytesSent", "bound",
                "ownLoss",
                "inRowsPerSecond",
                // The tests of plans and studies cover these.
                "notes", "defaults", "speedUpOverFastest", "pairs", "controls", "gradientError", "race", "rival",
                "lossTables", "meanExchange",
            ])
    }

    @Test func `writing puts each property under its own key`() throws {
        let written = try JSONEncoder().encode(JSONDecoder().decode(RunRecord.self, from: json))
        #expect(try JSONDecoder().decode(Tree.self, from: written) == JSONDecoder().decode(Tree.self, from: json))
    }

    @Test func `rates and the way to the target follow from the counts and the points`() throws {
        let known = try JSONDecoder().decode(RunRecord.self, from: json)
        let run = RunRecord(
            settings: known.settings, train: known.train, test: known.test, variesBy: .threads, status: .completed,
            points: known.points, keptPoint: 2, updates: 2_250, samples: 36_000, seconds: 7.5, orderSeconds: 0.11,
            staleness: known.staleness)
        #expect(run.updatesPerSecond == 300 && run.samplesPerSecond == 4_800 && !run.deterministic)
        #expect(run.secondsToTarget == 2.25 && run.epochsToTarget == 1.5 && run.updatesToTarget == 750)
    }
}
