import Foundation
import Testing

extension Process {
    /// Runs the process, and waits until it ends. Once it has printed `text`, it gets the signal.
    func run(until text: String, then signal: Int32) throws {
        let output = Pipe()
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
}
