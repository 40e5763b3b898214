import Foundation
import Testing

/// Tests what `relaxed staleness` adds to its runs.
@Suite struct StalenessStudyTests {
    private let workspace = try! Workspace()
    private let virtual = "--clock virtual --compute 1ms --latency 0 --bandwidth 100000Gbps --step-size 0.2 --epochs 2"

    init() throws { try workspace.write("data", sampleRows(200)) }

    @Test func `the table has a line for each N that is named`() throws {
        let line = "staleness data --algorithm asgd --workers 1,2,3,4,6,8 --repeats 0 \(virtual)"
        let lines = try workspace.relaxed(line).output.components(separatedBy: "\n")
        let counts = lines.compactMap { $0.firstMatch(of: #/^(?:asgd)? +(\d)  /#).flatMap { Int($0.1) } }
        #expect(counts == [2, 3, 4, 6, 8] + [1, 2, 3, 4, 6, 8])
    }

    /// Worker 0 makes one update while each of the other three makes 40.
    @Test func `a straggler is named, although the percentiles hide it`() throws {
        let line = "staleness data --algorithm asgd --workers 4 --repeats 0 --straggler constant:0:40 \(virtual)"
        #expect(try !workspace.relaxed(line).output.contains("stands out"))
        let text = try workspace.relaxed(line + " --details").output.split(whereSeparator: \.isWhitespace).joined(
            separator: " ")
        #expect(
            text.contains(#/asgd 4 2.89 3 120 /#)
                && text.contains(/worker 0 stands out with a mean tau of 119;/), "\(text)")
    }

    @Test func `a log has a histogram, and names a worker as the log does`() throws {
        try workspace.write("log", "tid,tau\n" + String(repeating: "71,2\n72,2\n", count: 8) + "75,40\n")
        let text = try workspace.relaxed("staleness --log log").output
        #expect(text.hasPrefix("Staleness tau") && text.contains(/3 +4.24 +40 +40 +█+ +▁/), "\(text)")
        #expect(text.contains("Worker 75 stands out with a mean tau of 40.0; a typical worker has 2.00."), "\(text)")
    }

    @Test func `the details begin with the default output, and tau has one value`() throws {
        let line = "staleness data --algorithm asgd --workers 1,4 --repeats 3 --straggler lognormal:1 \(virtual)"
        let short = try workspace.relaxed(line).output
        let long = try workspace.relaxed("\(line) --details --json record").output
        #expect(long.hasPrefix(short.prefix(upTo: try #require(short.firstRange(of: "--details")).lowerBound)))
        #expect(!short.contains("excess loss") && !short.contains("step size  ") && long.contains("excess loss"))
        let tau = try #require(try StoredRun.all(in: workspace.text("record"))[1]["staleness.mean", as: Double.self])
        #expect(short.contains(String(format: " 4  %.2f ", tau)) && long.contains(String(format: "mean tau %.3f", tau)))
    }

    @Test func `only the largest N has a gradient error, and the pass changes no result`() throws {
        func runs(_ workers: String) throws -> [StoredRun] {
            try workspace.runs("staleness data --algorithm asgd --seeds 2 --workers \(workers) \(virtual)")
        }
        let (studied, plain) = (try runs("2,4"), try runs("2,4,8"))
        #expect(studied.map { $0["gradientError.value", as: Double.self] ?? 0 > 0 } == [false, false, true, true])
        #expect(plain.map { $0.json["gradientError"] != nil } == [false, false, false, false, true, true])
        #expect(try studied.map { try $0.results() } == plain.prefix(4).map { try $0.results() })
    }

    @Test func `the details have the findings of the record`() throws {
        let outcome = try workspace.relaxed(
            "staleness data --algorithm asgd,delayed-sgd:law=binomial:3:7 --workers 1,4 --repeats 3 \(virtual) "
                + "--details --json record")
        let record = try JSONSerialization.jsonObject(with: Data(workspace.text("record").utf8)) as? [String: Any]
        let findings = try #require(record?["findings"] as? [String])
        let printed = outcome.output.split(whereSeparator: \.isWhitespace).joined(separator: " ")
        #expect(findings.count == 5 && findings.allSatisfy { printed.contains($0) }, "\(findings)")
    }

    /// The rows are so easy that every run has its final loss after a few updates.
    @Test(arguments: ["", "--clock virtual --compute 1ms"]) func `a loss that is reached at once gives a bound`(
        clock: String
    ) throws {
        try workspace.write("easy", String(repeating: "1 1:1\n-1 2:1\n", count: 300))
        let runs = try workspace.runs(
            "staleness easy --algorithm asgd --workers 1,2 --step-size 30 --no-intercept \(clock)")
        #expect(runs[1]["speedUpOverFastest.inTimeToLoss", as: Double.self] ?? 0 > 0)
        #expect(runs[1].text("speedUpOverFastest.bound") == ">")
    }
}
