// Reads CPUs, nodes, cores and caches from sysfs, with defaults for files that a kernel lacks. The thread that asks for
// the topology uses this code.

/// Reads `/sys/devices/system` and `/proc/self/status`.
struct SysfsReader {
    private static let cpuFolder = "/sys/devices/system/cpu"
    private static let nodeFolder = "/sys/devices/system/node"
    /// The largest number of memory nodes that Linux supports.
    private static let mostNodes = 1_024
    private let files: MachineFiles

    init(_ files: MachineFiles) { self.files = files }

    /// The CPUs that the machine has and those that are online; nil if it has no CPU folder.
    func cpus() -> (present: Set<Int>, online: Set<Int>)? {
        guard let folders = files.numbers(inFolder: Self.cpuFolder, prefix: "cpu") else { return nil }
        var present = files.list(Self.cpuFolder + "/present") ?? []
        if present.isEmpty { present = Set(folders) }
        var online = files.list(Self.cpuFolder + "/online") ?? []
        if online.isEmpty { online = present }
        // Also checks each CPU's own `online` file. A CPU that cannot be taken offline has no such file.
        online.subtract(folders.filter { files.integer("\(Self.cpuFolder)/cpu\($0)/online") == 0 })
        return (present.union(online), online)
    }

    /// The CPUs that the boot option `isolcpus` keeps out of the default affinity.
    func isolatedCPUs() -> Set<Int> { files.list(Self.cpuFolder + "/isolated") ?? [] }

    /// The CPUs and memory nodes that the process may use according to `proc/self/status`.
    func processStatus() -> (cpus: Set<Int>?, memoryNodes: Set<Int>?) {
        let lines = files.lines("/proc/self/status") ?? []
        func list(_ name: String) -> Set<Int>? {
            guard let line = lines.first(where: { $0.hasPrefix(name + ":") }) else { return nil }
            let text = String(line.dropFirst(name.count + 1).drop { $0 == " " || $0 == "\t" })
            return (try? CPUList.parse(text, at: name)).map { Set($0) }
        }
        return (list("Cpus_allowed_list"), list("Mems_allowed_list"))
    }

    // MARK: Nodes

    struct Node {
        var number: Int
        var cpus: Set<Int>
        /// The distances to all nodes. 10 is local.
        var distances: [Int]
        var bytes: Int?
        var hasMemory: Bool
    }

    /// The nodes by number. If the kernel lists none, a single node 0 with all CPUs and all memory.
    ///
    /// Throws if there are more nodes than Linux supports. `place` names the machine in the error.
    func nodes(online: Set<Int>, place: String) throws(InputError) -> [Node] {
        var numbers = files.numbers(inFolder: Self.nodeFolder, prefix: "node") ?? []
        if let switchedOn = files.list(Self.nodeFolder + "/online"), !switchedOn.isEmpty {
            numbers.removeAll { !switchedOn.contains($0) }
        }
        guard !numbers.isEmpty else {
            let bytes = files.memoryBytes("/proc/meminfo")
            return [Node(number: 0, cpus: online, distances: [10], bytes: bytes, hasMemory: true)]
        }
        if numbers.count > Self.mostNodes {
            throw InputError(
                at: place, found: "\(numbers.count) memory nodes",
                expected: "at most \(Self.mostNodes), the limit of Linux")
        }
        let listsWithMemory = ["/has_memory", "/has_normal_memory"].compactMap { files.list(Self.nodeFolder + $0) }
        var unassigned = online
        var nodes = numbers.enumerated().map { index, number in
            let folder = "\(Self.nodeFolder)/node\(number)"
            let cpus = files.numbers(inLists: [folder + "/cpulist"], masks: [folder + "/cpumap"]) ?? []
            let bytes = files.memoryBytes(folder + "/meminfo")
            // If the size is unknown, the kernel's lists decide. Without lists, the node is assumed to have memory.
            let isListedWithMemory = listsWithMemory.isEmpty || listsWithMemory.contains { $0.contains(number) }
            let hasMemory = bytes.map { $0 > 0 } ?? isListedWithMemory
            // Several emulated nodes may list the same CPU. It then belongs to the first of them.
            let nodeCPUs = cpus.filter { unassigned.contains($0) }
            unassigned.subtract(nodeCPUs)
            return Node(
                number: number, cpus: nodeCPUs, distances: distances(from: index, of: numbers), bytes: bytes,
                hasMemory: hasMemory)
        }
        nodes[0].cpus.formUnion(unassigned)  // the CPUs that no node lists
        return nodes
    }

    /// The distances from one node to all nodes. The kernel writes one number per online node. If they are unusable,
    /// the distance is 10 to the node itself and 20 to all others.
    private func distances(from index: Int, of numbers: [Int]) -> [Int] {
        let text = files.text("\(Self.nodeFolder)/node\(numbers[index])/distance") ?? ""
        let row = text.split(separator: " ").compactMap { CPUList.number($0) }
        if row.count == numbers.count && !row.contains(0) { return row }
        return numbers.indices.map { $0 == index ? 10 : 20 }
    }

    // MARK: Cores

    /// The kernel's numbers for the core of a CPU. `package` is -1 if it is unknown.
    private struct CoreID: Hashable {
        var node: Int
        var package: Int
        var die: Int
        var core: Int
    }

    /// Reads the numbers in a CPU's `topology` folder. Without a number for the core, the CPU's own number is used.
    private func coreID(ofCPU cpu: Int, node: Int, folder: String) -> CoreID {
        let core = files.integer(folder + "/core_id") ?? -1
        return CoreID(
            node: node, package: max(-1, files.integer(folder + "/physical_package_id") ?? -1),
            die: files.integer(folder + "/die_id") ?? 0, core: core < 0 ? cpu : core)
    }

    /// The cores, identified by their SMT siblings or, if the kernel does not list siblings, by their `CoreID`.
    func cores(online: Set<Int>, nodes: [Topology.Node]) -> [Topology.Core] {
        var nodeOf: [Int: Int] = [:]
        for node in nodes { for cpu in node.cpus { nodeOf[cpu] = node.node } }
        var cpusByID: [CoreID: Set<Int>] = [:]
        let withFolder = cpusWithFolder(online)
        var lists = OnlineLists(files, online: online)
        let cpuFacts: [(cpu: Int, id: CoreID, siblings: Set<Int>?)] = online.sorted().map { cpu in
            // A CPU without a folder counts as a core of its own.
            guard withFolder.contains(cpu) else {
                return (cpu, CoreID(node: nodeOf[cpu] ?? 0, package: -1, die: 0, core: cpu), [cpu])
            }
            let folder = "\(Self.cpuFolder)/cpu\(cpu)/topology"
            let id = coreID(ofCPU: cpu, node: nodeOf[cpu] ?? 0, folder: folder)
            cpusByID[id, default: []].insert(cpu)
            let siblings = lists.numbers(
                inLists: [folder + "/thread_siblings_list", folder + "/core_cpus_list"],
                masks: [folder + "/thread_siblings", folder + "/core_cpus"])
            return (cpu, id, siblings)
        }
        // The loop removes the `taken` CPUs with `filter`. Set subtraction would be slower, because its time grows with
        // the size of `taken`.
        var taken: Set<Int> = []
        var cores: [Topology.Core] = []
        for (cpu, id, siblings) in cpuFacts where !taken.contains(cpu) {
            let onSameCore = siblings ?? cpusByID[id] ?? []
            let cpus = onSameCore.union([cpu]).filter { !taken.contains($0) }
            taken.formUnion(cpus)
            cores.append(Topology.Core(package: id.package, core: id.core, node: id.node, cpus: cpus.sorted()))
        }
        return cores.sorted { ($0.node, $0.package, $0.core, $0.cpus[0]) < ($1.node, $1.package, $1.core, $1.cpus[0]) }
    }

    /// The CPUs in groups of about equal speed, the fastest group first; nil if there is only one.
    func cpusBySpeed(online: Set<Int>) -> [[Int]]? {
        let cpus = online.sorted()
        // Intel's hybrid processors list their efficiency cores explicitly. That is more reliable than the frequency,
        // which can be similar for both kinds.
        let slower = ["atom", "lowpower"].map { files.list("/sys/devices/cpu_\($0)/cpus") ?? [] }
        // The key is the index in `slower`, or -1 for the performance cores, which therefore come first.
        let kinds = Dictionary(grouping: cpus) { cpu in slower.lastIndex { $0.contains(cpu) } ?? -1 }
        if kinds.count > 1 { return kinds.sorted { $0.key < $1.key }.map(\.value) }
        return groups(of: cpus, by: "cpu_capacity") ?? groups(of: cpus, by: "cpufreq/cpuinfo_max_freq")
    }

    /// Groups the CPUs by the speed in their sysfs file `name`, the fastest first. Nil if a CPU lacks the file, or if
    /// there is only one group.
    private func groups(of cpus: [Int], by name: String) -> [[Int]]? {
        var speeds: [(cpu: Int, speed: Double)] = []
        for cpu in cpus {
            guard let speed = files.integer("\(Self.cpuFolder)/cpu\(cpu)/\(name)"), speed > 0 else { return nil }
            speeds.append((cpu, Double(speed)))
        }
        var groups: [[Int]] = []
        var fastestInGroup = Double.infinity
        for (cpu, speed) in speeds.sorted(by: { $0.speed > $1.speed }) {
            // Allows a margin of 20%, because cores of the same kind differ by a few percent in their highest
            // frequency.
            if speed < 0.8 * fastestInGroup {
                groups.append([])
                fastestInGroup = speed
            }
            groups[groups.count - 1].append(cpu)
        }
        return groups.count > 1 ? groups.map { $0.sorted() } : nil
    }

    // MARK: Caches

    /// All caches, each listed once.
    func caches(online: Set<Int>) -> [Topology.Cache] {
        struct Identity: Hashable {
            var level: Int
            var type: String
            var cpus: [Int]
        }
        var bytes: [Identity: Int] = [:]
        var lists = OnlineLists(files, online: online)
        for cpu in cpusWithFolder(online) {
            let folder = "\(Self.cpuFolder)/cpu\(cpu)/cache"
            for index in files.numbers(inFolder: folder, prefix: "index") ?? [] {
                let cache = "\(folder)/index\(index)"
                guard let level = files.integer(cache + "/level") else { continue }
                let sharing = lists.numbers(inLists: [cache + "/shared_cpu_list"], masks: [cache + "/shared_cpu_map"])
                let cpus = (sharing ?? []).union([cpu]).sorted()
                let named = files.text(cache + "/type") ?? ""
                let type = ["Data", "Instruction"].contains(named) ? named : "Unified"
                bytes[Identity(level: level, type: type, cpus: cpus)] = Self.bytes(files.text(cache + "/size") ?? "")
            }
        }
        return bytes.map { Topology.Cache(level: $0.level, type: $0.type, bytes: $1, cpus: $0.cpus) }
            .sorted { ($0.level, $0.type, $0.cpus[0]) < ($1.level, $1.type, $1.cpus[0]) }
    }

    /// The number of bytes in a size such as 512K or 4M; 0 if `text` is not a size.
    private static func bytes(_ text: String) -> Int {
        let units: [Character: Int] = ["K": 1 << 10, "M": 1 << 20, "G": 1 << 30]
        let unit = text.last.flatMap { units[$0] }
        let number = Int(unit == nil ? text[...] : text.dropLast()) ?? 0
        let (bytes, overflow) = number.multipliedReportingOverflow(by: unit ?? 1)
        return overflow ? 0 : max(0, bytes)
    }

    /// The CPUs in `online` that have a folder in sysfs. The kernel's lists may name many more.
    private func cpusWithFolder(_ online: Set<Int>) -> Set<Int> {
        online.intersection(files.numbers(inFolder: Self.cpuFolder, prefix: "cpu") ?? [])
    }
}

/// Reads sets of online CPUs from files. Each distinct text is parsed only once, because a thousand CPUs may share one
/// long list.
private struct OnlineLists {
    private let files: MachineFiles
    private let online: Set<Int>
    private var parsed: [String: Set<Int>] = [:]

    init(_ files: MachineFiles, online: Set<Int>) {
        self.files = files
        self.online = online
    }

    /// Reads a set of numbers from the first readable file in `lists`. If none is readable, it tries the files in
    /// `masks`, which hold bit masks.
    mutating func numbers(inLists lists: [String], masks: [String]) -> Set<Int>? {
        for (paths, parse) in [(lists, MachineFiles.parseList), (masks, CPUList.parseMask)] {
            for text in paths.lazy.compactMap({ [files] in files.text($0) }) {
                if let known = parsed[text] { return known }
                guard let listed = parse(text) else { continue }
                let cpus = listed.filter { online.contains($0) }
                parsed[text] = cpus
                return cpus
            }
        }
        return nil
    }
}
