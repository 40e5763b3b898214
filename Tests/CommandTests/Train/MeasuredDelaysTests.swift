import Foundation
import Measurement
import Testing

/// Tests `delayed-sgd` with delays from the files of another command, and the speed-ups of `staleness`.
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
        let line = "staleness data --algorithm asgd --workers 4,1 --repeats 2 --epochs 2 \(clock)"
        struct List: Decodable { let runs: [RunRecord] }
        let list: List = try decode(workspace.relaxed(line + " --json -").output)
        #expect(list.runs.map { ($0.speedUp?.inUpdatesPerSecond ?? 0).rounded() } == [1, 4])
        #expect(try workspace.relaxed(line).output.contains(/4 +3\.\d+x|4 +4\.00x/))
    }

    @Test func `a column of delays has a fitted law`() throws {
        try workspace.write("delays", String(repeating: "5\n", count: 20))
        #expect(try workspace.relaxed("staleness --log delays --details").output.contains("fitted law: constant:5"))
    }

    @Test func `a fitted law names its parameters, with errors`() throws {
        // The counts halve from each tau to the next.
        let lines = (0..<9).map { String(repeating: "\($0)\n", count: 256 >> $0) }
        try workspace.write("delays", lines.joined())
        let output = try workspace.relaxed("staleness --log delays --details").output
        #expect(output.contains(/fitted law: geometric:0\.(49|5)\d* \(ratio 0\.\d+ ± 0\.01\d, mean/), "\(output)")
    }

    @Test(arguments: [("--json", "s.json"), ("--staleness-out", "s.json"), ("--staleness-out", "s.csv")])
    func `run counts the lines of the table, and the output names it`(option: String, file: String) throws {
        try workspace.write("data", sampleRows(200))
        let line = "staleness data --algorithm asgd,ssp --workers 2,5 --seeds 2 --epochs 1 \(clock) \(option) \(file)"
        try #require(try workspace.relaxed(line).code == 0)
        for (run, name, tau) in [(2, "asgd N = 5", 4.0), (3, "ssp N = 2", 1)] {
            let outcome = try workspace.relaxed(
                "train data --algorithm delayed-sgd:law=trace:\(file),run=\(run) --epochs 1 --json replay")
            #expect(outcome.output.contains("delays of \(name), 2 seeds, with mean tau"), "\(outcome.output)")
            #expect(try abs(decode(RunRecord.self, workspace.text("replay")).staleness.all.mean - tau) < 0.3)
        }
        try expectRefusal(
            "train data --algorithm delayed-sgd:law=trace:\(file),run=5", in: workspace,
            ["4 runs", "run=2 (asgd N = 5)"])
    }

    @Test(arguments: ["log.gz", "- < log.gz"]) func `a log may be compressed`(file: String) throws {
        try workspace.write("log", "worker_id,tau\n" + (0..<30_000).map { "\($0 % 2),\($0 % 5)\n" }.joined())
        let plain = try workspace.relaxed("staleness --log log").output
        #expect(try workspace.shell("gzip log; relaxed staleness --log \(file)").output == plain && !plain.isEmpty)
    }

    /// The file is sparse and takes no room on disk. It must be refused because of its size alone.
    @Test(arguments: ["staleness --log huge", "report huge --out page.html", "staleness --log - < huge"])
    func `a file that does not fit into memory is refused in one line`(line: String) throws {
        let outcome = try workspace.shell("truncate -s 1000M huge; ulimit -v 1000000; relaxed \(line)")
        #expect(outcome.code == 2 && outcome.errorLines.count == 1, "\(outcome.errors)")
        #expect(outcome.errors.contains("MiB of memory") || outcome.errors.contains("more than"), "\(outcome.errors)")
    }

    @Test func `a log whose updates do not fit into memory is refused before they are parsed`() throws {
        let outcome = try workspace.shell(
            "{ echo worker,readVersion,writeVersion; yes '' | head -c 20000000; } > log; ulimit -v 1000000; relaxed staleness --log log"
        )
        #expect(outcome.code == 2 && outcome.errorLines.count == 1 && outcome.errors.contains("a long file"))
    }

    @Test func `a binary file is refused as such, and its bytes are not printed`() throws {
        let outcome = try workspace.shell(
            #"printf '\223NUMPY\1\0v\0{}\n1\n' > taus.npy; relaxed staleness --log taus.npy"#)
        #expect(outcome.code == 2 && outcome.errors.hasPrefix("error: taus.npy:1: found bytes that are not text"))
    }

    @Test func `periods count the model's updates up to their end`() throws {
        try workspace.write("data", sampleRows(300))
        let line = "train data --algorithm asgd --workers 3 --epochs 3 --batch-size 1 \(clock) --json -"
        let record: RunRecord = try decode(workspace.relaxed(line).output)
        let periods = try #require(record.staleness.overTime)
        var sum: UInt64 = 0
        for period in periods {
            sum += period.count
            #expect(period.updates == sum)
        }
        #expect(periods.count > 2 && sum == record.updates)
    }

    @Test func `the largest tau of a line is that of all its seeds`() throws {
        try workspace.write("data", sampleRows(100))
        let line = "data --algorithm asgd --workers 4 --epochs 1 --seeds 5 --straggler lognormal:1.5 \(clock) --json r"
        struct List: Decodable { let runs: [RunRecord] }
        let table = try workspace.relaxed("staleness \(line) --details").output
        let largest = try decode(List.self, workspace.text("r")).runs.map(\.staleness.all.max)
        let most = try #require(largest.max())
        try #require(largest[0] < most)
        #expect(table.contains(try Regex("asgd +4 .* \(most) +[.▁-█]")), "\(table)")
        #expect(try workspace.relaxed("train \(line)").code == 0)
        try expectNumbers(workspace.text("r"), ["summary.0.columns.maxStaleness.mean": Double(most)])
    }
}
