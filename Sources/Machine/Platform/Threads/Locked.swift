// Defines a value that is protected by a lock.

/// A value that can only be accessed while holding its lock.
///
/// ThreadSanitizer sees this lock, but not `Synchronization.Mutex`: the atomics of `Mutex` are in the standard library,
/// which is not instrumented.
@usableFromInline @safe package struct Locked<Value: Sendable>: ~Copyable, @unchecked Sendable {
    // Sendable: the storage is only accessed between `lock` and `unlock`.
    @usableFromInline let lock = FutexLock()
    @usableFromInline let storage: UnsafeMutablePointer<Value>

    package init(_ value: Value) {
        unsafe storage = .allocate(capacity: 1)
        unsafe storage.initialize(to: value)
    }

    deinit {
        unsafe storage.deinitialize(count: 1)
        unsafe storage.deallocate()
    }

    /// Runs `body` on the value while holding the lock.
    @inlinable
    package func withLock<Result: ~Copyable, Failure: Error>(
        _ body: (inout Value) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        lock.lock()
        defer { lock.unlock() }
        return try unsafe body(&storage.pointee)
    }
}

extension Locked {
    /// Returns the value, and computes it on the first call. Other callers wait until it is ready.
    package func once<Known, Failure: Error>(_ compute: () throws(Failure) -> Known) throws(Failure) -> Known
    where Value == Known? {
        try withLock { value throws(Failure) in
            if let value { return value }
            let computed = try compute()
            value = computed
            return computed
        }
    }
}
