// Starts and ends MPI, which a process can do only once.

import CMPI
import FoundationEssentials
import Glibc
package import Messaging
package import Platform

/// The group of all processes that the launcher has started. Without a launcher, it contains only this process.
package enum MPIWorld {
    /// `owner` is the process that has started MPI. A forked child inherits this value, but must not use the group.
    private static let started = Locked<(group: ProcessGroup, owner: pid_t)?>(nil)
    private static let hasEnded = Locked(false)
    /// If this closure is set, warnings about stalls go to it and not to standard error.
    package static let onStall = Locked<(@Sendable (String) -> Void)?>(nil)

    /// The running group; nil before `start`, after `end`, and in a forked child.
    package static var group: ProcessGroup? { started.withLock { $0?.owner == getpid() ? $0?.group : nil } }

    /// Returns the group, and starts it at the first call. With `isShared`, the program may also call MPI itself.
    @discardableResult package static func start(isShared: Bool) throws(InputError) -> ProcessGroup {
        let group = try started.withLock { state throws(InputError) in
            let (group, owner) = if let state { state } else { (try connect(isShared: isShared), getpid()) }
            guard owner == getpid() else { throw InputError(at: "MPI", "belongs to the parent of this process") }
            state = (group, owner)
            return group
        }
        // If the launcher belongs to a different MPI, each process would think that it is alone, and all would write
        // the same files.
        let launchedCount = Launcher.processCount()
        if launchedCount > 1, group.count == 1 {
            throw InputError(
                at: "--clock mpi", found: "\(launchedCount) processes that cannot reach each other",
                expected: "the launcher's library in RELAXED_MPI_LIBRARY, or srun --mpi=pmix")
        }
        return group
    }

    private static func connect(isShared: Bool) throws(InputError) -> ProcessGroup {
        // Saves and restores the handler for SIGHUP. MPI libraries install their own, which would undo `nohup`.
        var before = sigaction()
        unsafe sigaction(SIGHUP, nil, &before)
        defer { unsafe sigaction(SIGHUP, &before, nil) }
        try MPILibrary.load()
        return try ProcessGroup(stalls: stallWatch()) { () throws(InputError) in try MPILink(isShared: isShared) }
    }

    private static func stallWatch() throws(InputError) -> StallWatch {
        let variable = "RELAXED_STALL_SECONDS"
        let text = ProcessInfo.processInfo.environment[variable].flatMap { $0.isEmpty ? nil : $0 } ?? "60"
        guard let seconds = Double(text), seconds > 0 else {
            throw InputError(at: variable, found: text.debugDescription, expected: "a number of seconds above 0")
        }
        return StallWatch(seconds: seconds) { stall in
            let warning = "warning: " + stall
            if let handler = onStall.withLock({ $0 }) { handler(warning) } else { Launcher.printError(warning) }
        }
    }

    /// Closes the group, and waits until all other processes have closed it too. If this process has failed, pass its
    /// message as `error`, and process 0 will print it.
    package static func end(error: String? = nil) {
        guard let group else { return }
        group.close(error: error)
        started.withLock { $0 = nil }
        hasEnded.withLock { $0 = true }
    }

    /// Ends the other processes after a failure, so that they do not wait for this one. This also works before this
    /// process has started MPI.
    package static func fail(code: Int32) {
        if group != nil { abort(code: code) }
        if !hasEnded.withLock({ $0 }) { Launcher.endOthers(mayBeIndependent: true) }
    }

    /// Ends all processes at once.
    package static func abort(code: Int32) -> Never { cmpi_abort(code) }
}
