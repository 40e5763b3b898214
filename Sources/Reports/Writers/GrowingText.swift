// Writes long texts to a file piece by piece, because a drawing of a million messages would not fit into memory. Only
// one thread may use each value.

package import Platform

/// A text that is appended to a file, or kept in memory if there is no file.
package struct GrowingText: ~Copyable {
    package private(set) var text = ""
    private var file: AtomicFile?
    private var failure: FileWriteError?

    private static let pieceBytes = 1 << 18

    package init() { file = nil }

    /// Writes to a temporary file, which `commit` moves to `path`. `option` is the command-line option that gave the
    /// path; error messages name it.
    package init(replacing path: String, option: String) throws {
        file = try AtomicFile(replacing: path, option: option)
    }

    /// Appends `more`. If writing fails, `commit` throws the error later.
    package static func += (growing: inout GrowingText, more: String) {
        growing.text += more
        if growing.file != nil && growing.text.utf8.count > pieceBytes { growing.flush() }
    }

    private mutating func flush() {
        if failure == nil {
            do throws(FileWriteError) { try file?.write(text) } catch { failure = error }
        }
        text.removeAll(keepingCapacity: true)
    }

    /// Writes the rest and replaces the target with the new file.
    package consuming func commit() throws(FileWriteError) {
        flush()
        if let failure { throw failure }
        if let file = file.take() { try file.commit() }
    }
}
