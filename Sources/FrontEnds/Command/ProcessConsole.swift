// Connects the command to the standard streams and the signals of this process. The main thread uses this code.

// `stdout` is a mutable variable of the C library. This program never assigns it.
@unsafe @preconcurrency import Glibc
import Platform
import Reporting
import Training

/// The console of a command that has the process to itself.
struct ProcessConsole: Console {
    var commandLine = Program.arguments

    func file(_ path: String) -> String { path }

    func show(_ text: String) { print(TerminalStyle(of: STDOUT_FILENO).coloringWarnings(in: text), terminator: "") }

    func emphasizing(_ answer: String, in text: String) -> String {
        TerminalStyle(of: STDOUT_FILENO).emphasizing(answer, in: text)
    }

    func flush() -> Int32? { unsafe fflush(stdout) == 0 && ferror(stdout) == 0 ? nil : errno }

    func say(_ text: String) {
        // If standard error is closed, there is no way to report that.
        try? AtomicFile.write(TerminalStyle(of: STDERR_FILENO).coloringWarnings(in: text), to: "/dev/stderr")
    }

    func stopRequest() -> StopRequest { Interruption.stopRequest() }

    func endWithReader() { ClosedPipes.stopTolerating() }
}
