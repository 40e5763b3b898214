import Testing

@testable import Reporting

struct TerminalStyleTests {
    private let text = "best: a\n  by far\nwarning: busy\n  machine\ntable\n  row\n"

    @Test func `the answer is bold, and a warning is yellow on all its lines`() {
        let style = TerminalStyle(isOn: true)
        let shown = style.coloringWarnings(in: style.emphasizing("best: a\n  by far\n", in: text))
        #expect(
            shown.replacing("\u{1B}", with: "")
                == "[1mbest: a[0m\n[1m  by far[0m\n[33mwarning: busy[0m\n[33m  machine[0m\ntable\n  row\n")
    }

    @Test func `what is no terminal gets plain text`() {
        let style = TerminalStyle(of: -1)
        #expect(style.coloringWarnings(in: style.emphasizing("best: a\n", in: text)) == text)
    }
}
