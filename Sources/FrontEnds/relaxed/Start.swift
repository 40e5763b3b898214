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

/// Replaces the function with which OpenBLAS reads OPENBLAS_NUM_THREADS when it is loaded. Otherwise OpenBLAS would
/// start a thread per core, each with 136 MB of address space, which can exceed `ulimit -v`. We never use these
/// threads.
///
/// It is public only so that the executable exports it.
@_cdecl("openblas_num_threads_env") public func threadsOfOpenBLAS() -> Int32 { 1 }
