// Detects whether the operating system took the calling thread off its core between two points of its program. Each
// thread uses a mark of its own.

public import CPlatformShims
internal import Glibc

/// A mark that disappears when the operating system takes the thread off its core.
///
/// Setting it takes one store and reading it one load. It uses the word in which Linux keeps the address of a thread's
/// restartable sequence. The kernel clears that word when it interrupts the thread outside the sequence. Here the
/// thread is always outside, because the sequence contains no code.
@usableFromInline @frozen @safe package struct InterruptionMark {
    @usableFromInline let word: UnsafeMutableRawPointer

    /// The calling thread's mark, which no other thread may use; nil if the kernel or the C library (glibc before 2.35)
    /// does not support it.
    package init?() {
        guard let word = unsafe relaxed_sequence_word() else { return nil }
        unsafe self.word = unsafe word
    }

    @inlinable @inline(__always) package func set() { unsafe relaxed_set_sequence(word) }

    /// 0 if the thread has been taken off its core since `set`, and otherwise a fixed non-zero value. So several
    /// readings can be combined with a bitwise AND.
    @inlinable @inline(__always) package var bits: UInt64 { unsafe relaxed_sequence(word) }
}

/// How often the calling thread has left its core so far, because it waited or because the operating system interrupted
/// it.
package func threadContextSwitches() -> UInt64 {
    let usage = threadUsage()
    return UInt64(usage.ru_nvcsw) &+ UInt64(usage.ru_nivcsw)
}

/// How often the calling thread has left its core to wait.
package func threadSleeps() -> UInt64 { UInt64(threadUsage().ru_nvcsw) }

/// How often the operating system has preempted the calling thread so far.
package func threadInterruptions() -> UInt64 { UInt64(threadUsage().ru_nivcsw) }

private func threadUsage() -> rusage {
    var usage = rusage()
    let thisThread: Int32 = 1  // RUSAGE_THREAD, which Swift does not import
    unsafe getrusage(thisThread, &usage)
    return usage
}
