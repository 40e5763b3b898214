// Replaces several files together. One thread at a time uses a set.

/// A set of new files that replace their targets together. No target is replaced until all new files are on the disk.
package struct FileSet {
    /// A box, because an array cannot hold a noncopyable `AtomicFile`.
    private final class Member { var file: AtomicFile? }

    /// The maximum number of files that stay open until `commit`. Keeping a file open is safer: it has no name yet, so
    /// a killed process leaves nothing behind. But a process can open only a limited number of files.
    private static let mostOpen = 200
    private var members: [Member] = []

    package init() {}

    package mutating func add(_ file: consuming AtomicFile) throws(FileWriteError) {
        let member = Member()
        member.file = consume file
        if members.count >= Self.mostOpen { try member.file?.seal() }
        members.append(member)
    }

    /// Flushes and closes all files with `seal`, and only then renames them to their targets.
    package func commit() throws(FileWriteError) {
        for member in members { try member.file?.seal() }
        for member in members { try member.file.take()?.commit() }
    }
}
