// Defines the error for a file that could be opened but not written completely, for example because the disk is full.

/// A write that the system refused half-way. Unlike `InputError`, it means a failed run (exit code 1), not a wrong
/// argument.
package struct FileWriteError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The file as the user named it.
    let path: String
    /// The system's reason, such as "No space left on device".
    let reason: String

    package init(path: String, reason: String) {
        self.path = path
        self.reason = reason
    }

    package var description: String { "\(path): could not be written: \(reason)" }
}
