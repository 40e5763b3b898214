// Shows a claim to commands that cannot see the locks of its folder. Any thread may use it.

import Glibc

/// A hidden file beside a claimed one, for as long as this object exists. One command at a time has it.
///
/// NFS shares the locks of files between machines, but not those of folders. A marker that is not locked was left by a
/// killed command, and is taken over. Where files have no locks either, every marker counts.
final class ClaimMarker: Sendable {
    private let path: String
    private let descriptor: Int32

    private init(path: String, descriptor: Int32) { (self.path, self.descriptor) = (path, descriptor) }

    /// Nil if there is no marker, and none is created. Throws an error at `place` if another command has it.
    static func take(_ path: String, creates: Bool, place: String) throws(InputError) -> ClaimMarker? {
        var descriptor: Int32 = -1
        if creates { descriptor = unsafe open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode_t(0o666)) }
        let isNew = descriptor >= 0
        if !isNew { descriptor = unsafe open(path, O_RDWR | O_CLOEXEC) }
        guard descriptor >= 0 else { return nil }
        let isLocked = flock(descriptor, LOCK_EX | LOCK_NB) == 0
        let hasLocks = isLocked || errno == EWOULDBLOCK
        // The last owner may have removed the file since it was opened.
        var (opened, named) = (stat(), stat())
        let exists = unsafe fstat(descriptor, &opened) == 0 && stat(path, &named) == 0
        guard exists, opened.st_ino == named.st_ino, hasLocks ? isLocked : isNew else {
            close(descriptor)
            throw InputError(at: place, FileClaim.refusal + (hasLocks ? "" : "; if it was killed, remove \(path)"))
        }
        return ClaimMarker(path: path, descriptor: descriptor)
    }

    deinit {
        unsafe unlink(path)
        close(descriptor)
    }
}
