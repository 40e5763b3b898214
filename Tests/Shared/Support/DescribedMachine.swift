import Foundation
public import Platform

/// A machine that a folder of small files describes. The folder is removed with this object.
public final class DescribedMachine {
    private let scratch: Scratch
    public var root: String { scratch.path }

    /// An empty folder.
    public init() throws { scratch = try Scratch() }

    public func topology() throws -> Topology { try Topology(machineRoot: root) }

    /// Writes a file with a final newline, as the kernel does.
    public func write(_ path: String, _ text: String) throws { try scratch.file(path, text + "\n") }
    public func write(_ path: String, _ bytes: some Sequence<UInt8>) throws { try scratch.file(path, bytes) }

    public func remove(_ path: String) throws { try FileManager.default.removeItem(atPath: "\(root)/\(path)") }

    public func cpu(_ cpu: Int, package: Int, core: Int, siblings: String) throws {
        let folder = "sys/devices/system/cpu/cpu\(cpu)/topology"
        try write("\(folder)/physical_package_id", "\(package)")
        try write("\(folder)/core_id", "\(core)")
        try write("\(folder)/thread_siblings_list", siblings)
    }

    public func node(_ node: Int, cpus: String, distances: [Int], kilobytes: Int) throws {
        let folder = "sys/devices/system/node/node\(node)"
        try write("\(folder)/cpulist", cpus)
        try write("\(folder)/distance", distances.map { "\($0)" }.joined(separator: " "))
        try write("\(folder)/meminfo", "\nNode \(node) MemTotal:       \(kilobytes) kB\nNode \(node) MemFree: 1 kB")
    }

    // MARK: The machines that the placements are checked on

    /// 2 packages of 64 cores, in 8 nodes of 16 cores. The threads of core c are the CPUs c and c + 128.
    public static func twoSockets() throws -> DescribedMachine {
        let machine = try DescribedMachine()
        try machine.write("sys/devices/system/cpu/online", "0-255")
        for cpu in 0..<256 {
            let core = cpu % 128
            try machine.cpu(cpu, package: core / 64, core: core % 64, siblings: "\(core),\(core + 128)")
        }
        for node in 0..<8 {
            let first = 16 * node
            try machine.node(
                node, cpus: "\(first)-\(first + 15),\(first + 128)-\(first + 143)",
                distances: (0..<8).map { $0 == node ? 10 : $0 / 4 == node / 4 ? 12 : 32 }, kilobytes: 1 << 26)
        }
        return machine
    }

    /// 16 cores, with an L3 for each 2 cores. The threads of core c are the CPUs c and c + 16.
    public static func smallCaches(packages: Int, nodes: Int) throws -> DescribedMachine {
        let machine = try DescribedMachine()
        func cpus(cores count: Int, from first: Int) -> String {
            "\(first)-\(first + count - 1),\(first + 16)-\(first + count + 15)"
        }
        try machine.write("sys/devices/system/cpu/online", "0-31")
        for cpu in 0..<32 {
            let core = cpu % 16
            try machine.cpu(cpu, package: core * packages / 16, core: core, siblings: "\(core),\(core + 16)")
            let sharers = cpus(cores: 2, from: core / 2 * 2)
            for (name, text) in [("level", "3"), ("type", "Unified"), ("size", "32M"), ("shared_cpu_list", sharers)] {
                try machine.write("sys/devices/system/cpu/cpu\(cpu)/cache/index0/\(name)", text)
            }
        }
        for node in 0..<nodes {
            try machine.node(
                node, cpus: cpus(cores: 16 / nodes, from: node * 16 / nodes),
                distances: (0..<nodes).map { $0 == node ? 10 : 20 }, kilobytes: 1 << 20)
        }
        return machine
    }

    /// 4 nodes of 2 cores. The threads of core c are the CPUs 2c and 2c + 1. Node 2 has no memory, and node 3 is the
    /// nearest to it.
    public static func nodeWithoutMemory() throws -> DescribedMachine {
        let machine = try DescribedMachine()
        try machine.write("sys/devices/system/cpu/online", "0-15")
        for cpu in 0..<16 {
            try machine.cpu(cpu, package: cpu / 8, core: cpu / 2 % 4, siblings: "\(cpu / 2 * 2)-\(cpu / 2 * 2 + 1)")
        }
        let distances = [[10, 15, 20, 20], [15, 10, 20, 20], [20, 20, 10, 15], [20, 20, 15, 10]]
        for node in 0..<4 {
            try machine.node(
                node, cpus: "\(4 * node)-\(4 * node + 3)", distances: distances[node],
                kilobytes: node == 2 ? 0 : 1 << 20)
        }
        return machine
    }

    /// 4 cores in one node. The threads of core c are the CPUs c and c + 4. Core 2 is offline, and so is the second
    /// thread of core 1.
    public static func offlineCores() throws -> DescribedMachine {
        let machine = try DescribedMachine()
        try machine.write("sys/devices/system/cpu/present", "0-7")
        try machine.write("sys/devices/system/cpu/online", "0-1,3-4,7")
        for cpu in [0, 1, 3, 4, 7] {
            try machine.cpu(cpu, package: 0, core: cpu % 4, siblings: cpu == 1 ? "1" : "\(cpu % 4),\(cpu % 4 + 4)")
        }
        try machine.node(0, cpus: "0-1,3-4,7", distances: [10], kilobytes: 1 << 20)
        return machine
    }

    /// The machine of `twoSockets` in a control group. The group may use the cores 3, 5 and 70, memory on the nodes 0
    /// to 3, and the time of 1.5 CPUs.
    ///
    /// Old kernels have no `proc/self/cgroup`. Only `proc/self/cpuset` names the group there.
    public static func controlGroup(version: Int, pathFile: String = "cgroup") throws -> DescribedMachine {
        let machine = try twoSockets()
        let cpus = "3,5,70,131,133,198"
        if version == 2 {
            try machine.write(
                "proc/mounts", "proc /proc proc rw 0 0\nnone /sys/fs/my\\040groups cgroup2 rw,nsdelegate 0 0")
            try machine.write("proc/self/\(pathFile)", (pathFile == "cgroup" ? "0::" : "") + "/jobs/one/step")
            try machine.write("sys/fs/my groups/cpuset.cpus.effective", "0-255")
            try machine.write("sys/fs/my groups/jobs/cpu.max", "max 100000")
            try machine.write("sys/fs/my groups/jobs/one/cpuset.cpus.effective", cpus)
            try machine.write("sys/fs/my groups/jobs/one/cpuset.mems.effective", "0-3")
            try machine.write("sys/fs/my groups/jobs/one/cpu.max", "150000 100000")
            try machine.write("sys/fs/my groups/jobs/one/step/cpu.max", "400000 100000")
            try machine.write("sys/fs/my groups/jobs/one/step/cpuset.cpus.effective", "")
        } else {
            try machine.write(
                "proc/mounts",
                """
                cgroup /cg/cpuset cgroup rw,relatime,cpuset 0 0
                cgroup /cg/cpu cgroup rw,relatime,cpu,cpuacct 0 0
                cgroup2 /cg/unified cgroup2 rw 0 0
                """)
            try machine.write("proc/self/cgroup", "7:cpuset:/box\n4:cpu,cpuacct:/box/inner\n0::/elsewhere")
            try machine.write("cg/cpuset/cpuset.cpus", "0-255")
            try machine.write("cg/cpuset/cpuset.mems", "0-7")
            try machine.write("cg/cpuset/box/cpuset.cpus", cpus)
            try machine.write("cg/cpuset/box/cpuset.mems", "0-3")
            try machine.write("cg/cpu/box/cpu.cfs_quota_us", "75000")
            try machine.write("cg/cpu/box/cpu.cfs_period_us", "50000")
            try machine.write("cg/cpu/box/inner/cpu.cfs_quota_us", "-1")
            try machine.write("cg/cpu/box/inner/cpu.cfs_period_us", "100000")
        }
        return machine
    }
}
