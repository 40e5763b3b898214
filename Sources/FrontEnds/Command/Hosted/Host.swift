// Runs one command inside another program (the host), and captures its output. One thread runs the command, and any
// thread may read the results.

import ArgumentParser
import CommandOptions
import Datasets
import Experiments
import Measurement
import Messaging
import Platform
import Preparation
import Reporting
package import Training

/// The console of a command inside a host program. It leaves the streams, the signals and the BLAS of the process
/// alone.
package final class Host: Console {
    package enum Outcome: Sendable, Equatable {
        /// The command has finished. Some runs may have diverged, which their records show.
        case done
        /// The arguments or the input cannot be used. The string is the error message, as in `failed`.
        case invalid(String)
        /// The command has started and then failed for another reason.
        case failed(String)
    }

    /// The result of one run.
    package struct Run: Sendable {
        /// The run's record as JSON.
        package var record = ""
        package var parameters: [Float] = []
        /// See `HostRequest.serial`; 0 for a built-in model.
        package var serial: UInt64 = 0
    }

    /// What the command has reported so far.
    package struct Report: Sendable {
        package var output = ""
        package var notes = ""
        package var activity = ""
        package var fraction = 0.0
        package var loss: Double?
        /// The largest number of workers of a run in real time.
        package var threads = 0
        /// The finished runs, and their record file as JSON. Both stay empty until the last run has ended.
        package var runs: [Run] = []
        package var records = ""
        /// The option or file that the error is about (RELAXED_ERROR_PLACE in relaxed.h).
        package var errorPlace = ""
    }

    let commandLine: [String]
    /// The problem that takes the place of the data; nil for a built-in model.
    let problem: HostedProblem?
    fileprivate let ownParts: HostedParts?
    /// The queue for calls that tell the host program about its runs. Nil unless the host has asked for these calls.
    let callQueue: RequestQueue?
    /// The folder that gets the model of each run; nil unless the host has named one.
    private let modelFolder: String?
    package let stop = StopRequest()
    private let reported = Locked(Report())
    /// The models of the finished runs, by the index of the run.
    private let models = Locked<[Int: Run]>([:])

    /// Prepares the command `words`, which begins with the verb.
    package init(
        _ words: [String], problem: HostedProblem?, parts: HostedParts? = nil, follower: RequestQueue? = nil,
        modelFolder: String? = nil
    ) {
        self.modelFolder = modelFolder
        callQueue = follower
        commandLine = ["relaxed"] + words
        self.problem = problem
        ownParts = parts
    }

    /// Whether the results include a run that was cancelled. Only `relaxed_job_start_with` promises that.
    var keepsAbandonedRun: Bool { ownParts != nil }

    /// Whether the command has `--clock mpi`.
    var spansProcesses: Bool { Processes.isAsked(by: Array(commandLine.dropFirst())) }

    package var report: Report { reported.withLock { $0 } }

    /// Runs the command on the calling thread.
    package func run() -> Outcome {
        // Files are read instead of mapped, because mapping needs a signal handler. `InputFiles` caches small inputs.
        MappingGuard.allowsMapping.withValue(false) { boundConsole.withValue(self) { InputFiles().serve(runCommand) } }
    }

    private func runCommand() -> Outcome {
        var words = Array(commandLine.dropFirst())
        var hasStarted = false
        do {
            try checkVerb(words.first)
            words = try ArgumentFile.expanding(words)
            var command = try Relaxed.command(words)
            try check(command)
            if spansProcesses { try (command as? any VerbCommand)?.joinOtherProcesses() }
            hasStarted = true
            try command.run()
        } catch is ExitCode {
            // The runs have diverged or were stopped.
        } catch  where Relaxed.exitCode(for: error) == .success {
            // ArgumentParser throws to print the help or the version.
            show(Relaxed.fullMessage(for: error) + "\n")
        } catch {
            let line = Relaxed.line(of: error, in: words).printable
            reported.withLock { $0.errorPlace = error is FabricError ? "ranks" : (error as? InputError)?.place ?? "" }
            let isInputError = Relaxed.code(of: error) != 1
            return hasStarted && !isInputError ? .failed(line) : .invalid(line)
        }
        // The other MPI processes outlive the job, so tell them that no more runs follow.
        if let group = Processes.group, group.isLeader {
            _ = try? group.broadcast(ControlMessage(PreparedRun.Place?.none))
        }
        if !stop.isRequested { reported.withLock { $0.fraction = 1 } }
        return .done
    }

    // MARK: Console

    func file(_ path: String) -> String { path }
    func show(_ text: String) { reported.withLock { $0.output += text } }
    func flush() -> Int32? { nil }
    func say(_ text: String) { reported.withLock { $0.notes += text } }
    func stopRequest() -> StopRequest { stop }

    // MARK: Runs

    /// Reports how many threads the planned runs need. Runs in virtual time and runs over MPI do not count.
    func begin(_ runs: [PreparedRun]) {
        let threads = runs.filter { !$0.options.clock.kind.isVirtual && $0.options.clock.processes == nil }.map {
            $0.options.algorithm.facts.isSerial ? 1 : $0.workers
        }
        reported.withLock { $0.threads = threads.max() ?? 0 }
    }

    func show(_ state: ProgressLine.State) {
        reported.withLock {
            $0.activity = state.label
            $0.loss = state.loss
            // Never move the progress backwards. A step size search, or a run that ends early, can lower the reported
            // fraction.
            $0.fraction = max($0.fraction, min(1, state.fraction))
        }
    }

    /// Sends an evaluation to the host, if the host has asked for evaluations.
    func show(_ point: TrainingPoint, of run: PreparedRun, _ index: Int) {
        struct Evaluated: Encodable {
            let run: Int
            let algorithm: String
            let point: TrainingPoint
        }
        guard let problem, problem.facts.reportsPoints,
            let json = try? JSONOutput.text(of: Evaluated(run: index, algorithm: run.label, point: point))
        else { return }
        problem.report(point: json)
    }

    /// Stores the parameters of a finished run. Call this right after the run, before the next one begins.
    func keep(_ index: Int, _ parameters: [Float]) {
        let run = Run(parameters: parameters, serial: problem?.serial ?? 0)
        models.withLock { $0[index] = run }
    }

    /// Writes the model of a finished run to the host's folder. A failure only gives a warning.
    func write(_ index: Int, _ result: TrainingResult, of rows: any TrainingRows) {
        guard let modelFolder, result.record.status != .diverged else { return }
        let rows = result.record.status == .interrupted ? rows.unfinished : rows
        do { try rows.writeForPredicting(result.parameters, to: "\(modelFolder)/\(index)") } catch {
            note(Note(warning: "a run cannot predict: \(Relaxed.line(of: error))"))
        }
    }

    /// Publishes the finished runs, each with the index that `keep` was given.
    func finish(_ records: [(Int, RunRecord)], file: RunRecords, _ environment: RunEnvironment) throws {
        let runs = try records.map { index, record in
            var run = models.withLock { $0[index] } ?? Run()
            run.record = try JSONOutput.text(of: HeadedRecord(environment: environment, body: record))
            return run
        }
        let text = try JSONOutput.text(of: HeadedRecord(environment: environment, body: file))
        reported.withLock {
            $0.runs = runs
            $0.records = text
        }
    }
}

extension Console {
    /// The host that runs this command; nil if the command has the process to itself.
    var host: Host? { self as? Host }
    /// The optimizers, codecs, step size schedules and algorithms that a host has added.
    var parts: HostedParts { host?.ownParts ?? HostedParts() }
}
