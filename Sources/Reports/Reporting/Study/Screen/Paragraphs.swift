// Lays out the sentences and tables of a study for a terminal.

import Platform

enum Paragraphs {
    /// Each text, wrapped, on lines of its own.
    static func wrapped(_ texts: [String]) -> String { texts.map { $0.printable.wrapped() + "\n" }.joined() }

    /// The paragraphs that are not empty, with an empty line between them. Each must end with a newline.
    static func joined(_ paragraphs: [String]) -> String { paragraphs.filter { !$0.isEmpty }.joined(separator: "\n") }
}
