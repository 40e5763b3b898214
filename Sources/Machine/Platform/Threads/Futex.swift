// Lets threads sleep until a word of memory changes.

internal import CPlatformShims
internal import Glibc
public import Synchronization

/// A 32-bit atomic word on which threads of this process can sleep. It has a fixed address and 128 bytes of its own.
///
/// The kernel puts a thread to sleep only if the word still holds the value that the thread expects, so no change is
/// missed.
@usableFromInline @safe package struct Futex: ~Copyable, @unchecked Sendable {
    // Sendable: the pointer never changes, and the word behind it is only accessed atomically.

    /// The word, valid as long as the futex exists.
    @usableFromInline package let word: UnsafeMutablePointer<Atomic<UInt32>>

    package init(_ value: UInt32 = 0) {
        let memory = UnsafeMutableRawPointer.allocate(byteCount: 128, alignment: 128)
        unsafe word = memory.bindMemory(to: Atomic<UInt32>.self, capacity: 1)
        unsafe word.initialize(to: Atomic(value))
    }

    deinit {
        unsafe word.deinitialize(count: 1)
        unsafe UnsafeMutableRawPointer(word).deallocate()
    }

    /// Sleeps while the word holds `value`. May return early for no reason, so the caller must check the word again.
    package func wait(while value: UInt32) {
        unsafe Futex.wait(on: word, while: value)
    }

    /// Wakes all threads that sleep on the word.
    package func wakeAll() {
        unsafe Futex.wake(Int(Int32.max), on: word)
    }

    /// Sleeps while `word` holds `value`, for at most `nanoseconds`; nil sets no limit. Returns false after a timeout.
    @unsafe @discardableResult
    package static func wait(
        on word: UnsafeMutablePointer<Atomic<UInt32>>, while value: UInt32, nanoseconds: Int64? = nil
    ) -> Bool {
        unsafe relaxed_futex_wait(UnsafeRawPointer(word), value, nanoseconds ?? -1) != ETIMEDOUT
    }

    /// Wakes up to `count` threads that sleep on `word`.
    @unsafe
    package static func wake(_ count: Int, on word: UnsafeMutablePointer<Atomic<UInt32>>) {
        unsafe relaxed_futex_wake(UnsafeRawPointer(word), Int32(clamping: count))
    }
}
