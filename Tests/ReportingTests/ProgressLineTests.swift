import Glibc
import Platform
import Testing

@testable import Reporting

@Suite struct ProgressLineTests {
    /// Returns what `body` makes a progress line write.
    private func written(isShown: Bool, _ body: (inout ProgressLine) -> Void) -> String {
        var ends: [Int32] = [0, 0]
        unsafe pipe(&ends)
        do {
            var line = ProgressLine(isShown: isShown, descriptor: ends[1], now: 0)
            body(&line)
        }
        close(ends[1])
        var bytes = [UInt8](repeating: 0, count: 4096)
        let count = unsafe read(ends[0], &bytes, bytes.count)
        close(ends[0])
        return String(decoding: bytes.prefix(max(count, 0)), as: UTF8.self)
    }

    @Test(arguments: [(24, "\n\na\nb\nc\nd\u{1B}[5A"), (5, "\n\na\nb\n...\u{1B}[4A")])
    func `a preview fits the terminal's height, is written once, and is erased whole`(height: Int, preview: String) {
        let text = written(isShown: true) { line in
            line.setPreview("a\nb\nc\nd\n", height: height)
            for now in [1.0, 2] { line.show("status", now: now) }
        }
        #expect(text.ranges(of: preview).count == 1 && text.ranges(of: "status").count == 2)
        #expect(text.hasSuffix("\u{1B}[J\r"))
    }

    @Test func `without a terminal, nothing is written or computed`() {
        let text = written(isShown: false) { line in
            line.update(
                now: 1,
                {
                    Issue.record("the state was computed")
                    return .init(label: "sgd", fraction: 0.5)
                }())
            line.clear()
        }
        #expect(text == "")
    }

    @Test(arguments: [
        (0.2, 0.5 as Double?, ""), (6, 0.25, "██░░░░░░░░ 25%  reading  18 s left"), (2, nil, "reading  2 s so far"),
    ])
    func `only a long stage shows its progress`(seconds: Double, share: Double?, expected: String) {
        let text = written(isShown: true) { line in
            let shown = line
            line = ProgressLine(isQuiet: true)
            StageLine(shown).show(StageClock.Progress(stage: .reading, share: share, seconds: seconds))
        }
        #expect(expected.isEmpty ? text.isEmpty : text.contains(expected))
    }

    @Test func `a quiet line is not shown`() {
        let isShown = ProgressLine(isQuiet: true).isShown
        #expect(!isShown)
    }

    @Test func `the line is rewritten in place at most ten times a second, and removed at the end`() {
        let text = written(isShown: true) { line in
            line.update(now: 1, .init(label: "sgd", fraction: 0.1))
            line.update(now: 1.05, .init(label: "too soon", fraction: 0.15))
            line.update(now: 1.2, .init(label: "sgd", fraction: 0.2))
        }
        #expect(
            text == "\r\u{1B}[2K\u{1B}[?7l█░░░░░░░░░ 10%  sgd  9 s left\u{1B}[?7h"
                + "\r\u{1B}[2K\u{1B}[?7l██░░░░░░░░ 20%  sgd  5 s left\u{1B}[?7h\r\u{1B}[2K")
    }

    @Test func `the first update after a clear shows at once`() {
        let text = written(isShown: true) { line in
            line.update(now: 1, .init(label: "a", fraction: 0))
            line.clear()
            line.update(now: 1.01, .init(label: "b", fraction: 0))
            line.clear()
        }
        #expect(text.contains("0%  b"))
        #expect(text.hasSuffix("\r\u{1B}[2K"))
    }

    @Test func `the line shows loss, rate, share done and time left`() {
        let state = ProgressLine.State(label: "hogwild", fraction: 0.25, loss: 0.48123, updatesPerSecond: 1.25e6)
        #expect(
            ProgressLine.text(state, elapsed: 60)
                == "██░░░░░░░░ 25%  hogwild  loss 0.4812  1.25 M updates/s  3 min 00 s left")
    }
}
