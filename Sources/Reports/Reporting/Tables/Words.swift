// Puts names into sentences.

extension [String] {
    /// The elements as in `a, b or c`, with this conjunction before the last one.
    package func listed(_ conjunction: String) -> String {
        count < 2 ? joined() : dropLast().joined(separator: ", ") + " \(conjunction) " + self[count - 1]
    }
}

/// Returns the name of a file without its folders.
package func baseName(_ path: String) -> String {
    // Split the UTF-8 bytes, because a slash followed by a combining accent would count as one `Character`.
    path.utf8.split(separator: UInt8(ascii: "/")).last.map { String(decoding: $0, as: UTF8.self) } ?? path
}
