// Defines the notes and warnings that a command prints with its results.

/// A remark on a run or on its data. The record stores it, and each front end shows it in its own way.
public struct Note: Codable, Sendable, Hashable, CustomStringConvertible {
    /// Whether the results may be poor or misleading. Otherwise the note only says what was done.
    public let isWarning: Bool
    /// One sentence, which names settings by their command-line options. `Setting.respell` converts these names for
    /// other front ends.
    public let text: String

    package init(_ text: String) {
        self.text = text
        isWarning = false
    }

    package init(warning text: String) {
        self.text = text
        isWarning = true
    }

    public var description: String { (isWarning ? "warning: " : "note: ") + text }
}
