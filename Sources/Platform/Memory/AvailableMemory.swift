// Finds out how much more memory this process can get.

/// The number of bytes that this process can still use before the kernel refuses more or kills the process.
///
/// This is the smallest of three numbers: the free memory of the machine, the headroom under the control groups'
/// limits, and the headroom under the process's own limits. Returns nil if the kernel reports none of them.
///
/// - Parameter machineRoot: the folder that has `proc` and the control groups: `/` for this machine, or a folder with
///   copies of another machine's files.
@_documentation(visibility: internal)
public func availableMemoryBytes(machineRoot: String = "/") -> Int? {
    let files = MachineFiles(root: machineRoot)
    var free: [Int] = []
    if let available = files.kilobytes("/proc/meminfo", "MemAvailable") { free.append(available) }
    if let available = ControlGroup(of: files).availableBytes { free.append(available) }
    if let available = availableAddressBytes(machineRoot: machineRoot) { free.append(available) }
    return free.min().map { max(0, $0) }
}

/// The number of bytes that this process can still map, whether it touches them or not; nil if no limit such as
/// `ulimit -v` applies.
@_documentation(visibility: internal)
public func availableAddressBytes(machineRoot: String = "/") -> Int? {
    let files = MachineFiles(root: machineRoot)
    // Each limit in /proc/self/limits, with the field of /proc/self/status that counts towards it.
    return [("Max address space", "VmSize"), ("Max data size", "VmData")].compactMap { limit, held in
        limitBytes(limit, files).map { max(0, $0 - (files.kilobytes("/proc/self/status", held) ?? 0)) }
    }.min()
}

/// Bytes of memory that this process holds now; 0 if unknown.
@_documentation(visibility: internal)
public func residentMemoryBytes() -> Int { MachineFiles(root: "/").kilobytes("/proc/self/status", "VmRSS") ?? 0 }

/// The most bytes of memory that this process has held at once; 0 if unknown.
@_documentation(visibility: internal)
public func peakMemoryBytes() -> Int { MachineFiles(root: "/").kilobytes("/proc/self/status", "VmHWM") ?? 0 }

/// The soft limit from a line of `/proc/self/limits`, in bytes; nil for `unlimited`.
private func limitBytes(_ name: String, _ files: MachineFiles) -> Int? {
    let lines = (files.text("/proc/self/limits") ?? "").split(separator: "\n")
    guard let line = lines.first(where: { $0.hasPrefix(name + " ") }) else { return nil }
    return line.dropFirst(name.count).split(separator: " ").first.flatMap { Int($0) }
}

extension MachineFiles {
    /// The number on a line `NAME: number kB`, in bytes; nil if there is no such line or the number overflows.
    fileprivate func kilobytes(_ path: String, _ name: String) -> Int? {
        let lines = (text(path) ?? "").split(separator: "\n")
        guard let line = lines.first(where: { $0.hasPrefix(name + ":") }) else { return nil }
        guard let number = line.dropFirst(name.count + 1).split(whereSeparator: { $0 == " " || $0 == "\t" }).first,
            let kilobytes = Int(number)
        else { return nil }
        let (bytes, overflow) = kilobytes.multipliedReportingOverflow(by: 1_024)
        return overflow ? nil : bytes
    }
}
