// Finds the CPUs that other programs use, so that a run with few workers can avoid those CPUs. Runs on the thread that
// places the workers.

internal import Glibc

/// The current load of the CPUs.
package enum BusyCPUs {
    /// The number of threads of other processes that run, or are ready to run, on each CPU. CPUs without any are left
    /// out.
    ///
    /// Takes some milliseconds if the machine is busy. In a container it sees only the container's threads.
    static func now() -> [Int: Int] {
        count(MachineFiles(root: "/"), exceptProcess: Int(getpid()))
    }

    /// Like `now`, but reads `files`, which may be copies from another machine.
    package static func count(_ files: MachineFiles, exceptProcess ownProcess: Int) -> [Int: Int] {
        // The file has the form "0.10 0.20 0.30 RUNNING/ALL LAST". If RUNNING is 1, only this thread is running.
        let load = (files.text("/proc/loadavg") ?? "").split(separator: " ")
        if load.count > 3, let running = load[3].split(separator: "/").first, let running = Int(running), running <= 1 {
            return [:]
        }
        var counts: [Int: Int] = [:]
        for process in files.numbers(inFolder: "/proc", prefix: "", upTo: .max) ?? [] where process != ownProcess {
            for thread in files.numbers(inFolder: "/proc/\(process)/task", prefix: "", upTo: .max) ?? [] {
                guard let text = files.text("/proc/\(process)/task/\(thread)/stat"), let cpu = runningCPU(text) else {
                    continue
                }
                counts[cpu, default: 0] += 1
            }
        }
        return counts
    }

    /// The CPU on which the thread with this `stat` line runs or is ready to run; nil if it sleeps.
    private static func runningCPU(_ stat: String) -> Int? {
        // A large machine has thousands of sleeping threads, and splitting their lines would take long.
        guard unsafe strstr(stat, ") R ") != nil else { return nil }
        // The second field, the name in parentheses, may itself contain blanks and parentheses. After it, the state is
        // field 0 and the CPU field 36.
        guard let end = stat.lastIndex(of: ")") else { return nil }
        let fields = stat[stat.index(after: end)...].split(separator: " ")
        return fields.count > 36 && fields[0] == "R" ? Int(fields[36]) : nil
    }
}
