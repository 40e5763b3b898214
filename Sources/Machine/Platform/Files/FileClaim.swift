// Tells other commands that this one will write a file.

import Glibc

/// Reserves a file name for this command, for as long as this object exists.
///
/// The file itself is replaced repeatedly, so it cannot carry a lock. The claim locks a byte of the file's folder
/// instead. The kernel releases that lock even if the process is killed. Other machines may not see the lock, so an
/// exclusive claim also has a `ClaimMarker`. If folders cannot be locked, every claim has a marker.
package final class FileClaim: Sendable {
    static let refusal = "is being written by another command; wait for it, or name another file"

    private let descriptor: Int32  // the open folder, or -1
    private let marker: ClaimMarker?

    /// Claims `path`. Throws if another command has claimed it too, and either claim is exclusive.
    package init(_ path: String, isExclusive: Bool) throws(InputError) {
        let absolute = unsafe realpath(path, nil)
        defer { unsafe free(absolute) }
        let target = unsafe absolute.map { unsafe String(cString: $0) } ?? path
        let descriptor = unsafe open(folderName(target), O_RDONLY | O_CLOEXEC)
        let reversedName = target.utf8.reversed().prefix { $0 != UInt8(ascii: "/") }
        // The hash of the file name selects two adjacent bytes of the folder. The mask keeps their offsets positive.
        let hash: Int = reversedName.reduce(0) { $0 &* 1_000_003 &+ Int($1) }
        let firstByte = 2 * (hash & ((1 << 60) - 1))
        // Every claim locks the first byte, and an exclusive claim also locks the second.
        let conflictingByte = isExclusive ? firstByte : firstByte + 1
        let locks = ByteLocks(descriptor: descriptor)
        let isFree = locks.withExclusiveLock(waitingMilliseconds: 200) {
            if locks.foreignLock(in: conflictingByte..<conflictingByte + 1) != nil { return false }
            locks.set(firstByte..<firstByte + (isExclusive ? 2 : 1), isLocked: true)
            return true
        }
        let markerPath = "\(folderName(target))/.\(String(decoding: reversedName.reversed(), as: UTF8.self)).claim"
        var marker: ClaimMarker?
        do throws(InputError) {
            guard isFree else { throw InputError(at: path, Self.refusal) }
            marker = try ClaimMarker.take(markerPath, creates: isExclusive || !locks.areSupported, place: path)
        } catch {
            Self.release(descriptor)
            throw error
        }
        self.descriptor = descriptor
        self.marker = marker
    }

    deinit { Self.release(descriptor) }

    private static func release(_ descriptor: Int32) {
        // Unlocks explicitly, because a child process between fork and exec may keep the descriptor open.
        ByteLocks(descriptor: descriptor).set(0..<Int.max, isLocked: false)
        if descriptor >= 0 { close(descriptor) }
    }
}
