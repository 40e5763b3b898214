// Reads the limits that control groups (versions 1 and 2) set for a process.

/// The CPUs, memory nodes, CPU time and memory that control groups allow a process.
struct ControlGroup: Equatable {
    /// The largest number of mounts that are read. Real machines have one mount, or one per controller.
    private static let mostMounts = 64

    /// The allowed CPUs; nil if no control group limits them.
    private(set) var cpus: Set<Int>?
    /// The allowed memory nodes; nil if no control group limits them.
    private(set) var memoryNodes: Set<Int>?
    /// The quota of CPU time, in CPUs; nil if there is none.
    private(set) var cpuQuota: Double?
    /// The number of bytes that the process may still allocate; nil if there is no limit. For each group, this is the
    /// group's limit minus the used memory that cannot be reclaimed. The smallest of these values applies.
    private(set) var availableBytes: Int?
    /// A warning for each limit that could not be read, and may therefore be missing here.
    private(set) var notices: [String] = []

    /// Reads the mounts and the process's groups from `proc`, and the limits from every mounted hierarchy.
    init(of files: MachineFiles) {
        let groups = files.text("/proc/self/cgroup")
        // An empty file means that the process is in no group.
        if groups == "" { return }
        let paths = Self.processPaths(groups ?? "", files)
        let mounts = ControlGroupMount.all(of: files)
        for mount in mounts.prefix(Self.mostMounts) {
            switch mount.type {
            case "cgroup2": readVersion2(files, mount, paths)
            case "cgroup": readVersion1(files, mount, paths)
            case "cpuset": readCPUSetFileSystem(files, mount, paths)
            default: break
            }
        }
        if mounts.count > Self.mostMounts {
            notices.append("more than \(Self.mostMounts) control-group mounts: the limits of the others are unknown")
        }
    }

    /// In version 2, one hierarchy has all limits. Here and below, `folders` are those of the process's group and of
    /// its ancestors, the nearest first.
    private mutating func readVersion2(_ files: MachineFiles, _ mount: ControlGroupMount, _ paths: Paths) {
        let folders = mount.folders(ofGroup: paths.unified ?? paths.cpuset)
        limitCPUs(files, folders, ["cpuset.cpus.effective", "cpuset.cpus"])
        limitMemoryNodes(files, folders, ["cpuset.mems.effective", "cpuset.mems"])
        noteMissing(files, folders, ["cgroup.events", "cpuset.cpus.effective"])
        for folder in folders {
            let path = folder + "/cpu.max"
            if let text = files.text(path) { limitTime(text, unlimited: "max", path) }
            // Above `memory.high`, the kernel slows the group down so much that a job hardly advances.
            limitBytes(
                ["/memory.max", "/memory.high"].compactMap { files.integer(folder + $0) }.min(),
                held: files.integer(folder + "/memory.current"),
                cached: Self.sum(files.lines(folder + "/memory.stat"), of: Self.reclaimable))
        }
    }

    /// In version 1, a hierarchy has only the limits of the controllers that its mount options name.
    private mutating func readVersion1(_ files: MachineFiles, _ mount: ControlGroupMount, _ paths: Paths) {
        if mount.options.contains("cpuset") {
            let folders = mount.folders(ofGroup: paths.byController["cpuset"] ?? paths.cpuset)
            limitCPUs(files, folders, ["cpuset.effective_cpus", "cpuset.cpus", "cpus"])
            limitMemoryNodes(files, folders, ["cpuset.effective_mems", "cpuset.mems", "mems"])
            noteMissing(files, folders, ["cpuset.effective_cpus", "cpuset.cpus", "cpus"])
        }
        if mount.options.contains("cpu") {
            let folders = mount.folders(ofGroup: paths.byController["cpu"])
            noteMissing(files, folders, ["cpu.cfs_quota_us"])
            for folder in folders {
                let path = folder + "/cpu.cfs_quota_us"
                guard let quota = files.text(path) else { continue }
                let period = files.text(folder + "/cpu.cfs_period_us") ?? ""
                limitTime("\(quota) \(period)", unlimited: "-1", path)
            }
        }
        if mount.options.contains("memory") {
            let folders = mount.folders(ofGroup: paths.byController["memory"])
            noteMissing(files, folders, ["memory.limit_in_bytes"])
            for folder in folders {
                limitBytes(
                    files.integer(folder + "/memory.limit_in_bytes"),
                    held: files.integer(folder + "/memory.usage_in_bytes"),
                    cached: Self.sum(files.lines(folder + "/memory.stat"), of: Self.reclaimable.map { "total_" + $0 }))
            }
        }
    }

    private mutating func readCPUSetFileSystem(_ files: MachineFiles, _ mount: ControlGroupMount, _ paths: Paths) {
        let folders = mount.folders(ofGroup: paths.cpuset)
        limitCPUs(files, folders, ["cpus"])
        limitMemoryNodes(files, folders, ["mems"])
        noteMissing(files, folders, ["cpus"])
    }

    private mutating func limitCPUs(_ files: MachineFiles, _ folders: [String], _ fileNames: [String]) {
        guard let allowed = nearestList(files, folders, fileNames) else { return }
        cpus = cpus?.intersection(allowed) ?? allowed
    }

    private mutating func limitMemoryNodes(_ files: MachineFiles, _ folders: [String], _ fileNames: [String]) {
        guard let allowed = nearestList(files, folders, fileNames) else { return }
        memoryNodes = memoryNodes?.intersection(allowed) ?? allowed
    }

    /// Applies a quota of CPU time, given as "QUOTA PERIOD" in microseconds; there is no quota if QUOTA equals
    /// `unlimited`.
    private mutating func limitTime(_ text: String, unlimited: String, _ path: String) {
        let words = text.split(separator: " ")
        if words.first == unlimited[...] { return }
        guard words.count == 2, let quota = Int(words[0]), let period = Int(words[1]), quota > 0, period > 0 else {
            notices.append("\(path) is not a valid quota of CPU time and is ignored")
            return
        }
        cpuQuota = min(cpuQuota ?? .infinity, Double(quota) / Double(period))
    }

    /// The entries of `memory.stat` for memory that the kernel can reclaim: the page cache and its own caches. They
    /// exclude files in tmpfs.
    private static let reclaimable = ["active_file", "inactive_file", "slab_reclaimable"]

    /// Applies a memory limit. The group uses `held` bytes, of which the kernel can reclaim `cached`.
    private mutating func limitBytes(_ limit: Int?, held: Int?, cached: @autoclosure () -> Int) {
        guard let limit, limit >= 0 else { return }
        let used = max(0, held ?? 0)
        let unreclaimable = max(0, used - cached())
        let headroom = max(0, limit - unreclaimable)
        availableBytes = min(availableBytes ?? headroom, headroom)
    }

    /// The sum of the lines `NAME NUMBER` with one of these names. Ignores numbers above `Int.max / 100`, so that the
    /// sum cannot overflow.
    private static func sum(_ lines: [Substring]?, of names: [String]) -> Int {
        var sum = 0
        for line in lines ?? [] where names.contains(where: { line.utf8.starts(with: $0.utf8) }) {
            let words = line.split(separator: " ")
            guard words.count == 2, names.contains(String(words[0])), let number = Int(words[1]) else { continue }
            if (0..<Int.max / 100).contains(number) { sum += number }
        }
        return sum
    }

    /// Returns the first non-empty list in the group's folder or its ancestors. A group without a list inherits its
    /// parent's.
    private mutating func nearestList(_ files: MachineFiles, _ folders: [String], _ fileNames: [String]) -> Set<Int>? {
        for folder in folders {
            for name in fileNames {
                let path = "\(folder)/\(name)"
                guard let list = files.list(path) else {
                    if files.exists(path) {
                        notices.append("\(path) is not a valid list such as 0-3,8 and is ignored")
                    }
                    continue
                }
                if !list.isEmpty { return list }
            }
        }
        return nil
    }

    /// Adds a notice if the group's folder is missing. No notice is needed if one of `fileNames` exists higher
    /// up, as in a container where the root of the mount is the group itself.
    private mutating func noteMissing(_ files: MachineFiles, _ folders: [String], _ fileNames: [String]) {
        guard let groupFolder = folders.first, !files.exists(groupFolder) else { return }
        func hasOneOfTheFiles(_ folder: String) -> Bool { fileNames.contains { files.exists("\(folder)/\($0)") } }
        if folders.contains(where: hasOneOfTheFiles) { return }
        notices.append("control group \(groupFolder) was not found: its limits are unknown")
    }

    /// The paths of the process's groups: in the unified hierarchy of version 2, for each controller of version 1, and
    /// in `/proc/self/cpuset`.
    private struct Paths {
        var unified: String?
        var byController: [String: String] = [:]
        var cpuset: String?
    }

    private static func processPaths(_ groups: String, _ files: MachineFiles) -> Paths {
        var paths = Paths()
        paths.cpuset = files.text("/proc/self/cpuset")
        // A line is `ID:CONTROLLERS:PATH`. That of version 2 has no controllers.
        for line in groups.split(separator: "\n") {
            let fields = line.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
            guard fields.count == 3 else { continue }
            if fields[1].isEmpty { paths.unified = String(fields[2]) }
            for controller in fields[1].split(separator: ",") {
                paths.byController[String(controller)] = String(fields[2])
            }
        }
        return paths
    }
}
