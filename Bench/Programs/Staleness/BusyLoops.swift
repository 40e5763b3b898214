// Runs programs that compete with the workers for the processors. The main thread uses it.

import Foundation

/// Processes that only use processor time, until they are stopped.
final class BusyLoops {
    private let processes: [Process]

    init(_ count: Int) throws {
        processes = try (0..<count).map { _ in
            let process = Process()
            process.executableURL = URL(fileURLWithPath: "/usr/bin/env")
            process.arguments = ["yes"]
            process.standardOutput = FileHandle.nullDevice
            try process.run()
            return process
        }
        // Give all processes time to start.
        if count > 0 { Thread.sleep(forTimeInterval: 0.1) }
    }

    func stop() {
        for process in processes {
            process.terminate()
            process.waitUntilExit()
        }
    }
}
