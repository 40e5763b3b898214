// Reads the settings of the kernel that change measured times.

/// How the kernel manages frequencies and pages. A setting that it does not show is nil.
public struct KernelSettings: Codable, Sendable, Equatable {
    /// The frequency governor of the first CPU, such as `performance`.
    package let governor: String?
    /// Whether cores may run above their base frequency.
    package let turbo: Bool?
    /// Whether the kernel interrupts threads to find pages that it should move to another node.
    package let numaBalancing: Bool?
    /// The mode of transparent huge pages: `always`, `madvise` or `never`.
    package let hugePages: String?

    package init(_ files: MachineFiles = MachineFiles(root: "/")) {
        let cpus = "/sys/devices/system/cpu"
        governor = files.text(cpus + "/cpu0/cpufreq/scaling_governor")
        turbo =
            files.integer(cpus + "/intel_pstate/no_turbo").map { $0 == 0 }
            ?? files.integer(cpus + "/cpufreq/boost").map { $0 != 0 }
        numaBalancing = files.integer("/proc/sys/kernel/numa_balancing").map { $0 != 0 }
        // The file lists all modes, with the current one in brackets.
        let modes = files.text("/sys/kernel/mm/transparent_hugepage/enabled")?.split(separator: " ")
        hugePages = modes?.first { $0.hasPrefix("[") }.map { String($0.dropFirst().dropLast()) }
    }
}
