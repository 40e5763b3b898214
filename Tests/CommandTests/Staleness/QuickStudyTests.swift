import Foundation
import Measurement
import Planning
import Platform
import Preparation
import Reporting
import Testing
import Training

/// `--quick`, and the preview that a terminal shows during a full study.
@Suite struct QuickStudyTests {
    private let workspace = try! Workspace()
    private let virtual = "--clock virtual --compute 1ms --latency 0 --bandwidth 100000Gbps"

    init() throws { try workspace.write("data", sampleRows(4_096)) }

    @Test(arguments: [true, false]) func `a quick study has tau and the speeds, and makes no trials`(isVirtual: Bool)
        throws
    {
        let outcome = try workspace.relaxed(
            "staleness data --quick --workers 1,2 \(isVirtual ? virtual : "") --json record")
        try #require(outcome.code == 0, "\(outcome.errors)")
        let runs = try StoredRun.all(in: workspace.text("record"))
        #expect(
            runs.allSatisfy { run in ["tuning", "pairs", "lossTables", "controls"].allSatisfy { run.json[$0] == nil } })
        #expect(["Staleness tau", "speed-up", "--quick measures only"].allSatisfy(outcome.output.contains))
        #expect(!outcome.errors.contains("shortened") && !outcome.output.contains("excess loss"))
    }

    @Test func `the figure of the time to the target says why a quick study has none`() throws {
        _ = try workspace.relaxed("staleness data --quick --workers 1,2 \(virtual) --json record")
        let outcome = try workspace.relaxed("report record --figure sooner")
        #expect(outcome.code == 2 && outcome.errors.contains("fewer than two worker counts with a time"))
    }

    @Test func `on the virtual clock, each worker makes a few hundred steps, whatever the budget`() throws {
        for budget in ["", "--budget 1ms"] {
            let runs = try workspace.runs(
                "staleness data --algorithm asgd --quick --workers 1,4,16 \(virtual) \(budget)")
            #expect(runs.map { $0["updates"] } == [256, 1_024, 4_096])
            #expect(runs.map { $0["staleness.p50"] } == [0, 3, 15])
        }
    }

    @Test func `a program gets the same kind of study`() throws {
        var request = StalenessRequest(DataPlan(path: workspace.folder.path + "/data"))
        request.workers = [1, 2]
        request.isQuick = true
        request.now = steppingClock(by: 1e-3)
        let study = try request.run()
        #expect(
            study.rows.count == 6
                && study.rows.allSatisfy { $0.speedUp != nil && $0.meanTau != nil && $0.sooner == nil })
        request.repeats = 2
        #expect(throws: InputError.self) { try request.run() }
    }

    @Test(arguments: ["--repeats 2", "--tune step-size", "--step-size pilot"])
    func `options that ask for more are refused`(option: String) throws {
        try expectRefusal("staleness data --quick \(option)", in: workspace, ["--quick", String(option.prefix(6))])
    }

    @Test func `a terminal shows a preview, which changes no result`() throws {
        let line =
            "\"$RELAXED\" staleness data --algorithm asgd --workers 1,4 --epochs 1 --repeats 1 --budget 1000s \(virtual)"
        try #require(try workspace.shell("\(line) --json plain").code == 0)
        let screen = try workspace.shell("TERM=xterm script -qec '\(line) --json watched' /dev/null").output
        let preview = try #require(screen.firstRange(of: "A preview from short runs"), "\(screen)")
        #expect(screen[preview.upperBound...].prefix(900).contains("█"))
        let results = try ["plain", "watched"].map { name in
            try StoredRun.all(in: workspace.text(name)).map {
                [try $0.results(), "\($0["race.own.rows", as: [Double].self] ?? [])"] as [AnyHashable]
            }
        }
        #expect(results[0] == results[1])
    }
}
