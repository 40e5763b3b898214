import Experiments
import Foundation
import Measurement
import Messaging
import Planning
import Platform
import Preparation
import Reporting
import SwitchModel
import Testing
import Training

/// The laws of front ends, of endings and of budgets. `LawOfBenchmarksTests` has them for the benchmarks.
@Suite struct LawsOfJobsTests {
    private let workspace = try! Workspace()
    private let virtual = "--clock virtual --compute 1ms --latency 0 --bandwidth 100000Gbps"

    init() throws { try workspace.write("data", sampleRows(256)) }

    /// The study that `virtual` describes.
    private func request(_ algorithms: String) throws -> StalenessRequest {
        var request = StalenessRequest(DataPlan(path: workspace.folder.path + "/data"))
        request.algorithms = try Algorithm.list(parsing: algorithms)
        request.workers = [1, 4]
        request.epochs = 2
        request.options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 8e-8))
        request.options.clock.computeSeconds = 1e-3
        request.now = steppingClock(by: 1e-3)
        return request
    }

    // MARK: Front ends

    @Test(arguments: ["asgd", "gradient-aggregation", "asgd,local-sgd"], [UInt64(1), 2])
    func `a program and the command find the same`(algorithms: String, seed: UInt64) throws {
        var request = try request(algorithms)
        request.seeds = [seed]
        request.repeats = 3
        let study = try request.run()
        let outcome = try workspace.relaxed(
            "staleness data --algorithm \(algorithms) --workers 1,4 --epochs 2 --repeats 3 --seed \(seed) \(virtual) --json -"
        )
        struct File: Decodable {
            let runs: [RunRecord]
            let study: [StudyRow]
            let findings: [String]
        }
        let file = try decode(File.self, outcome.output)
        #expect(file.findings == study.verdicts && !file.findings.isEmpty)
        #expect(file.study.map(\.loss) == study.rows.map(\.loss))
        #expect(file.study.map(\.rowsNeeded) == study.rows.map(\.rowsNeeded) && study.rows[0].rowsNeeded != nil)
        #expect(Set(file.runs.flatMap(\.notes)) == Set(study.records.flatMap(\.notes)))
    }

    @Test func `a program gets the notes of the command`() throws {
        var request = StalenessRequest(DataPlan(path: workspace.folder.path + "/data"))
        request.workers = [1, 2]
        request.epochs = 1
        request.repeats = 0
        let note = try #require(try request.run().notes.first { $0.contains("barely overlap") })
        #expect(try workspace.relaxed("staleness data --workers 1,2 --epochs 1 --repeats 0").errors.contains(note))
    }

    // MARK: Endings

    @Test(arguments: [
        ("train data --algorithm sgd --epochs 1", "loss"),
        ("train data --algorithm sgd,dsgd --workers 2 --epochs 1", "dsgd"),
        ("staleness data --algorithm asgd --workers 1,2 --epochs 1 --repeats 2 --step-size 0.1", "Staleness tau"),
        ("survey data --workers 2 --budget 1ms", "tau"),
    ])
    func `a full disk loses no results`(line: String, result: String) throws {
        let outcome = try workspace.relaxed("\(line) --json /dev/full")
        #expect(outcome.code != 0 && outcome.errors.contains("/dev/full"), "\(outcome.errors)")
        #expect(outcome.output.contains(result), "\(outcome.output)")
    }

    @Test(arguments: ["train data --algorithm sgd", "staleness data --algorithm asgd --workers 1,2 --repeats 0"])
    func `a file that cannot be written loses no other file`(line: String) throws {
        for (full, other) in [("--json", "--csv"), ("--csv", "--json")] {
            #expect(try workspace.relaxed("\(line) --epochs 1 \(full) /dev/full \(other) saved").code != 0)
            #expect(try workspace.text("saved").contains("algorithm"))
            try workspace.write("saved", "")
        }
    }

    /// The clock requests the stop, so each case stops at another place of the study.
    @Test(arguments: [3, 30, 60, 100]) func `a study that is stopped says so in each output`(readings: Int) throws {
        var request = try request("asgd,gradient-aggregation")
        let stop = StopRequest()
        let ticks = steppingClock(by: 1e-6)
        request.now = {
            let now = ticks()
            if now > 1e-6 * Double(readings) { stop.request() }
            return now
        }
        let study = try request.run(stop: stop)
        try #require(stop.isRequested)
        #expect("\(study)".contains("interrupted") && !study.records.isEmpty, "\(study)")
        #expect(study.records.allSatisfy { $0.unfinished?.contains("interrupted") == true })
    }

    @Test(arguments: [20, 45, 70, 90]) func `a stopped study that is resumed ends like an undisturbed one`(
        readings: Int
    ) throws {
        var request = try request("asgd")
        request.repeats = 3
        let whole = try request.run()
        let stop = StopRequest()
        let ticks = steppingClock(by: 1e-3)
        request.now = {
            let now = ticks()
            if now > 1e-3 * Double(readings) { stop.request() }
            return now
        }
        try request.run(stop: stop).write(to: workspace.folder.path + "/record")
        try #require(stop.isRequested)
        let outcome = try workspace.relaxed(
            "staleness data --algorithm asgd --workers 1,4 --epochs 2 --repeats 3 \(virtual) --json record --resume")
        try #require(outcome.code == 0, "\(outcome.errors)")
        let resumed = try RunRecords.runs(in: workspace.folder.path + "/record")
        #expect(
            resumed.map(\.race) == whole.records.map(\.race) && resumed.map(\.repeats) == whole.records.map(\.repeats))
        #expect(resumed.map(\.lossTables) == whole.records.map(\.lossTables) && !outcome.output.contains("interrupted"))
    }

    @Test func `a complete study lacks nothing`() throws {
        let study = try request("asgd").run()
        #expect(study.records.allSatisfy { $0.unfinished == nil } && !"\(study)".contains("interrupted"))
    }

    @Test(arguments: [SIGTERM, SIGINT]) func `a signal leaves a record that names the missing runs`(signal: Int32)
        throws
    {
        let process = try workspace.process(
            "staleness data --algorithm hogwild,asgd --workers 1,2 --epochs 100000000 --step-size 0.01 --json record")
        try process.run(until: "barely overlap", isNote: true, then: signal)
        #expect(process.terminationStatus != 0)
        let runs = try StoredRun.all(in: workspace.text("record"))
        #expect(runs.count == 1 && runs[0].text("unfinished").contains("3 of 4 runs are missing"))
    }

    // MARK: Budgets

    /// On a clock that races, every search and repeat is late at once.
    @Test(arguments: ["asgd", "gradient-aggregation"])
    func `a virtual study drops searches and repeats for its budget, but changes no run`(algorithm: String) throws {
        var request = try request(algorithm)
        request.now = steppingClock(by: 1e-9)
        let whole = try request.run()
        request.now = steppingClock(by: 20)
        let hurried = try request.run()
        #expect(hurried.records.map { $0.points.map(\.loss) } == whole.records.map { $0.points.map(\.loss) })
        #expect(whole.rows[1].sooner != nil && hurried.rows[1].sooner == nil)
        #expect(hurried.rows[1].repeats < whole.rows[1].repeats)
        #expect("\(hurried)".contains("--budget"), "\(hurried)")
    }

    @Test func `on the virtual clock, the budget alone decides the length of the runs`() throws {
        func runs(budget: Double, tick: Double) throws -> [RunRecord] {
            var request = try request("asgd")
            request.epochs = nil
            request.repeats = 0
            request.budgetSeconds = budget
            request.now = steppingClock(by: tick)
            return try request.run().records
        }
        let quick = try runs(budget: 0.05, tick: 1e-9)
        #expect(try quick.map(\.points) == runs(budget: 0.05, tick: 20).map(\.points))
        #expect(try zip(quick, runs(budget: 1, tick: 20)).allSatisfy { $0.samples < $1.samples })
    }

    @Test func `a study that cannot keep its budget says so before its first run`() throws {
        var request = try request("asgd")
        request.repeats = 2
        request.budgetSeconds = 1e-4
        request.now = steppingClock(by: 1)
        var notes: [String] = []
        _ = try StalenessRequest.run([request]) { notes = $0 }
        #expect(notes.contains { $0.contains("longer than its --budget") }, "\(notes)")
    }

    @Test(arguments: ["asgd", "ssp"]) func `twins that do not fit into memory are left out`(algorithm: String) throws {
        var request = try request(algorithm)
        request.repeats = 2
        #expect(try request.run().rows[1].stalenessCostPercent != nil)
        request.freeBytes = { 1_000 }
        let study = try request.run()
        #expect(study.rows[1].stalenessCostPercent == nil && study.rows[1].pricePercent != nil)
        #expect(study.notes.contains { $0.hasPrefix("the cost of staleness is left out") })
    }
}
