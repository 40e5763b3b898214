// Defines the error for unusable arguments or input: one line with the place, what was found there and what was
// expected.

/// Unusable arguments or input. The command prints it as one line and exits with code 2.
///
/// The parts may quote text from files; `description` escapes that text with `String.printable`.
public struct InputError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The place of the error: `FILE`, `FILE:LINE`, or an option such as `--workers`.
    public let place: String
    /// What was found there, in quotes if it is text.
    public let found: String
    /// What would have been accepted.
    public let expected: String

    /// Creates an error from where it occurred, such as a file or an option, what was there, and what should be there.
    public init(at place: String, found: String, expected: String) {
        self.place = place
        self.found = found
        self.expected = expected
    }

    /// An error that reads as one sentence: the place is the subject, as in `--nesterov`, followed by a predicate such
    /// as "needs --momentum".
    public init(at place: String, _ predicate: String) { self.init(at: place, found: predicate, expected: "") }

    /// The error as one line. Long quotations are shortened, because a file without line breaks would otherwise fill
    /// the screen.
    public var description: String {
        if expected.isEmpty { return "\(place) \(found)".printable }
        let shown = found.utf8.count > 400 ? found.prefix(300) + "…" : found[...]
        return "\(place): found \(shown), expected \(expected)".printable
    }
}
