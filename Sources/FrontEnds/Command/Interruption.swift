// Handles signals such as Ctrl-C. Before training, a signal ends the process at once, because there are no results yet.
// During training, the run stops at its next safe point and its results are written. The main thread installs the
// handlers, which any thread may run.

import ArgumentParser
import CommandOptions
import Glibc
import Measurement
import Platform
import Reporting
import Training

/// The signal handlers of the command, and the exit codes of runs that end badly.
enum Interruption {
    private static let request = StopRequest()
    /// The signals that end a run. SIGQUIT and SIGHUP are among them because terminals send them.
    private static let signals = [SIGINT, SIGTERM, SIGQUIT, SIGHUP]
    private static let received = ReceivedSignals()

    /// Makes signals end the process at once, until `stopRequest` is called. The exit codes are the same before and
    /// after that call.
    ///
    /// This works even if the process inherited the signals as ignored or blocked. Shells ignore them for background
    /// jobs, for example. Only SIGHUP stays ignored, for `nohup`.
    static func endAtOnce() {
        var set = sigset_t()
        unsafe sigemptyset(&set)
        for signal in signals { unsafe sigaddset(&set, signal) }
        unsafe pthread_sigmask(SIG_UNBLOCK, &set, nil)
        installHandler { signal in _exit(128 + signal) }
    }

    /// Returns a request that the first signal sets. A later signal ends the process at once.
    static func stopRequest() -> StopRequest {
        // Initialise both static variables now. Their first use must not happen in a signal handler.
        let request = request
        _ = received.first
        installHandler { signal in Interruption.handle(signal) }
        return request
    }

    /// The signal handler. It may only call async-signal-safe functions.
    private static func handle(_ signal: Int32) {
        // Store the signal before setting the request, because `exitCode` is read after the request was seen.
        let arrival = received.take(signal, atNanoseconds: monotonicNanoseconds())
        if arrival == .later {
            // This is a second request to stop. Let the signal's default action end the process.
            Glibc.signal(signal, SIG_DFL)
            raise(signal)
        }
        if arrival == .first && isatty(STDERR_FILENO) == 1 {
            say("\nstopping at the next safe point; press Ctrl-C again to stop at once\n")
        }
        request.request()
    }

    /// Writes to standard error without allocating memory, which is not allowed in a signal handler.
    private static func say(_ line: StaticString) {
        _ = unsafe write(STDERR_FILENO, line.utf8Start, line.utf8CodeUnitCount)
    }

    private static func installHandler(_ handler: @escaping @convention(c) (Int32) -> Void) {
        var action = sigaction()
        unsafe action.__sigaction_handler.sa_handler = handler
        action.sa_flags = SA_RESTART
        for signal in signals {
            // `nohup` ignores SIGHUP so that the run outlives its terminal.
            var old = sigaction()
            if signal == SIGHUP, unsafe sigaction(signal, nil, &old) == 0, isIgnored(old) { continue }
            unsafe sigaction(signal, &action, nil)
        }
    }

    private static func isIgnored(_ action: sigaction) -> Bool {
        unsafe unsafeBitCast(action.__sigaction_handler.sa_handler, to: Int.self)
            == unsafeBitCast(SIG_IGN, to: Int.self)
    }

    /// The exit code of a job that a signal has cut short: 128 plus the signal's number.
    static var exitCode: ExitCode {
        // If this process got no signal, another process of `--clock mpi` did. Report that as SIGTERM.
        let signal = received.first
        return ExitCode(128 + (signal == 0 ? SIGTERM : signal))
    }

    /// Prints an error and throws exit code 1 if a run diverged, or if no update changed its model.
    static func endOfRuns(_ records: [RunRecord]) throws {
        func distinct(_ records: [RunRecord], _ name: (RunRecord.Settings) -> String) -> [String] {
            records.map { name($0.settings) }.reduce(into: []) { if !$0.contains($1) { $0.append($1) } }
        }
        let diverged = records.filter { $0.status == .diverged }
        var line: String
        if !diverged.isEmpty {
            line = "\(distinct(diverged, \.algorithm).joined(separator: ", ")): diverged with \(Options.run.stepSize) "
            line += "\(distinct(diverged, \.stepSize).joined(separator: " and ")); try a smaller one"
            if let advice = diverged.lazy.flatMap(\.allFigures).compactMap(\.advice).first {
                line += ", but \(advice) first"
            }
        } else if let record = records.first(where: { $0.status == .unchanged }),
            record.exchange?.sentNothing == true
        {
            line = "\(record.settings.algorithm): all messages were empty for most of the run; "
            line += "try a \(Options.exchange.codec) that loses less"
        } else if let record = records.first(where: { $0.status == .unchanged }) {
            line = "\(record.settings.algorithm): no update changed the model with "
            line += "\(Options.run.stepSize) \(record.settings.stepSize); try a larger one"
            if record.exchange?.codec != nil { line += ", or a \(Options.exchange.codec) that loses less" }
        } else {
            return
        }
        Relaxed.say("error: \(line)")
        throw ExitCode(1)
    }
}
