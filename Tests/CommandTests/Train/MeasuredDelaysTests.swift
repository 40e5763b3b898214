import Foundation
import Measurement
import Testing

/// From the files of one command to `delayed-sgd`, and the speed-ups of `staleness`.
@Suite struct MeasuredDelaysTests {
    private let workspace = try! Workspace()
    private let clock = "--clock virtual --latency 0 --bandwidth 100000Gbps --compute 1ms"

    @Test(arguments: [
        ("--update-log", "log.csv"), ("--staleness-out", "tau.csv"), ("--staleness-out", "tau.json"),
        ("--json", "run.json"),
    ]) func `each file with delays is a trace`(option: String, file: String) throws {
        try workspace.write("data", sampleRows(300))
        let first = try workspace.relaxed(
            "train data --algorithm asgd --workers 4 --epochs 1 \(clock) \(option) \(file)")
        #expect(first.code == 0, "\(first.errors)")
        let replay = try workspace.relaxed("train data --algorithm delayed-sgd:law=trace:\(file) --epochs 1 --json -")
        let record: RunRecord = try decode(replay.output)
        #expect(record.staleness.fit?.law == "constant:3")
    }

    @Test func `four workers that never wait make four times the updates per second`() throws {
        try workspace.write("data", sampleRows(300))
        let line = "staleness data --algorithm asgd --workers 4,1 --epochs 2 \(clock)"
        struct List: Decodable { let runs: [RunRecord] }
        let list: List = try decode(workspace.relaxed(line + " --json -").output)
        #expect(list.runs.map { ($0.speedUp?.inUpdatesPerSecond ?? 0).rounded() } == [1, 4])
        #expect(try workspace.relaxed(line).output.contains("asgd: updates/s"))
    }

    @Test func `a column of delays has a fitted law`() throws {
        try workspace.write("delays", String(repeating: "5\n", count: 20))
        #expect(try workspace.relaxed("staleness --log delays --details").output.contains("fitted law: constant:5"))
    }
}
