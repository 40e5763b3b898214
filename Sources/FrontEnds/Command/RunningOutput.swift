// Prints to standard output while runs are in progress. The main thread uses this code.

import Glibc

/// Standard output during runs. Text is written immediately, even to a pipe. If the reader closes the pipe, the process
/// continues until `end`.
final class RunningOutput {
    /// The lines shown so far.
    private(set) var lines = 0
    private var isOpen = true
    private var readerHasGone = false

    init() { console.outlivesReader(true) }

    func show(_ text: String) {
        guard isOpen else { return }
        lines += text.utf8.count { $0 == 10 }
        console.show(text)
        if let failure = console.flush() {
            isOpen = false
            readerHasGone = failure == EPIPE
        }
    }

    /// Call this after all files are written. If the reader has closed the pipe, SIGPIPE now ends the process, as it
    /// ends other programs.
    func end() {
        console.outlivesReader(false)
        if readerHasGone { raise(SIGPIPE) }
    }
}
