import Platform
import TestSupport
import Testing

/// Tests the free memory of machines that are described by files.
@Suite struct AvailableMemoryTests {
    private let mebibyte = 1 << 20

    private func machine(availableKilobytes: Int = 16 << 20) throws -> DescribedMachine {
        let machine = try DescribedMachine()
        try machine.write("proc/meminfo", "MemTotal: 33554432 kB\nMemAvailable:   \(availableKilobytes) kB")
        return machine
    }

    @Test func `without limits it is what the machine has available`() throws {
        let (machine, silent) = (try machine(), try DescribedMachine())
        #expect(availableMemoryBytes(machineRoot: machine.root) == 16 << 30)
        #expect(availableMemoryBytes(machineRoot: silent.root) == nil)
        #expect(try #require(availableMemoryBytes()) > 0)
    }

    @Test func `what a control group holds is not free, but for the files that it could drop`() throws {
        let machine = try machine()
        try machine.write("proc/mounts", "none /cg cgroup2 rw 0 0")
        try machine.write("proc/self/cgroup", "0::/jobs/one")
        try machine.write("cg/jobs/memory.max", "max")
        try machine.write("cg/jobs/one/memory.max", "\(1_000 * mebibyte)")
        #expect(availableMemoryBytes(machineRoot: machine.root) == 1_000 * mebibyte)
        try machine.write("cg/jobs/one/memory.current", "\(700 * mebibyte)")
        #expect(availableMemoryBytes(machineRoot: machine.root) == 300 * mebibyte)
        try machine.write(
            "cg/jobs/one/memory.stat",
            """
            anon \(350 * mebibyte)
            file \(340 * mebibyte)
            shmem \(40 * mebibyte)
            inactive_file \(200 * mebibyte)
            active_file \(100 * mebibyte)
            slab_reclaimable \(10 * mebibyte)
            """)
        #expect(availableMemoryBytes(machineRoot: machine.root) == 610 * mebibyte)
        // A parent that is nearly full leaves less than the group's own limit.
        try machine.write("cg/jobs/memory.max", "\(2_000 * mebibyte)")
        try machine.write("cg/jobs/memory.current", "\(1_900 * mebibyte)")
        #expect(availableMemoryBytes(machineRoot: machine.root) == 100 * mebibyte)
        try machine.write("cg/jobs/memory.current", "\(2_100 * mebibyte)")
        #expect(availableMemoryBytes(machineRoot: machine.root) == 0)
    }

    @Test func `groups of version 1 count with those below them`() throws {
        let machine = try machine()
        try machine.write("proc/mounts", "cgroup /cg/memory cgroup rw,memory 0 0")
        try machine.write("proc/self/cgroup", "5:memory:/box")
        try machine.write("cg/memory/memory.limit_in_bytes", "9223372036854771712")
        try machine.write("cg/memory/box/memory.limit_in_bytes", "\(1_000 * mebibyte)")
        try machine.write("cg/memory/box/memory.usage_in_bytes", "\(900 * mebibyte)")
        try machine.write(
            "cg/memory/box/memory.stat",
            "inactive_file 1\ntotal_inactive_file \(300 * mebibyte)\ntotal_active_file \(50 * mebibyte)")
        #expect(availableMemoryBytes(machineRoot: machine.root) == 450 * mebibyte)
    }

    @Test func `limits of the process count less what it has taken`() throws {
        let machine = try machine()
        let limits = """
            Limit                     Soft Limit           Hard Limit           Units
            Max data size             unlimited            unlimited            bytes
            Max address space         4294967296           unlimited            bytes
            """
        try machine.write("proc/self/limits", limits)
        try machine.write("proc/self/status", "Name: x\nVmSize:\t 1048576 kB\nVmData:\t  524288 kB")
        #expect(availableMemoryBytes(machineRoot: machine.root) == 3 << 30)
        try machine.write(
            "proc/self/limits",
            limits.replacing("Max data size             unlimited ", with: "Max data size             1073741824"))
        #expect(availableMemoryBytes(machineRoot: machine.root) == 1 << 29)
        #expect(availableAddressBytes(machineRoot: machine.root) == 1 << 29)
        #expect(availableAddressBytes(machineRoot: try self.machine().root) == nil)
    }

    @Test func `limits that only slow a process down or are only announced count, too`() throws {
        let machine = try machine()
        try machine.write("proc/mounts", "none /cg cgroup2 rw 0 0")
        try machine.write("proc/self/cgroup", "0::/")
        try machine.write("cg/memory.max", "max")
        try machine.write("cg/memory.high", "\(900 * mebibyte)")
        #expect(availableMemoryBytes(machineRoot: machine.root) == 900 * mebibyte)
        try machine.write("proc/self/limits", "Max resident set          \(500 * mebibyte)    unlimited    bytes")
        try machine.write("proc/self/status", "VmRSS:\t 102400 kB")
        #expect(availableMemoryBytes(machineRoot: machine.root) == 400 * mebibyte)
        #expect(availableAddressBytes(machineRoot: machine.root) == nil)
    }

    @Test(arguments: [("0", nil), ("2", 3 << 20)] as [(String, Int?)])
    func `the commit limit counts only if the kernel never overcommits`(mode: String, bytes: Int?) throws {
        let machine = try DescribedMachine()
        try machine.write("proc/meminfo", "CommitLimit:  4096 kB\nCommitted_AS:  1024 kB")
        try machine.write("proc/sys/vm/overcommit_memory", mode)
        #expect(availableAddressBytes(machineRoot: machine.root) == bytes)
    }

    @Test func `a process that is confined to some nodes has only their memory`() throws {
        let machine = try machine()
        try machine.write("sys/devices/system/node/has_memory", "0-2")
        for node in 0...2 {
            let lines = ["MemFree", "Active(file)", "Inactive(file)", "SReclaimable", "AnonPages"]
                .map { "Node \(node) \($0):   \(1_024 << node) kB" }
            try machine.write("sys/devices/system/node/node\(node)/meminfo", lines.joined(separator: "\n"))
        }
        try machine.write("proc/self/status", "Mems_allowed_list:\t0,2")
        #expect(availableMemoryBytes(machineRoot: machine.root) == 20 * mebibyte)
        try machine.write("proc/self/status", "Mems_allowed_list:\t0-2")
        #expect(availableMemoryBytes(machineRoot: machine.root) == 16 << 30)
    }

    @Test func `forbidden nodes do not count, even if the kernel reports few details`() throws {
        let machine = try machine()
        for node in 0...1 {
            try machine.write("sys/devices/system/node/node\(node)/meminfo", "Node \(node) MemFree: 2048 kB")
        }
        try machine.write("proc/self/status", "Mems_allowed_list:\t1")
        #expect(availableMemoryBytes(machineRoot: machine.root) == 2 * mebibyte)
    }

    @Test func `numbers that cannot be are not heeded`() throws {
        let machine = try machine()
        try machine.write("proc/mounts", "none /cg cgroup2 rw 0 0")
        try machine.write("proc/self/cgroup", "0::/")
        try machine.write("cg/memory.max", "18446744073709551615")
        try machine.write("proc/self/limits", "Max data size             18446744073709551615  unlimited bytes")
        #expect(availableMemoryBytes(machineRoot: machine.root) == 16 << 30)
        try machine.write("cg/memory.max", "\(mebibyte)")
        try machine.write("cg/memory.current", "-9223372036854775808")
        try machine.write("cg/memory.stat", "active_file 9223372036854775807\ninactive_file 9223372036854775807")
        #expect(availableMemoryBytes(machineRoot: machine.root) == mebibyte)
    }
}
