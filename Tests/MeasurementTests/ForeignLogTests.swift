import Measurement
import Platform
import TestSupport
import Testing

/// Logs with very many workers, and logs of programs that were killed.
@Suite struct ForeignLogTests {
    private let scratch = try! Scratch()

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
            let path = try scratch.file("log", above + last.prefix(length))
            let summary = try StalenessSummary(readingDelays: path, notes: &notes)
            let isWhole = length == 0 || length == last.count
            #expect(notes.isEmpty == isWhole, "\(last.prefix(length))")
            // Only a delay that may have lost a digit is kept.
            if header != "worker,tau" { #expect(summary.all.histogram == [[12, length == last.count ? 101 : 100]]) }
        }
    }
}
