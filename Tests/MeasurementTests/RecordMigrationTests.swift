import Foundation
import Measurement
import Platform
import Testing

/// Tests each step of the migration on the known run, which is first given an old shape.
@Suite struct RecordMigrationTests {
    private typealias Object = [String: Any]

    /// The known run, as it is read after `age` has changed its JSON.
    private func migrated(_ age: (inout Object) -> Void) throws -> RunRecord {
        let tests = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent()
        let json = try Data(contentsOf: tests.appendingPathComponent("Shared/Fixtures/known-run.json"))
        var run = try #require(JSONSerialization.jsonObject(with: json) as? Object)
        age(&run)
        return try JSONDecoder().decode(RunRecord.self, from: JSONSerialization.data(withJSONObject: run))
    }

    private func set(_ part: String, _ key: String, to value: Any?, in run: inout Object) {
        var object = run[part] as? Object
        object?[key] = value
        run[part] = object
    }

    private func removeFromPoints(_ key: String, in run: inout Object) {
        run["points"] = (run["points"] as? [Object])?.map { point in point.filter { $0.key != key } }
    }

    @Test(arguments: [nil, []] as [[String]?])
    func `names imply traits only if the record states none`(stated: [String]?) throws {
        let run = try migrated { run in
            run["traits"] = stated
            set("settings", "algorithm", to: "ssp:bound=2", in: &run)
        }
        #expect(RunTrait.allCases.filter(run.has) == (stated == nil ? [.boundsStaleness, .hasServer] : []))
    }

    @Test(arguments: [1, 2]) func `the staleness of several replicas is their merge delay`(replicas: Int) throws {
        let run = try migrated { run in
            run["layout"] = ["name": "per-core", "replicas": replicas]
            set("staleness", "counts", to: nil, in: &run)
        }
        #expect(run.staleness.counts == (replicas == 1 ? .staleness : .mergeDelay))
    }

    @Test func `the old counts of gossip are not tau`() throws {
        let pairs = try migrated { $0["delayUnit"] = "averagings of a worker's own model" }
        #expect(pairs.staleness.counts == .averagings && pairs.staleness.all.mean == 4.62)
        #expect(
            try migrated { set("settings", "algorithm", to: "push-sum", in: &$0) }.staleness.counts == .neighbourAge)
    }

    @Test(arguments: [false, true]) func `ad-psgd counts tau only since it has the former count as a figure`(
        hasFigure: Bool
    ) throws {
        let run = try migrated { run in
            set("exchange", "collective", to: "pairwise average", in: &run)
            if hasFigure { run["missedAveragings"] = ["mean": 0.9, "max": 2] }
        }
        #expect(run.staleness.counts == (hasFigure ? .staleness : .averagings))
    }

    @Test(arguments: [[0, 0], [0, 1]]) func `workers on one CPU took turns`(cpus: [Int]) throws {
        let run = try migrated { run in
            run["exchange"] = nil
            set("settings", "workers", to: 2, in: &run)
            set("settings", "cpus", to: cpus, in: &run)
            set("staleness", "method", to: "exact", in: &run)
            set("staleness", "takesTurns", to: nil, in: &run)
        }
        #expect(run.staleness.takesTurns == (cpus == [0, 0] ? true : nil))
    }

    @Test func `all points have the sample of the run, unless they are on test rows`() throws {
        #expect(try migrated { $0["test"] = nil }.points.allSatisfy { $0.sampledRows == 1_200 })
        #expect(try migrated { _ in }.points.allSatisfy { $0.sampledRows == nil })
    }

    @Test func `a point without bytes gets those of its updates`() throws {
        let run = try migrated { run in
            removeFromPoints("bytesSent", in: &run)
            set("exchange", "bytesPerIteration", to: 8, in: &run)
        }
        #expect(run.points.map(\.bytesSent) == run.points.map { 8 * Int($0.updates) })
        #expect(try migrated { _ in }.points.map(\.bytesSent) == [10, 20, 30, 40])
    }

    @Test func `the option pairs becomes repeats`() throws {
        let run = try migrated { set("settings", "options", to: ["pairs": "3"], in: &$0) }
        #expect(run.settings.options == ["repeats": "3"])
    }

    @Test func `an identity names the ring of a modelled network`() throws {
        let run = try migrated { run in
            run["identity"] = ["version": "2"]
            set("exchange", "collective", to: "ring-allreduce", in: &run)
        }
        #expect(run.identity?[.collective] == "ring-allreduce")
    }

    @Test func `dropped gradients leave the samples once`() throws {
        let run = try migrated { run in
            run["samples"] = 800
            run["samplesPerSecond"] = 40
            set("exchange", "appliedShare", to: 0.5, in: &run)
        }
        let again = try JSONDecoder().decode(RunRecord.self, from: JSONEncoder().encode(run))
        #expect([run, again].allSatisfy { $0.samples == 400 && $0.samplesPerSecond == 20 })
    }

    @Test func `an identity of typed options is dropped, and any other is respelled`() throws {
        var runs = try [["lr": "1"], ["version": "2", "codec": "old"]].map { values in
            try migrated { $0["identity"] = values }
        }
        RecordMigration.migrate(&runs) { $0.without([.codec]) }
        #expect(runs.map(\.identity?.values) == [nil, ["version": "2"]])
    }

    @Test func `a speed-up gets its rows from the single worker with its seed`() throws {
        var runs = try [(1, 1, 50), (1, 2, 100), (4, 2, 300)].map { workers, seed, speed in
            try migrated { run in
                run["samplesPerSecond"] = speed
                run["identity"] = ["version": "2", "straggler": "lognormal:1"]
                set("settings", "workers", to: workers, in: &run)
                set("settings", "seed", to: seed, in: &run)
            }
        }
        RecordMigration.migrate(&runs) { $0 }
        #expect(runs.map(\.speedUp?.inRowsPerSecond) == [1, 1, 3])
        #expect(runs[2].speedUp?.hasSlowedBaseline == true)
    }

    @Test func `a figure of an algorithm may have a key of the library`() throws {
        let run = try migrated { $0["race"] = 7 }
        #expect(run.race == nil && run.figures["race"] == 7)
    }
}
