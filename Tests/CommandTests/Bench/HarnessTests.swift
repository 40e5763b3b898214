import Compression
import Foundation
import Planning
import Platform
import TestSupport
import Testing
import Training

@testable import Benchmarks
@testable import Reporting

/// What all benchmarks share: rounds, percentiles, warnings, and the tables for a paper.
struct HarnessTests {
    @Test func `a percentile needs enough samples`() {
        let samples = [99, 100, 999, 1_000].map { Samples((1...$0).map(Double.init)) }
        #expect(samples.map(\.supportedP99Seconds) == [nil, 99, 990, 990])
        #expect(samples.map(\.supportedP999Seconds) == [nil, nil, nil, 999])
    }

    @Test func `one disturbed probe is no busy machine, but one occupied core in 64 is`() {
        func finding(_ probes: [[Double]]) -> String? { MachineLoad(probes: probes).finding }
        #expect(finding([]) == nil && finding([[0.01], [0.9], [0]]) == nil)
        #expect(finding([[0.5], [0.9], [0]]) == "other programs took 50.0% of the cores' time")
        let probes = (0..<3).map { probe in (0..<64).map { core -> Double in core == 7 || core == probe ? 0.5 : 0 } }
        #expect(finding(probes) == "other programs took 50.0% of one core's time")
        #expect(finding(probes.map { Array($0.prefix(7)) + Array($0.dropFirst(8)) }) == nil)
    }

    @Test func `further rounds go to undecided cases, and end when there are none`() throws {
        var harness = BenchHarness(rounds: 5, stop: StopRequest(), on: .idle())
        var rounds: [Int] = []
        func measure() throws { try harness.measureFurther({ rounds.isEmpty ? ["a"] : [] }, { rounds.append($1) }) }
        try measure()
        #expect(rounds.isEmpty)
        harness.addsRounds = true
        try measure()
        #expect(rounds == [5])
    }

    /// A harness of five rounds, and a function that advances its clock by some seconds.
    private func harness(mostSeconds: Double) -> (BenchHarness, (Double) -> Void) {
        let now = Locked<UInt64>(0)
        var machine = BenchMachine.idle()
        machine.now = { now.withLock { $0 } }
        let harness = BenchHarness(rounds: 5, mostSeconds: mostSeconds, stop: StopRequest(), on: machine)
        return (harness, { seconds in now.withLock { $0 += UInt64(1e9 * seconds) } })
    }

    @Test(arguments: [(0.01, 99.0, 15), (0.3, 99, 3), (10, 99, 1), (0.3, 2.2, 2), (10, 55, 0)])
    func `further rounds end at 20 in all, after their share of the time, or at the limit`(
        secondsEach: Double, limit: Double, expected: Int
    ) throws {
        var (harness, spend) = harness(mostSeconds: limit)
        harness.addsRounds = true
        _ = try harness.measure(["a"], on: nil, label: \.self) { _, _ in spend(secondsEach) }
        var further = 0
        func undecided() -> [String] { ["a"] }
        try harness.measureFurther(undecided) { _, _ in
            further += 1
            spend(secondsEach)
        }
        #expect(further == expected)
    }

    @Test(arguments: [(0.0, 1), (3.5, 3)])
    func `a time limit that ends the rounds is named`(limit: Double, rounds: Int) throws {
        var (harness, spend) = harness(mostSeconds: limit)
        let found = try harness.measure(["a"], on: nil, label: \.self) { _, _ in spend(1) }
        #expect(found[0].count == rounds)
        #expect(harness.warnings == ["the time limit ended the benchmark after \(rounds) of 5 rounds"])
    }

    @Test func `the figure of mailboxes has the bandwidth at the median time`() throws {
        let workspace = try Workspace()
        let row = #"{"mailbox": "m", "bytes": 1000, "bytesPerSecond": 5e8, "seconds": {"p50Seconds": 1e-6}}"#
        try workspace.write("r.json", #"{"schema": 1, "rows": [\#(row)]}"#)
        _ = try workspace.relaxed("report r.json --figure bench-bandwidth --out f.csv")
        let line = try workspace.text("f.csv").split(whereSeparator: \.isNewline)[1].split(separator: ",")
        #expect(try abs(#require(Double(line[2])) - 1) < 1e-9)
    }

    @Test func `a slow clock gets a warning, but a disturbed one does not`() {
        func warning(_ steps: [UInt64]) -> String? {
            var (now, count) = (UInt64(0), 0)
            return ClockCost.warning {
                (now, count) = (now + steps[count % steps.count], count + 1)
                return now
            }
        }
        #expect(warning([25, 9_000]) == nil && warning([600, 1_500])?.contains("600 ns") == true)
    }

    @Test func `contestants take turns, and a stop keeps what was measured`() throws {
        let stop = StopRequest()
        var (harness, calls) = (BenchHarness(rounds: 5, stop: stop, on: .idle()), 0)
        let found = try harness.measure(["a", "b"], on: nil, label: \.self) { _, _ in
            calls += 1
            if calls == 3 { stop.request() }
            return calls
        }
        #expect(found == [[1, 3], [2]] && harness.warnings.count == 1)
    }

    @Test(arguments: [8, 3 * 4_096 + 4]) func `memcpy is timed on memory that was written`(bytes: Int) throws {
        let pages = try writtenPages(bytes: bytes)
        let zeros = (0..<bytes).count { pages.pointer[$0] == 0 }
        #expect(zeros == 0)
    }

    /// The ranks' vectors would fit into the limit, but not together with their messages.
    @Test(arguments: [
        "mailboxes -b 256M -e 256M",
        "collectives --workers 8 --algorithm recursive-doubling --clock wall -b 48M -e 48M",
        "collectives --workers 4 --algorithm ring-allreduce --codec top-k -b 64M -e 64M",
    ])
    func `the check of memory counts messages and codecs`(line: String) throws {
        let outcome = try Workspace().shell("ulimit -d 1048576; relaxed bench \(line) -n 1 --quiet")
        #expect(outcome.code == 2 && outcome.errors.contains("GiB of memory"), "\(outcome.errors)")
    }

    @Test(arguments: [("F32", 4.0), ("BF16", 2), ("F64", 8)])
    func `the figure of the break-even has the ratio to the stored size`(type: String, ratio: Double) throws {
        let (workspace, values) = (try Workspace(), TensorFixtures.noise(1_024))
        let stored = [
            "F32": rawBytes(values), "BF16": rawBytes(values.map { UInt16($0.bitPattern >> 16) }),
            "F64": rawBytes(values.map(Double.init)),
        ]
        try workspace.write("in", safetensors([("w", type, [32, 32], stored[type]!)]))
        _ = try workspace.relaxed("bench codecs --input in --codec quantize:bits=8 --draws 2 -n 1 --json record")
        _ = try workspace.relaxed("report record --figure codec-break-even --out points.csv")
        let lines = try workspace.text("points.csv").split(whereSeparator: \.isNewline).map {
            $0.components(separatedBy: ",")
        }
        let x = try #require(lines[0].firstIndex(of: "x").flatMap { Double(lines[1][$0]) })
        #expect(abs(x / ratio - 1) < 0.05)
    }

    @Test func `names stay text in LaTeX and Markdown`() {
        let table = PaperTable(head: ["name", "N"], rows: [[#"a|b_<i>\input{x}&$"#, "2"]], caption: "100%")
        #expect(table.latex.contains(#"a\textbar{}b\_\textless{}i\textgreater{}\textbackslash{}input\{x\}\&\$ & 2"#))
        #expect(table.markdown.contains(#"| a\|b\_\<i\>\\input{x}\&\$ | 2 |"#) && table.latex.contains(#"100\%"#))
    }

    @Test func `a program times codecs, and its own collective is checked`() throws {
        var request = BenchmarkRequest(codecs: try ["fp16", "top-k:fraction=0.25"].map { try .init(parsing: $0) })
        (request.sizes, request.rounds, request.input) = ([4_096], 1, [1, 2, 3, 4])
        let errors = try request.run().rows.map(\.relativeSquaredError)
        #expect(errors[0] == 0 && abs((errors[1] ?? 0) - 14.0 / 30) < 1e-6)
        request = BenchmarkRequest(collectives: ["ring-allreduce"])
        (request.sizes, request.rounds, request.workers) = ([1 << 20], 1, 2)
        request.ownCollectives = ["idle": { _, _ in }]
        #expect(try request.run().rows.map { $0.wrong > 0 } == [false, true])
        request.sizes = [6]
        #expect(throws: InputError.self) { try request.run() }
    }
}
