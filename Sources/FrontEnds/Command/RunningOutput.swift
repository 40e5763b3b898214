// Prints to standard output while runs are in progress. The main thread uses this code.

import Reporting

/// Standard output during runs. Text is written immediately, even to a pipe.
final class RunningOutput {
    /// The lines shown so far.
    private(set) var lines = 0

    func show(_ text: String) {
        lines += text.lineCount
        console.show(text)
        // A failure is reported when the command ends.
        _ = console.flush()
    }
}
