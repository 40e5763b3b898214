// Recognises mpirun and srun by the variables that they set. The main thread uses it.

import FoundationEssentials
import Glibc

/// The program that has started this process together with others.
package enum Launcher {
    /// The number of processes that the launcher has started; 1 without a launcher.
    package static func processCount(in environment: [String: String]? = nil) -> Int {
        let environment = environment ?? ProcessInfo.processInfo.environment
        // mpirun comes first, because it may itself run under Slurm.
        var names = ["OMPI_COMM_WORLD_SIZE", "PMI_SIZE"]
        // A batch script also has SLURM_NTASKS, but it is a single process. It has the number 0 and no step, or a
        // reserved step such as -5, which some versions write as an unsigned number.
        let step = environment["SLURM_STEP_ID"] ?? environment["SLURM_STEPID"]
        if step.map({ Int32($0).map { $0 >= 0 } ?? false }) ?? true {
            names.append("SLURM_STEP_NUM_TASKS")
            if step != nil || environment["SLURM_PROCID", default: "0"] != "0" { names.append("SLURM_NTASKS") }
        }
        return names.compactMap { environment[$0].flatMap { Int($0) } }.first ?? 1
    }

    /// Call this before an error ends a process that has not started MPI. MPICH's launcher would leave the others
    /// waiting for it, unless it dies by a signal.
    ///
    /// If `mayBeIndependent`, the process has not said whether it wants MPI, so the user decides.
    package static func endOthers(mayBeIndependent: Bool = false) {
        let (environment, variable) = (ProcessInfo.processInfo.environment, "RELAXED_INDEPENDENT_TASKS")
        guard environment["PMI_SIZE"] != nil, processCount() > 1 else { return }
        if mayBeIndependent {
            if environment[variable] == "1" { return }
            tell("note: this ends all processes, which might wait for this one; \(variable)=1 lets them continue")
        }
        usleep(200_000)
        kill(getpid(), SIGKILL)
    }

    /// Writes a line to standard error in one piece, so that the lines of processes do not mix.
    static func tell(_ line: String) { _ = unsafe write(STDERR_FILENO, line + "\n", line.utf8.count + 1) }

    /// The launcher's program on this machine; nil if there is none among the nearest ancestors of this process.
    static var path: String? {
        sequence(first: "\(getppid())") { process in
            let status = try? String(contentsOfFile: "/proc/\(process)/stat", encoding: .utf8)
            return status?.split(separator: ")").last?.split(separator: " ").dropFirst().first.map(String.init)
        }
        .prefix(8).compactMap { try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/\($0)/exe") }
        .first {
            ["mpi", "orte", "prte", "hydra"].contains(where: URL(fileURLWithPath: $0).lastPathComponent.hasPrefix)
        }
    }
}
