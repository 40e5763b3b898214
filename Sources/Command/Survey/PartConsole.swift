// Runs one verb as a part of another, and returns its record. The main thread uses this code.

import ArgumentParser
import FoundationEssentials
import Measurement
import Platform
import Training

/// The console of a verb that runs as part of a survey. It captures the verb's record, passes its notes on, and shares the signals
/// of the whole command.
final class PartConsole: Console {
    let commandLine: [String]
    private let stop: StopRequest
    private let tell: @Sendable (Note) -> Void
    private let record = FileManager.default.temporaryDirectory.appending(path: "relaxed-\(UUID()).json").path

    private init(_ words: [String], stop: StopRequest, tell: @escaping @Sendable (Note) -> Void) {
        self.tell = tell
        commandLine = ["relaxed"] + words
        self.stop = stop
    }

    /// Runs the command `words` with `--json`. Runs that diverge or are interrupted still have a record. `tell` gets
    /// each note at once, because one may say that the part will take long.
    static func run(_ words: [String], isQuiet: Bool, stop: StopRequest, tell: @escaping @Sendable (Note) -> Void)
        throws -> [UInt8]
    {
        var all = words
        all.insert(
            contentsOf: ["--json", "-"] + (isQuiet ? ["--quiet"] : []), at: all.firstIndex(of: "--") ?? all.count)
        let part = PartConsole(all, stop: stop, tell: tell)
        defer { try? FileManager.default.removeItem(atPath: part.record) }
        do {
            try boundConsole.withValue(part) {
                var command = try Relaxed.command(all)
                try command.run()
            }
        } catch is ExitCode {
            // Ignore the exit code, because the record says how the runs have ended.
        }
        return Array(try Data(contentsOf: URL(filePath: part.record)))
    }

    func file(_ path: String) -> String { path == "-" ? record : path }
    func show(_ text: String) {}
    func flush() -> Int32? { nil }
    func say(_ text: String) {}
    func note(_ note: Note) { tell(note) }
    func stopRequest() -> StopRequest { stop }
    func outlivesReader(_ continues: Bool) {}
}
