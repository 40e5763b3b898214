// The command `relaxed` starts here, on the main thread.

import Command
import Glibc
import Platform

@main enum Start {
    static func main() {
        // This must come before any code that is compiled for newer processors.
        do { try ProcessorCheck.run() } catch {
            try? AtomicFile.write("error: \(error)\n", to: "/dev/stderr")
            exit(2)
        }
        runCommandLine()
    }
}
