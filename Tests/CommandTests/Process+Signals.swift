import Foundation
import Testing

extension Process {
    /// Runs the process, and waits until it ends. Once it has printed `text`, it gets the signal.
    func run(until text: String, isNote: Bool = false, then signal: Int32) throws {
        let output = Pipe()
        if isNote { standardError = output }
        standardOutput = output
        try run()
        var seen = ""
        while !seen.contains(text) {
            let more = output.fileHandleForReading.availableData
            if more.isEmpty { break }
            seen += String(decoding: more, as: UTF8.self)
        }
        #expect(kill(processIdentifier, signal) == 0)
        _ = try output.fileHandleForReading.readToEnd()
        waitUntilExit()
    }

    /// Runs a process that prints nothing at first, and waits until it ends. It gets the signal once it has a worker.
    func runUntilItWorks(then signal: Int32) throws {
        standardOutput = FileHandle.nullDevice
        try run()
        let threads = "/proc/\(processIdentifier)/task"
        func hasWorker() -> Bool {
            ((try? FileManager.default.contentsOfDirectory(atPath: threads)) ?? []).contains {
                (try? String(contentsOfFile: "\(threads)/\($0)/comm", encoding: .utf8)) == "relaxed-0\n"
            }
        }
        while isRunning && !hasWorker() { usleep(5_000) }
        #expect(kill(processIdentifier, signal) == 0)
        waitUntilExit()
    }
}
