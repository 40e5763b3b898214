import Benchmarks
import Foundation
import TestSupport

/// A temporary folder for one test, in which it can run the command.
final class Workspace: Sendable {
    /// The exit code and the output of a finished command.
    struct Outcome {
        let code: Int32
        let output: String
        let errors: String

        init(code: Int32, output: String, errors: String) {
            self.code = code
            self.output = output
            self.errors = errors.withoutNoteOnNUMA
        }

        /// The lines on standard error.
        var errorLines: [Substring] { errors.split(separator: "\n", omittingEmptySubsequences: false).dropLast() }
    }

    /// The command is in the same folder as the test runner, because the build puts both there.
    static let command = URL(fileURLWithPath: "/proc/self/exe").resolvingSymlinksInPath()
        .deletingLastPathComponent().appendingPathComponent("relaxed")

    private let scratch: Scratch
    var folder: URL { URL(fileURLWithPath: scratch.path) }

    init() throws { scratch = try Scratch() }

    func write(_ name: String, _ bytes: some Sequence<UInt8>) throws { try scratch.file(name, bytes) }
    func write(_ name: String, _ text: String) throws { try scratch.file(name, text) }
    func bytes(_ name: String) throws -> Data { try scratch.bytes(name) }
    func text(_ name: String) throws -> String { try scratch.text(name) }
    /// The names of all files, hidden ones included.
    func files() throws -> [String] { try scratch.names }

    /// Runs `relaxed` with the words of `line`, and waits until it ends. The words are separated by spaces and cannot
    /// contain any.
    ///
    /// The command runs in this process, which is much faster than a new one, unless it reads standard input.
    func relaxed(_ line: String, input: String? = nil) throws -> Outcome {
        if input != nil { return try relaxedInNewProcess(line, input: input) }
        return try relaxed(line, on: .unmoved)
    }

    /// Like `relaxed`, but a benchmark takes its times and its load from `machine`.
    func relaxed(_ line: String, on machine: BenchMachine) throws -> Outcome {
        try RecordingConsole.run(line.split(separator: " ").map(String.init), in: scratch.path, on: machine)
    }

    /// Like `relaxed`, but the command is interrupted.
    func relaxed(_ line: String, until point: StopPoint) throws -> Outcome {
        let words = line.split(separator: " ").map(String.init)
        return try RecordingConsole.run(words, in: scratch.path, on: .unmoved, stopPoint: point)
    }

    /// Like `relaxed`, for tests of what may differ between processes.
    func relaxedInNewProcess(_ line: String, input: String? = nil) throws -> Outcome {
        try run(Self.command, line.split(separator: " ").map(String.init), input: input)
    }

    /// Runs a line of shell in which `relaxed` is the command.
    func shell(_ line: String) throws -> Outcome {
        try run(
            URL(fileURLWithPath: "/bin/sh"), ["-c", "relaxed() { \"$RELAXED\" \"$@\"; }; \(line)"], input: nil)
    }

    /// Runs a program, and waits until it ends. Its output goes to files, because a pipe that is read too late could
    /// fill up.
    func run(_ program: URL, _ arguments: [String], input: String?) throws -> Outcome {
        let own = try Workspace()
        let process = try process(program, arguments)
        process.standardOutput = try own.create("output")
        process.standardError = try own.create("errors")
        if let input {
            try own.write("input", input)
            process.standardInput = try FileHandle(forReadingFrom: own.folder.appendingPathComponent("input"))
        }
        try process.run()
        process.waitUntilExit()
        return Outcome(
            code: process.terminationStatus, output: try own.text("output"), errors: try own.text("errors"))
    }

    /// A process for `relaxed` that has not started yet. Its standard input is empty.
    func process(_ line: String) throws -> Process {
        try process(Self.command, line.split(separator: " ").map(String.init))
    }

    private func process(_ program: URL, _ arguments: [String]) throws -> Process {
        let process = Process()
        process.executableURL = program
        process.arguments = arguments
        process.currentDirectoryURL = folder
        process.environment = ProcessInfo.processInfo.environment.merging(["RELAXED": Self.command.path]) { $1 }
        process.standardInput = FileHandle.nullDevice
        return process
    }

    private func create(_ name: String) throws -> FileHandle {
        try write(name, "")
        return try FileHandle(forWritingTo: folder.appendingPathComponent(name))
    }
}
