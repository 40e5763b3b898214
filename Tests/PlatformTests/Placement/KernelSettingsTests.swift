import Platform
import TestSupport
import Testing

@Suite struct KernelSettingsTests {
    @Test(arguments: [("intel_pstate/no_turbo", false), ("cpufreq/boost", true)])
    func `the settings come from the kernel's files, and missing ones are absent`(file: String, turbo: Bool) throws {
        let machine = try DescribedMachine()
        let none = KernelSettings(MachineFiles(root: machine.root))
        #expect(none.governor == nil && none.turbo == nil && none.numaBalancing == nil && none.hugePages == nil)
        try machine.write("sys/devices/system/cpu/cpu0/cpufreq/scaling_governor", "powersave")
        try machine.write("sys/devices/system/cpu/\(file)", "1")
        try machine.write("proc/sys/kernel/numa_balancing", "0")
        try machine.write("sys/kernel/mm/transparent_hugepage/enabled", "always [madvise] never")
        let found = KernelSettings(MachineFiles(root: machine.root))
        #expect(found.governor == "powersave" && found.turbo == turbo)
        #expect(found.numaBalancing == false && found.hugePages == "madvise")
    }
}
