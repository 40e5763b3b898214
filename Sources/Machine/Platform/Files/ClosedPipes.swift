// Lets a command finish its files after the reader of one of its outputs has gone. Any thread may use this code.

import Glibc
import Synchronization

/// Keeps SIGPIPE from ending the process until `stopTolerating`. Only a command may use this: when the code runs as a
/// library, the host program owns the signals.
package enum ClosedPipes {
    // Relaxed ordering suffices: the flags guard no other memory.
    private static let areTolerated = Atomic(false)
    private static let wasFound = Atomic(false)

    /// Whether a write has found its pipe closed since `tolerate`.
    package static var hasOccurred: Bool { wasFound.load(ordering: .relaxed) }

    /// From now on, `AtomicFile` discards what it cannot write to a closed pipe, and the process continues.
    package static func tolerate() {
        // A static variable is initialised at its first use, which must not happen in the signal handler.
        wasFound.store(false, ordering: .relaxed)
        areTolerated.store(true, ordering: .relaxed)
        signal(SIGPIPE) { _ in ClosedPipes.wasFound.store(true, ordering: .relaxed) }
    }

    /// Lets a closed pipe end the process, as it ends other programs. If there has been one, that happens now.
    package static func stopTolerating() {
        areTolerated.store(false, ordering: .relaxed)
        signal(SIGPIPE, SIG_DFL)
        if hasOccurred { raise(SIGPIPE) }
    }

    /// Whether a write that has failed with this error number may be discarded.
    static func mayDiscardWrite(after error: Int32) -> Bool {
        guard error == EPIPE, areTolerated.load(ordering: .relaxed) else { return false }
        // Sets the flag here too, because the handler does not run on a thread that blocks signals.
        wasFound.store(true, ordering: .relaxed)
        return true
    }
}
