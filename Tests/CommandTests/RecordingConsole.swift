import Benchmarks
import Foundation
import Platform
import TestSupport
import Training

@testable import Command

/// A scripted moment at which a command is asked to stop, as a signal would do it.
struct StopPoint {
    /// The command stops once it has spent time in this stage and has then made `changes` further changes of stage.
    let stage: Stage
    var changes = 0
}

/// A console that keeps what a command prints, and leaves the signals of the test's process alone.
final class RecordingConsole: Console {
    let commandLine: [String]
    let benchMachine: BenchMachine
    let budgetClock = steppingClock(by: 1e-3)
    private let output = Locked("")
    private let errors = Locked("")
    /// The folder of the file that stands for standard output.
    private let scratch: Scratch
    private let stopPoint: StopPoint?

    private init(_ arguments: [String], on machine: BenchMachine, stopPoint: StopPoint?) throws {
        self.stopPoint = stopPoint
        benchMachine = machine
        commandLine = ["relaxed"] + arguments
        scratch = try Scratch()
    }

    /// Runs `relaxed` in this process, with `folder` as its working folder, and waits until it ends.
    static func run(_ arguments: [String], in folder: String, on machine: BenchMachine, stopPoint: StopPoint? = nil)
        throws -> Workspace.Outcome
    {
        let console = try RecordingConsole(arguments, on: machine, stopPoint: stopPoint)
        let code = Locked<Int32>(-1)
        let isDone = DispatchSemaphore(value: 0)
        let standIn = AdvisedRun.standIn
        let thread = Thread {
            let found = working(in: folder) { AdvisedRun.$standIn.withValue(standIn) { Relaxed.run(on: console) } }
            code.withLock { $0 = found }
            isDone.signal()
        }
        thread.stackSize = 8 << 20
        thread.start()
        isDone.wait()
        let written = try console.scratch.names.isEmpty ? "" : console.scratch.text("output")
        return Workspace.Outcome(
            code: code.withLock { $0 }, output: console.output.withLock { $0 } + written,
            errors: console.errors.withLock { $0 })
    }

    /// Held by a command that has changed the working folder of the whole process.
    private static let folderLock = NSLock()

    /// Gives this thread, and those that it starts, a working folder of their own. Containers forbid that, so there the
    /// commands take turns with the folder of the process.
    private static func working(in folder: String, _ body: () -> Int32) -> Int32 {
        func enter() -> Int32 {
            let before = FileManager.default.currentDirectoryPath
            precondition(chdir(folder) == 0, folder)
            defer { _ = chdir(before) }
            return body()
        }
        let unshare = unsafeBitCast(dlsym(nil, "unshare"), to: (@convention(c) (Int32) -> Int32).self)
        let cloneFS: Int32 = 0x200
        return unshare(cloneFS) == 0 ? enter() : folderLock.withLock(enter)
    }

    func file(_ path: String) -> String { path == "-" || path == "/dev/stdout" ? scratch["output"] : path }
    func show(_ text: String) { output.withLock { $0 += text } }
    func flush() -> Int32? { nil }
    func say(_ text: String) { errors.withLock { $0 += text } }

    func stopRequest() -> StopRequest {
        let stop = StopRequest()
        guard var point = stopPoint, let clock = StageClock.current else { return stop }
        clock.observer = { [unowned clock] progress in
            guard progress == nil, clock.seconds.contains(where: { $0.stage == point.stage }) else { return }
            if point.changes == 0 { stop.request() }
            point.changes -= 1
        }
        return stop
    }
}
