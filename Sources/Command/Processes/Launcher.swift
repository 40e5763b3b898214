// Recognises mpirun and srun by the variables that they set. The main thread uses it.

import FoundationEssentials

/// The program that has started this process together with others.
enum Launcher {
    /// The number of processes that the launcher has started; 1 without a launcher.
    static func processCount(in environment: [String: String] = ProcessInfo.processInfo.environment) -> Int {
        // mpirun comes first, because it may itself run under Slurm.
        var names = ["OMPI_COMM_WORLD_SIZE", "PMI_SIZE", "SLURM_STEP_NUM_TASKS"]
        // A batch script also has SLURM_NTASKS, but it is a single process with the number 0, outside any step.
        if environment["SLURM_STEP_ID"] != nil || environment["SLURM_PROCID", default: "0"] != "0" {
            names.append("SLURM_NTASKS")
        }
        return names.compactMap { environment[$0].flatMap { Int($0) } }.first ?? 1
    }
}
