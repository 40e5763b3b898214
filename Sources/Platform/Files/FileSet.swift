// Replaces several files together. One thread at a time uses a set.

/// Finished files that replace their targets only once all of them are on the disk.
package struct FileSet {
    private final class Member { var file: AtomicFile? }

    /// Open files have no names, so a killed process leaves nothing of them. But their number is limited.
    private static let mostOpen = 200
    private var members: [Member] = []

    package init() {}

    package mutating func add(_ file: consuming AtomicFile) throws(FileWriteError) {
        let member = Member()
        member.file = consume file
        if members.count >= Self.mostOpen { try member.file?.seal() }
        members.append(member)
    }

    package func commit() throws(FileWriteError) {
        for member in members { try member.file?.seal() }
        for member in members { try member.file.take()?.commit() }
    }
}
