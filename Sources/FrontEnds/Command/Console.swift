// Defines what a command needs from the process that runs it. The thread that runs the command uses this code.

import Benchmarks
import Experiments
import Measurement
import Platform
import Reporting
import Training

/// A command's connection to the outside: its arguments, its output and its signals. Tests use their own consoles, so
/// that several commands can run in one process at the same time.
protocol Console: Sendable {
    /// The name of the program, and its arguments.
    var commandLine: [String] { get }
    /// The path to write to when the user has named `path`. A console may redirect paths that name standard output, and
    /// must return all other paths unchanged.
    func file(_ path: String) -> String
    /// Prints `text` to standard output, which may keep it in a buffer.
    func show(_ text: String)
    /// The text with its `answer` in bold, if standard output can show that. Default: unchanged.
    func emphasizing(_ answer: String, in text: String) -> String
    /// Writes the buffer of standard output. Returns the error number if this or an earlier write failed.
    func flush() -> Int32?
    /// Prints `text` to standard error.
    func say(_ text: String)
    /// Tells the user a note. Default: as a line of standard error.
    func note(_ note: Note)
    /// Returns a request that is set when the user interrupts the command.
    func stopRequest() -> StopRequest
    /// Lets a closed pipe end the command at once, because it has no other output. Default: it continues.
    func endWithReader()
    /// The machine on which benchmarks run. Default: the real one.
    var benchMachine: BenchMachine { get }
    /// The clock that measures a study's budget. Default: the real one.
    var budgetClock: BudgetClock { get }
}

extension Console {
    var benchMachine: BenchMachine { BenchMachine() }
    var budgetClock: BudgetClock { realClock }

    func endWithReader() {}

    func emphasizing(_ answer: String, in text: String) -> String { text }

    func note(_ note: Note) { say(note.description.printable + "\n") }

    /// The header of this command's records.
    func environment(seed: UInt64?, isReproducible: Bool = false) -> RunEnvironment {
        RunEnvironment(seed: seed, commandLine: commandLine, isReproducible: isReproducible)
    }
}

/// The console that was passed to `Relaxed.run(on:)`. It is bound to the thread, because ArgumentParser cannot pass it
/// to the verbs.
var console: any Console { boundConsole.get() }

let boundConsole = TaskLocal<any Console>(wrappedValue: ProcessConsole())
