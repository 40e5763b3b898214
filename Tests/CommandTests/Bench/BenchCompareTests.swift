import Foundation
import Measurement
import TestSupport
import Testing

@testable import Reporting

/// `relaxed bench compare` and the figure of its ratios, on records with known times.
struct BenchCompareTests {
    private struct Comparison: Decodable {
        struct Row: Decodable {
            let algorithm, mailbox, codec, operation, tensor: String?
            let workers: Int?
            let bytes: Int
            let oldSeconds, newSeconds, timeRatio, timeRatioStandardError, noiseRatio: Double
            let verdict: String
        }
        let old, new, verdict: String
        let reason: String?
        let rows: [Row]
        let onlyOld, onlyNew: Int
        let threshold, medianTimeRatio, medianNoiseRatio: Double
        let copyTimeRatio, latencyRatio: Double?
        let differences, changes, warnings: [String]
    }

    private let workspace = try! Workspace()

    /// A row of `bench collectives` as released versions wrote it, with the keys of `more`.
    private func row(_ seconds: Double, least: Double? = nil, bytes: Int = 64, _ more: String = "") -> String {
        """
        {"algorithm": "direct", "workers": 4, "bytes": \(bytes), \(more)
         "seconds": {"p50Seconds": \(seconds), "minimumSeconds": \(least ?? seconds / 2)}}
        """
    }

    private func rows(_ seconds: [Double]) -> [String] { seconds.enumerated().map { row($1, bytes: 4 + 4 * $0) } }

    private func write(_ name: String, _ rows: [String], _ more: String = "") throws {
        try workspace.write(name, "{\"schema\": 1, \(more) \"rows\": [\(rows.joined(separator: ", "))]}")
    }

    /// Compares the files `old` and `new`, and checks that the exit code says whether the verdict is `slower`.
    private func compare(_ options: String = "") throws -> Comparison {
        let outcome = try workspace.relaxed("bench compare old new --json - \(options)")
        let found: Comparison = try decode(outcome.output)
        #expect(outcome.code == (found.verdict == "slower" ? 1 : 0), "\(outcome.errors)")
        #expect(found.verdict == "slower" || !found.rows.contains { $0.verdict == "slower" })
        return found
    }

    @Test func `the warnings of both records follow the verdict`() throws {
        try write("old", rows([1]), #""warnings": ["the time limit ended the benchmark"],"#)
        try write("new", rows([1]), #""warnings": ["the machine is busy"],"#)
        let expected = [
            "in the old record, the time limit ended the benchmark", "in the new record, the machine is busy",
        ]
        #expect(try compare().warnings == expected)
        let output = try workspace.relaxed("bench compare old new").output
        #expect(output.contains(expected.map { "warning: \($0)\n" }.joined() + "row "), "\(output)")
    }

    @Test func `another method of timing is named, and its memcpy is no change of the machine`() throws {
        try write("old", [row(1, #""copyBytesPerSecond": 1,"#)])
        try write("new", [row(1, #""copyBytesPerSecond": 2, "timingMethod": 2,"#)])
        let found = try compare()
        #expect(found.warnings.count == 1 && found.warnings[0].contains("different methods (1, then 2)"))
        #expect(found.copyTimeRatio == nil)
        _ = try workspace.relaxed("bench mailboxes --mailbox window -b 64 -e 64 -n 1 --json new", on: .idle())
        try workspace.write("old", workspace.text("new"))
        #expect(try compare().warnings == [] && workspace.text("new").contains("timingMethod"))
    }

    private func relativeError() throws -> Double {
        let row = try compare().rows[0]
        return row.timeRatioStandardError / row.timeRatio
    }

    @Test func `rows are matched by what they are about, and each column has its value`() throws {
        try write("old", [row(4e-3, bytes: 8), row(2e-6, bytes: 2048), row(1e-3, bytes: 4), row(1, bytes: 12)])
        try write(
            "new",
            [row(1.04e-3, bytes: 4), row(2e-3, bytes: 8), row(3e-6, bytes: 2048), row(1, bytes: 16), row(1, bytes: 20)])
        let found = try compare()
        #expect(found.rows.map(\.verdict) == ["same", "faster", "slower"] && found.onlyOld == 1 && found.onlyNew == 2)
        #expect(found.old == "old" && found.new == "new" && found.threshold == 0.1)
        let last = found.rows[2]
        #expect(last.algorithm == "direct" && last.workers == 4 && last.bytes == 2048)
        #expect(last.oldSeconds == 2e-6 && last.newSeconds == 3e-6 && abs(last.timeRatio - 1.5) < 1e-12)
        // With three rows, 2.72 standard errors of 3 percent are noise.
        #expect(abs(last.timeRatioStandardError - 0.045) < 1e-9 && abs(last.noiseRatio - exp(0.0816)) < 1e-3)
        #expect(abs(found.medianTimeRatio - 1.04) < 1e-12 && abs(found.medianNoiseRatio - last.noiseRatio) < 1e-9)
        let lines = try workspace.relaxed("bench compare old new").output.split(separator: "\n")
        #expect(lines[0] == "slower: 1 of 3 rows slower and 1 faster, by more than 10% and beyond their noise")
        #expect(lines[5].split(separator: " ").joined(separator: " ").hasPrefix("direct, N = 4 2.00 KiB 2"))
        #expect(lines[5].contains(/2(\.00)? us +3(\.00)? us +1\.50 +1\.08  slower/), "\(lines[5])")
        #expect(lines[6].hasPrefix("median of all rows: new / old 1.04; noise explains up to "))
        #expect(lines[7] == "not compared: 1 row only in the old record, 2 only in the new one")
        #expect(try compare("--threshold 0.6").rows.map(\.verdict) == ["same", "faster", "same"])
    }

    @Test func `a changed error, changed bytes and a vanished row are named`() throws {
        func coded(error: Double, sent: Int, bytes: Int) -> String {
            row(1, bytes: bytes, #""resultRelativeSquaredError": \#(error), "sentBytes": \#(sent),"#)
        }
        try write("old", [coded(error: 0.2, sent: 40, bytes: 4), coded(error: 0.2, sent: 40, bytes: 8), row(1)])
        try write("new", [coded(error: 0.5, sent: 40, bytes: 4), coded(error: 0.201, sent: 80, bytes: 8)])
        let expected = [
            "direct, N = 4 at 4 B: error 0.2, then 0.5", "direct, N = 4 at 8 B: bytes 40, then 80",
            "direct, N = 4 at 64 B has vanished",
        ]
        #expect(try compare().changes == expected)
        #expect(
            try workspace.relaxed("bench compare old new").output.hasSuffix(expected.joined(separator: "\n") + "\n"))
    }

    @Test func `at one size, the figure of ratios has a row for each series`() throws {
        try write("old", [row(1), row(2, #""codec": "sign","#)])
        let figure = try #require(
            ReportFigures(Array(repeating: StoredRecord(readingFrom: workspace.folder.path + "/old"), count: 2)).ratios
                .first)
        #expect(DotChart(figure, width: 330)?.names.count == 2)
    }

    @Test func `the error grows with the spread of rounds, but not with one disturbed round`() throws {
        try write("old", [row(1, "\"roundSeconds\": [1, 1, 1, 1, 9],")])
        try write("new", [row(1.3)])
        #expect(try abs(relativeError() - 0.03) < 1e-9 && compare().rows[0].verdict == "slower")
        try write("new", [row(1.3, "\"roundSeconds\": [1.5, 0.9, 1.3, 1, 9],")])
        // The logarithms of the four other rounds have the standard deviation 0.234695.
        let rounds: Double = (Double.pi / 2).squareRoot() * 0.234695 / 2
        #expect(try abs(relativeError() - hypot(0.03, rounds)) < 1e-5)
        #expect(try compare().rows[0].verdict == "unclear")
    }

    @Test(arguments: [(1.0, 31.821), (2, 6.965), (5, 3.365), (8, 2.896), (.infinity, 2.326)])
    func `quantiles of t are those of the tables`(freedom: Double, quantile: Double) {
        #expect(abs(StudentT.quantile(above: 0.01, freedom: freedom) - quantile) < 1e-3)
    }

    /// Writes a record whose rows have five rounds with log-normal noise. Row k has `noise` times 0.5, 1 or 1.5.
    private func writeNoisy(_ name: String, rows: Int, noise: Double, factor: Double = 1, _ random: inout SplitMix)
        throws
    {
        let all = (0..<rows).map { k in
            let scale: Double = noise * [1, 1.5, 0.5][k % 3]
            let rounds = (0..<5).map { _ -> Double in
                let (a, b) = (Double.random(in: 0..<1, using: &random), Double.random(in: 0..<1, using: &random))
                let normal: Double = sqrt(-2 * log(1 - a)) * cos(2 * Double.pi * b)
                return factor * exp(scale * normal)
            }
            return row(rounds.sorted()[2], least: factor / 2, bytes: 4 * k + 4, "\"roundSeconds\": \(rounds),")
        }
        try write(name, all)
    }

    private func conclusion() throws -> BenchComparison.Conclusion {
        let records = try ["old", "new"].map { try StoredRecord(readingFrom: workspace.folder.path + "/" + $0) }
        return try BenchComparison(old: records[0], new: records[1], threshold: 0.1).conclusion
    }

    @Test(arguments: [1, 6, 100]) func `equal distributions raise at most 2 false alarms in 100`(rows: Int) throws {
        var random = SplitMix(seed: UInt64(rows))
        var alarms = 0
        for trial in 0..<100 {
            for name in ["old", "new"] { try writeNoisy(name, rows: rows, noise: trial % 2 == 0 ? 0.1 : 0.4, &random) }
            if try conclusion() == .slower { alarms += 1 }
        }
        #expect(alarms <= 2)
    }

    @Test func `a shift of all rows counts, although noise explains each row`() throws {
        var random = SplitMix(seed: 1)
        try writeNoisy("old", rows: 30, noise: 0.25, &random)
        for (factor, verdict) in [(1.5, "slower"), (1, "inconclusive")] {
            try writeNoisy("new", rows: 30, noise: 0.25, factor: factor, &random)
            let found = try compare()
            #expect(found.verdict == verdict && !found.rows.contains { $0.verdict == "slower" })
            let output = try workspace.relaxed("bench compare old new").output
            #expect(output.hasPrefix(factor > 1 ? "slower: all rows together take 1." : "inconclusive: noise could"))
            #expect(output.contains("judged one by one:\n0 of 30 rows slower") == (factor > 1))
            #expect(!output.contains("±") && output.split(separator: "\n").allSatisfy { $0.count <= 80 })
        }
    }

    @Test func `runs that could not show the threshold are inconclusive, and say why`() throws {
        try write("old", [row(1, "\"roundSeconds\": [1, 1, 1], \"copyBytesPerSecond\": 3,")])
        for (seconds, more, options, verdict, reason) in [
            (1.0, "", "", "same", nil), (0.05, "", "", "faster", nil),
            (1, "", "--threshold 0.02", "inconclusive", "--threshold"),
            (1, "\"roundSeconds\": [0.8, 1, 1.3],", "", "inconclusive", "--rounds"),
            (1.5, "\"copyBytesPerSecond\": 2,", "", "inconclusive", "the machine's own speed"),
        ] {
            try write("new", [row(seconds, more)])
            let found = try compare(options)
            #expect(found.verdict == verdict && (found.reason == nil) == (reason == nil))
            if let reason { #expect(found.reason?.contains(reason) == true) }
        }
    }

    @Test func `equal medians of noisy rounds are unclear, not the same`() throws {
        try write("old", [row(1, "\"roundSeconds\": [0.5, 1, 2],")])
        try write("new", [row(1)])
        #expect(try compare().rows[0].verdict == "unclear")
    }

    @Test func `a median that grows without its minimum is a disturbance`() throws {
        try write("old", [row(1, least: 0.9)])
        try write("new", [row(3, least: 0.9)])
        #expect(try abs(relativeError() - hypot(0.03, log(3.0) / 2)) < 1e-9 && compare().rows[0].verdict == "unclear")
    }

    @Test(arguments: ["cacheLineSeconds", "pingPongSeconds"])
    func `a slower machine is no slower code, unless the runs chose other CPUs`(latency: String) throws {
        let before = "\"\(latency)\": 1, \"placement\": {\"policy\": \"0-1\"},"
        try write("old", [row(1, "\"copyBytesPerSecond\": 6,")], before)
        try write("new", [row(2, "\"copyBytesPerSecond\": 4,")], before.replacing(": 1,", with: ": 2,"))
        var found = try compare()
        #expect(found.copyTimeRatio == 1.5 && found.latencyRatio == 2 && found.rows[0].verdict == "unclear")
        #expect(try abs(relativeError() - hypot(0.03, hypot(log(1.5), log(2.0)) / 2)) < 1e-9)
        let output = try workspace.relaxed("bench compare old new").output
        #expect(output.contains("memcpy 1.50, latency between cores 2.00") && output.contains("unclear: 1 row"))
        try workspace.write("new", workspace.text("new").replacing("0-1", with: "0,64"))
        found = try compare()
        #expect(found.latencyRatio == nil && found.rows[0].verdict == "slower")
        #expect(found.differences == ["placement: 0-1, then 0,64"])
    }

    @Test(arguments: [
        ("16,", "64,", "number of CPUs: 16, then 64"), ("6.1", "5.15", "kernel: 6.1, then 5.15"),
        ("1073741824", "4294967296", "memory: 1 GiB, then 4 GiB"),
    ])
    func `machines with the same processor are told apart`(old: String, new: String, difference: String) throws {
        let machine = """
            "machine": {"processor": "p", "architecture": "a", "kernel": "6.1", "onlineCPUs": 16,
                        "memoryBytes": 1073741824},
            """
        try write("old", [row(1, "\"copyBytesPerSecond\": 6,")], machine)
        try write("new", [row(2, "\"copyBytesPerSecond\": 3,")], machine.replacing(old, with: new))
        let found = try compare()
        #expect(found.differences == [difference] && found.verdict == "slower")
    }

    @Test func `scattered rows raise no alarm, and slowdowns of all or some of them do`() throws {
        func times(seed: Int, scatter: Double, slow: Range<Int> = 0..<0) -> [String] {
            // Make pseudo-random noise: phases that grow with the square of the index are spread evenly, and are
            // unrelated between neighbours.
            rows((0..<100).map { exp(scatter * sin(Double(seed * $0 * $0))) * (slow.contains($0) ? 1.3 : 1) })
        }
        try write("old", times(seed: 1, scatter: 0.2))
        try write("new", times(seed: 2, scatter: 0.2))
        #expect(try Set(compare().rows.map(\.verdict)) == ["unclear"])
        let lines = try workspace.relaxed("bench compare old new").output.split(separator: "\n")
        #expect(lines.count <= 40 && lines.allSatisfy { $0.count <= 80 })
        #expect(try workspace.relaxed("bench compare old new --details").output.split(separator: "\n").count > 100)
        try write("old", times(seed: 1, scatter: 0.03))
        for slow in [0..<100, 40..<53] {
            try write("new", times(seed: 2, scatter: 0.03, slow: slow))
            let found = try compare().rows
            #expect(found.indices.filter { found[$0].verdict == "slower" } == Array(slow))
        }
    }

    @Test func `a single slow size counts if it has rounds, or if all other rows agree`() throws {
        func verdict(scatter: Double, _ more: String) throws -> String {
            try write("old", (0..<9).map { row(1, bytes: $0, more) })
            try write("new", (0..<9).map { row($0 == 4 ? 2 : 1 + scatter * Double($0 % 2), bytes: $0, more) })
            return try compare().rows[4].verdict
        }
        #expect(try verdict(scatter: 0.03, "") == "unclear" && verdict(scatter: 0, "") == "slower")
        #expect(try verdict(scatter: 0.03, "\"roundSeconds\": [1, 1],") == "slower")
    }

    @Test func `a slow memcpy excuses its own row and the adjacent ones`() throws {
        func rows(_ seconds: Double, _ rates: [Int]) -> [String] {
            rates.enumerated().map { row(seconds, bytes: 16_384 + $0, "\"copyBytesPerSecond\": \($1),") }
        }
        try write("old", rows(1, [3, 3, 3, 3]))
        try write("new", rows(1.5, [2, 3, 3, 3]))
        #expect(try compare().rows.map(\.verdict) == ["unclear", "unclear", "slower", "slower"])
    }

    @Test func `codecs have a row for each operation and tensor, and older records had one worker`() throws {
        func codec(_ encode: Double, _ more: String) -> String {
            """
            {"codec": "sign", "bytes": 8, \(more) "encodeSeconds": {"p50Seconds": \(encode)}, "decodeBytesPerSecond": 2}
            """
        }
        let mailbox = "{\"mailbox\": \"window\", \"bytes\": 8, \"seconds\": {\"p50Seconds\": 7}}"
        try write("old", [codec(1, ""), codec(2, "\"tensor\": \"w\","), mailbox])
        try write(
            "new",
            [
                codec(3, "\"tensor\": \"w\", \"workers\": 1,"), codec(1, "\"workers\": 1,"),
                codec(1, "\"workers\": 2,"), mailbox,
            ])
        let found = try compare()
        #expect(
            found.rows.map { [$0.mailbox, $0.codec, $0.operation, $0.tensor, "\($0.newSeconds)"].compactMap(\.self) }
                == [
                    ["window", "7.0"], ["sign", "encode", "w", "3.0"], ["sign", "encode", "1.0"],
                    ["sign", "decode", "w", "4.0"], ["sign", "decode", "4.0"],
                ])
        #expect(found.rows.map(\.timeRatio) == [1, 1.5, 1, 1, 1] && found.onlyNew == 2)
    }

    @Test func `virtual time has no noise`() throws {
        for (name, latency) in [("old", "100us"), ("new", "103us")] {
            let line = "bench collectives --clock virtual --workers 2 -b 0 -e 0 --latency \(latency) --json \(name)"
            #expect(try workspace.relaxed(line).code == 0)
        }
        let found = try compare("--threshold 0.02")
        #expect(found.rows.allSatisfy { $0.verdict == "slower" && $0.timeRatioStandardError == 0 })
        #expect(found.differences.count == 1 && found.differences[0].hasPrefix("latency: 100"))
    }

    @Test(arguments: [(2e-3, "slower: 1 of 3 rows slower and 0"), (1e-3, "same: 0 of 3 rows slower and 0")])
    func `the page of two runs starts with their verdict`(seconds: Double, verdict: String) throws {
        try write("old", rows([1e-3, 1e-3, 1e-3]))
        try write("new", rows([1e-3, seconds, 1e-3]))
        let page = try workspace.relaxed("report old new --out -").output
        let found = try #require(page.firstRange(of: "new against old, " + verdict))
        #expect(found.upperBound < page.firstRange(of: "<section")!.lowerBound)
    }

    @Test func `report draws the ratios of two runs, and those of their comparison`() throws {
        try write("old", rows([1, 2]))
        try write("new", rows([3, 1]))
        #expect(try workspace.relaxed("bench compare old new --json both").code == 1)
        for records in ["old new", "both"] {
            #expect(try workspace.relaxed("report \(records) --figure bench-ratio --out ratio.csv").code == 0)
            let lines = try workspace.text("ratio.csv").split(separator: "\n")
            #expect(
                lines[1].hasPrefix("\"direct, N = 4\",4,3,2.91") && lines[2].hasPrefix("\"direct, N = 4\",8,0.5,0.48"))
        }
    }

    @Test func `records that cannot be compared are refused in one line`() throws {
        try write("old", [row(1)])
        try write("other", [row(1, bytes: 8)])
        try write("virtual", [row(1)], "\"clock\": \"virtual\",")
        try write("zero", [row(0)])
        try workspace.write("cut", workspace.text("old").dropLast(3).utf8)
        for (line, fragment) in [
            ("old other", "a row in common with old"), ("old virtual", "the native clock"),
            ("zero old", "zero: found a record without times"), ("old cut", "incomplete JSON"),
            ("old missing", "missing"), ("old old --threshold 10", "0.1 for 10 percent"),
            ("old other --json other", "an input"),
        ] {
            try expectRefusal("bench compare " + line, in: workspace, [fragment])
        }
    }

    @Test func `any value in any place of a record is compared or refused`() throws {
        try write("old", [row(1, "\"roundSeconds\": [1, 2], \"copyBytesPerSecond\": 3,")], "\"cacheLineSeconds\": 4,")
        let text = try workspace.text("old")
        for number in text.ranges(of: /[ \[]\d[\d.]*/) {
            for value in ["0", "-1", "1e308", "1e-99", "null", "\"x\"", "[]"] {
                try workspace.write("new", text.replacingCharacters(in: number, with: text[number].prefix(1) + value))
                let outcome = try workspace.relaxed("bench compare old new")
                #expect(outcome.code == 2 ? outcome.errorLines.count == 1 : !outcome.output.contains(/nan|inf/))
            }
        }
    }
}
