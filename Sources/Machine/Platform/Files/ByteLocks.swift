// Sets and finds advisory read locks on the bytes of an open file. One thread at a time uses a descriptor.

import Glibc

/// Advisory locks on byte ranges of a file. If the file is not open or does not support locks, no lock is set or found.
struct ByteLocks {
    /// The commands `F_OFD_GETLK` and `F_OFD_SETLK`. Unlike ordinary POSIX locks, these survive when other code in the
    /// process opens and closes the same path.
    private static let getLock: Int32 = 36
    private static let setLock: Int32 = 37

    let descriptor: Int32

    var areSupported: Bool { control(Self.getLock, F_WRLCK, 0..<1) != nil }

    /// Runs `body` under an exclusive lock on the file. If the lock is still taken after `waitingMilliseconds`, it runs
    /// `body` without the lock. The process that holds the lock may have been suspended.
    func withExclusiveLock<Value>(waitingMilliseconds: Int, _ body: () -> Value) -> Value {
        for _ in 0..<waitingMilliseconds {
            if flock(descriptor, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK { break }
            usleep(1_000)
        }
        defer { if descriptor >= 0 { _ = flock(descriptor, LOCK_UN) } }
        return body()
    }

    func set(_ bytes: Range<Int>, isLocked: Bool) { _ = control(Self.setLock, isLocked ? F_RDLCK : F_UNLCK, bytes) }

    /// Returns a lock that another open file holds within `bytes`, if there is any.
    func foreignLock(in bytes: Range<Int>) -> (start: Int, length: Int)? {
        // Asks what would block a write lock. The kernel answers with the type F_UNLCK if nothing would.
        guard let lock = control(Self.getLock, F_WRLCK, bytes), lock.l_type != F_UNLCK else { return nil }
        return (Int(lock.l_start), Int(lock.l_len))
    }

    /// Calls `fcntl`, and returns the lock as the kernel has left it; nil if the call fails.
    private func control(_ command: Int32, _ type: Int32, _ bytes: Range<Int>) -> flock? {
        var lock = flock(
            l_type: Int16(type), l_whence: Int16(SEEK_SET), l_start: bytes.lowerBound, l_len: bytes.count, l_pid: 0)
        return unsafe descriptor >= 0 && fcntl(descriptor, command, &lock) == 0 ? lock : nil
    }
}
