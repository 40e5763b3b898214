// Recognises mpirun and srun by the variables that they set. The main thread uses this code.

import FoundationEssentials
import Glibc

/// The program that has started this process together with others.
package enum Launcher {
    /// The number of processes that the launcher has started; 1 without a launcher.
    package static func processCount(in environment: [String: String]? = nil) -> Int {
        let environment = environment ?? ProcessInfo.processInfo.environment
        // The variables of mpirun are checked first, because mpirun may itself run under Slurm.
        var names = ["OMPI_COMM_WORLD_SIZE", "PMI_SIZE"]
        // A Slurm batch script also has SLURM_NTASKS, although it is a single process. A batch script has either a
        // reserved step ID such as -5, or no step ID and a SLURM_PROCID of 0. Some versions of Slurm write the reserved
        // ID as an unsigned number.
        let step = environment["SLURM_STEP_ID"] ?? environment["SLURM_STEPID"]
        let isOrdinaryStep = step.flatMap { Int32($0) }.map { $0 >= 0 } ?? false
        if step == nil || isOrdinaryStep {
            names.append("SLURM_STEP_NUM_TASKS")
            let mayBeBatchScript = step == nil && environment["SLURM_PROCID", default: "0"] == "0"
            if !mayBeBatchScript { names.append("SLURM_NTASKS") }
        }
        return names.compactMap { environment[$0].flatMap { Int($0) } }.first ?? 1
    }

    /// Kills this process with a signal after 0.2 seconds, which makes MPICH's launcher end the other processes too.
    /// Call this when a process fails before it has started MPI. If the process exited normally, the others would wait
    /// for it indefinitely. Does nothing for a single process, or without `PMI_SIZE`, which that launcher sets.
    ///
    /// Pass true for `mayBeIndependent` if the program may not use MPI at all. The user can then keep the others
    /// running with RELAXED_INDEPENDENT_TASKS=1.
    package static func endOthers(mayBeIndependent: Bool = false) {
        let environment = ProcessInfo.processInfo.environment
        let variable = "RELAXED_INDEPENDENT_TASKS"
        guard environment["PMI_SIZE"] != nil, processCount() > 1 else { return }
        if mayBeIndependent {
            if environment[variable] == "1" { return }
            printError("note: this ends all processes, which might wait for this one; \(variable)=1 lets them continue")
        }
        usleep(200_000)
        kill(getpid(), SIGKILL)
    }

    /// Writes a line to standard error in one piece, so that the lines of processes do not mix.
    static func printError(_ line: String) { _ = unsafe write(STDERR_FILENO, line + "\n", line.utf8.count + 1) }

    /// The path of the launcher's executable, if one of this process's eight nearest ancestors is a launcher.
    static var path: String? {
        let ancestors = sequence(first: "\(getppid())") { parent(of: $0) }.prefix(8)
        let executables = ancestors.compactMap {
            try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\($0)/exe")
        }
        let launcherPrefixes = ["mpi", "orte", "prte", "hydra"]
        return executables.first {
            launcherPrefixes.contains(where: URL(fileURLWithPath: $0).lastPathComponent.hasPrefix)
        }
    }

    private static func parent(of processID: String) -> String? {
        let status = try? String(contentsOfFile: "/proc/\(processID)/stat", encoding: .utf8)
        // The parent's ID is the second field after the command name, which is in parentheses.
        return status?.split(separator: ")").last?.split(separator: " ").dropFirst().first.map(String.init)
    }
}
