// Makes a `FileClaim` visible to commands that cannot see locks on its folder.

import Glibc

/// A hidden lock file next to a claimed file. It exists as long as this object does, and one command at a time holds
/// it.
///
/// The marker is needed on NFS, which shares locks on files between machines, but not locks on folders. If a marker
/// exists but is not locked, a killed command has left it behind, and the next command takes it over. If the file
/// system has no locks at all, any existing marker counts as held.
final class ClaimMarker: Sendable {
    private let path: String
    private let descriptor: Int32

    private init(path: String, descriptor: Int32) {
        self.path = path
        self.descriptor = descriptor
    }

    /// Takes the marker file at `path`. With `creates`, it creates the file if necessary. Returns nil if the file does
    /// not exist or cannot be opened.
    ///
    /// Throws an error at `place` if another command holds the marker.
    static func take(_ path: String, creates: Bool, place: String) throws(InputError) -> ClaimMarker? {
        var descriptor: Int32 = -1
        if creates { descriptor = unsafe open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode_t(0o666)) }
        let isNew = descriptor >= 0
        if !isNew { descriptor = unsafe open(path, O_RDWR | O_CLOEXEC) }
        guard descriptor >= 0 else { return nil }
        let isLocked = flock(descriptor, LOCK_EX | LOCK_NB) == 0
        let supportsLocks = isLocked || errno == EWOULDBLOCK
        // Checks that the path still names the opened file. The previous holder may have removed the file since this
        // process opened it.
        var opened = stat()
        var named = stat()
        let exists = unsafe fstat(descriptor, &opened) == 0 && stat(path, &named) == 0
        let isSameFile = exists && opened.st_ino == named.st_ino
        let isAcquired = supportsLocks ? isLocked : isNew
        guard isSameFile, isAcquired else {
            close(descriptor)
            throw InputError(at: place, FileClaim.refusal + (supportsLocks ? "" : "; if it was killed, remove \(path)"))
        }
        return ClaimMarker(path: path, descriptor: descriptor)
    }

    deinit {
        unsafe unlink(path)
        close(descriptor)
    }
}
