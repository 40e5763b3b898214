// Makes answers bold, and warnings yellow.

internal import Glibc

/// The emphasis that an output stream can show. Pipes and files get none, and neither do users who set `NO_COLOR`.
package struct TerminalStyle: Sendable {
    private let isOn: Bool

    package init(of descriptor: Int32) {
        let refusesColor = unsafe getenv("NO_COLOR").map { unsafe $0.pointee != 0 } ?? false
        self.init(isOn: !refusesColor && Terminal.takesEscapes(descriptor))
    }

    init(isOn: Bool) { self.isOn = isOn }

    /// The text with each line of `answer` in bold.
    package func emphasizing(_ answer: String, in text: String) -> String {
        guard isOn else { return text }
        let bold = answer.split(separator: "\n")
        return text.mappingLines { bold.contains($0) ? "\u{1B}[1m\($0)\u{1B}[0m" : $0 }
    }

    /// The text with its warnings in yellow. A warning continues on the indented lines after it.
    package func coloringWarnings(in text: String) -> String {
        guard isOn else { return text }
        var isWarning = false
        return text.mappingLines { line in
            isWarning = line.hasPrefix("warning") || (isWarning && line.hasPrefix(" "))
            return isWarning ? "\u{1B}[33m\(line)\u{1B}[0m" : line
        }
    }
}

extension String {
    fileprivate func mappingLines(_ change: (Substring) -> Substring) -> String {
        split(separator: "\n", omittingEmptySubsequences: false).map(change).joined(separator: "\n")
    }
}
