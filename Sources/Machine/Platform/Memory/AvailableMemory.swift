// Finds out how much more memory this process can get.

/// The number of bytes that this process can still use before the kernel refuses more or kills the process.
///
/// This is the smallest of these numbers: the free memory of the machine and of the memory nodes that the process may
/// use, the headroom under the control groups' limits, and the headroom under the process's own limits. Returns nil if
/// the kernel reports none of them.
///
/// - Parameter machineRoot: the folder that has `proc` and the control groups: `/` for this machine, or a folder with
///   copies of another machine's files.
package func availableMemoryBytes(machineRoot: String = "/") -> Int? {
    let files = MachineFiles(root: machineRoot)
    var free: [Int] = []
    if let available = files.fieldBytes("/proc/meminfo", "MemAvailable") { free.append(available) }
    if let available = ControlGroup(of: files).availableBytes { free.append(available) }
    if let available = files.bytesOfAllowedNodes(bound: machineRoot == "/" ? NUMA.boundNodes : nil) {
        free.append(available)
    }
    // Linux does not enforce `ulimit -m`, but batch systems announce their limit with it.
    if let available = files.headroom("Max resident set", held: "VmRSS") { free.append(available) }
    if let available = availableAddressBytes(machineRoot: machineRoot) { free.append(available) }
    return free.min().map { max(0, $0) }
}

/// The number of bytes that this process can still map, whether it touches them or not; nil if no limit such as
/// `ulimit -v`, `ulimit -d` or strict overcommit accounting applies.
package func availableAddressBytes(machineRoot: String = "/") -> Int? {
    let files = MachineFiles(root: machineRoot)
    let limits = [files.headroom("Max address space", held: "VmSize"), files.headroom("Max data size", held: "VmData")]
    return (limits + [files.uncommittedBytes]).compactMap(\.self).min()
}

/// Bytes of memory that this process holds now; 0 if unknown.
package func residentMemoryBytes() -> Int { MachineFiles(root: "/").fieldBytes("/proc/self/status", "VmRSS") ?? 0 }

/// The most bytes of memory that this process has held at once; 0 if unknown.
package func peakMemoryBytes() -> Int { MachineFiles(root: "/").fieldBytes("/proc/self/status", "VmHWM") ?? 0 }

extension MachineFiles {
    /// The soft limit `name` of `/proc/self/limits`, minus the field `held` of `/proc/self/status`. Nil if unlimited.
    fileprivate func headroom(_ name: String, held: String) -> Int? {
        guard let word = words(after: name + " ", in: "/proc/self/limits")?.first, let limit = Int(word) else {
            return nil
        }
        return max(0, max(0, limit) - (fieldBytes("/proc/self/status", held) ?? 0))
    }

    /// The bytes that the kernel will still promise if it never overcommits memory (mode 2); nil in the other modes.
    fileprivate var uncommittedBytes: Int? {
        guard integer("/proc/sys/vm/overcommit_memory") == 2, let limit = fieldBytes("/proc/meminfo", "CommitLimit")
        else { return nil }
        return max(0, limit - (fieldBytes("/proc/meminfo", "Committed_AS") ?? 0))
    }

    /// The free and reclaimable memory of the nodes to which a control group or `numactl --membind` confines the
    /// process. Nil if it may use all nodes, or if their memory is unknown. `bound` has the nodes of `--membind`.
    fileprivate func bytesOfAllowedNodes(bound: Set<Int>?) -> Int? {
        let folder = "/sys/devices/system/node"
        let all = list(folder + "/has_memory")
        if all?.count == 1 { return nil }
        let limits = [all, SysfsReader(self).processStatus().memoryNodes, bound].compactMap(\.self)
        let allowed = limits.reduce(limits.first ?? []) { $0.intersection($1) }
        if allowed == all || allowed.isEmpty { return nil }
        var sum = MemoryEstimate()
        for node in allowed {
            func bytes(_ name: String) -> Int? { fieldBytes("\(folder)/node\(node)/meminfo", "Node \(node) \(name)") }
            guard let free = bytes("MemFree") else { return nil }
            sum.add(free)
            for name in ["Active(file)", "Inactive(file)", "SReclaimable"] { sum.add(bytes(name) ?? 0) }
        }
        return sum.bytes
    }

    /// The number on a line `NAME: number kB`, in bytes; nil if there is no such line or the number is invalid.
    fileprivate func fieldBytes(_ path: String, _ name: String) -> Int? {
        guard let number = words(after: name + ":", in: path)?.first, let kilobytes = Int(number), kilobytes >= 0
        else { return nil }
        let (bytes, overflow) = kilobytes.multipliedReportingOverflow(by: 1_024)
        return overflow ? nil : bytes
    }
}
