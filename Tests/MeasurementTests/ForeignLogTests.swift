import Measurement
import Platform
import TestSupport
import Testing

/// Logs with very many workers, and logs of programs that were killed.
@Suite struct ForeignLogTests {
    @Test(arguments: [UInt64(3), 2_047, 5_000, 1 << 30], [1, 10, 100, 997])
    func `a worker's figures are those of a recorder`(most: UInt64, count: Int) {
        var random = SplitMix(seed: most &+ UInt64(count))
        let delays = (0..<count).map { _ in
            (
                tau: UInt64.random(in: 0...most, using: &random),
                count: count == 997 ? UInt64.random(in: 1...9, using: &random) : 1
            )
        }
        let recorder = StalenessRecorder()
        for delay in delays { recorder.record(delay.tau, count: delay.count) }
        #expect(StalenessSummary.Distribution(delays, rank: 2) == StalenessSummary.Distribution(recorder, rank: 2))
    }

    @Test func `each of very many workers has its figures`() throws {
        let lines = (0..<20_000).map { "\($0),\($0),\($0 + $0 % 7)" }
        let summary = try StalenessSummary(log: lines.joined(separator: "\n"))
        #expect(summary.all.count == 20_000 && summary.perWorker.map(\.max) == (0..<20_000).map { $0 % 7 })
    }

    @Test(arguments: ["worker,readVersion,writeVersion", "worker,writeVersion,readVersion", "worker,tau"])
    func `a log that is cut at any byte gives no wrong delay in silence`(header: String) throws {
        func line(_ t: Int) -> String {
            let values = ["worker": t % 4, "readVersion": t, "writeVersion": t + 12, "tau": 12]
            return header.split(separator: ",").map { "\(values[String($0)]!)" }.joined(separator: ",")
        }
        let above = header + "\n" + (0..<100).map { line($0 < 10 ? $0 : 9_900 + $0) + "\n" }.joined()
        let last = line(10_000)
        for length in 0...last.count {
            var notes: [String] = []
            let text = above + last.prefix(length)
            let summary = try StalenessSummary(delays: Array(text.utf8), name: "log", notes: &notes)
            let isWhole = length == 0 || length == last.count
            #expect(notes.isEmpty == isWhole, "\(last.prefix(length))")
            // Only a delay that may have lost a digit is kept.
            if header != "worker,tau" { #expect(summary.all.histogram == [[12, length == last.count ? 101 : 100]]) }
        }
    }

    @Test(arguments: ["1", "1,", "1,1", "1,12,"])
    func `a log whose last column has text loses its cut line`(cut: String) throws {
        var notes: [String] = []
        let text = "worker,tau,note\n" + String(repeating: "0,12,ok\n", count: 50) + cut
        let summary = try StalenessSummary(delays: Array(text.utf8), name: "log", notes: &notes)
        #expect(summary.all.histogram == [[12, 50]] && notes.count == 1)
    }

    @Test(
        arguments: [
            ("worker,readVersion,writeVersion", "0,100,112"), ("# worker readVersion writeVersion", "0 100 112"),
            ("worker,tau", "0,12"), ("tau", "12"),
        ], ["\n", "\r\n"])
    func `joined logs lose only their cut lines`(form: (header: String, line: String), end: String) throws {
        let whole = form.header + end + String(repeating: form.line + end, count: 3)
        for length in 1...form.line.count {
            var notes: [String] = []
            let text = String(repeating: whole + form.line.prefix(length), count: 2) + whole
            let summary = try StalenessSummary(delays: Array(text.utf8), name: "log", notes: &notes)
            #expect(summary.all.histogram == [[12, 9]], "\(text)")
            #expect(notes.count == 1 && notes[0].contains("line 5, \"\(form.line.prefix(length))\", and 1 more"))
            let allCut = Array((text + form.line.prefix(length)).utf8)
            #expect(try StalenessSummary(delays: allCut, name: "log", notes: &notes).all.histogram == [[12, 9]])
        }
    }

    @Test func `a cut line before another header is the one that the error names`() {
        let text = "worker,readVersion,writeVersion\n0,0,0\n0,1,1worker,writeVersion,readVersion\n1,2,0\n"
        #expect(#expect(throws: InputError.self) { try StalenessSummary(log: text) }?.place == "log:3")
    }
}
