// Formats the tables of `relaxed machine`, which describe the machine and the placement of workers on it. The main
// thread uses this code.

import Platform
import Reporting

extension Topology {
    /// Describes the machine. `isDescribed` means that the description was read from files of another machine.
    func text(isDescribed: Bool) -> String {
        [summary(isDescribed: isDescribed), nodeTable, coreLines, cacheTable + lastCacheLine].joined(separator: "\n")
    }

    /// The CPUs of each last-level cache; empty if the caches are unknown.
    var lastCacheLine: String {
        guard let level = caches.filter({ $0.type != "Instruction" }).map(\.level).max() else { return "" }
        return ("CPUs that share an L\(level): " + lastLevelCacheCPUs.map(list).joined(separator: "; ")).wrapped()
            + "\n"
    }

    private func summary(isDescribed: Bool) -> String {
        let packages = Set(cores.map(\.package))
        let unknownPackage = -1
        let parts = [
            packages == [unknownPackage] ? "unknown packages" : Quantity.plural(packages.count, "package"),
            Quantity.plural(nodes.count, "memory node"), Quantity.plural(cores.count, "core"),
            Quantity.plural(onlineCPUs.count, "CPU"),
        ]
        let limits = [
            cgroupCPUs.map { "CPUs \(list($0))" }, cgroupMemoryNodes.map { "memory nodes \(list($0))" },
            cpuQuota.map { "quota of \(Quantity.number($0, digits: 3)) CPUs" },
        ].compactMap(\.self)
        var lines = [
            ("machine", parts.joined(separator: ", ")), ("online CPUs", list(onlineCPUs)),
            ("offline CPUs", list(offlineCPUs)), ("affinity", affinityCPUs.map(list) ?? "unknown"),
            ("control group", limits.isEmpty ? "no limit" : limits.joined(separator: ", ")),
            ("usable CPUs", "\(list(usableCPUs)) (\(Quantity.plural(usableCoreCount, "core")))"),
            ("usable memory", memoryNodes.isEmpty ? "no node" : "nodes \(list(memoryNodes))"),
        ]
        if let cpusBySpeed { lines.append(("fastest first", cpusBySpeed.map(list).joined(separator: "; "))) }
        if !isDescribed {
            let state = numaAvailable ? "available (libnuma)" : "not available: memory is not placed on nodes"
            lines.append(("NUMA", state))
        }
        return TextTable.lines(lines, indent: 16)
    }

    private var nodeTable: String {
        let usable = Set(usableCPUs)
        return TextTable(
            nodes,
            [
                .number("node") { "\($0.node)" }, .text("CPUs") { list($0.cpus) },
                .text("usable") { list($0.cpus.filter(usable.contains)) },
                .number("memory") { $0.bytes > 0 ? Quantity.bytes($0.bytes) : "none" },
            ] + nodes.indices.map { i in .number("to \(nodes[i].node)") { "\($0.distances[i])" } }
        ).rendered()
    }

    /// One paragraph per node and package. A plus sign joins the CPUs of one core.
    private var coreLines: String {
        let lineWidth = 100
        var text = ""
        var remainingCores = cores[...]
        while let first = remainingCores.first {
            let group = remainingCores.prefix { $0.node == first.node && $0.package == first.package }
            remainingCores = remainingCores[group.endIndex...]
            let package = first.package >= 0 ? ", package \(first.package)" : ""
            var line = "cores of node \(first.node)\(package):"
            for core in group {
                let cpus = core.cpus.map { "\($0)" }.joined(separator: "+")
                if line.count + cpus.count >= lineWidth {
                    text += line + "\n"
                    line = "   "
                }
                line += " " + cpus
            }
            text += line + "\n"
        }
        return text
    }

    private var cacheTable: String {
        if caches.isEmpty { return "caches: unknown\n" }
        func order(_ cache: Cache) -> (Int, String, Int, Int) {
            (cache.level, cache.type, cache.bytes, cache.cpus.count)
        }
        let equalCaches = Dictionary(grouping: caches) { "\(order($0))" }.values.sorted { order($0[0]) < order($1[0]) }
        return TextTable(
            equalCaches,
            [
                .text("cache") { "L\($0[0].level)" }, .text("type") { $0[0].type },
                .number("size") { $0[0].bytes > 0 ? Quantity.bytes($0[0].bytes) : "-" },
                .number("count") { "\($0.count)" }, .number("CPUs sharing one") { "\($0[0].cpus.count)" },
            ]
        ).rendered()
    }

    private func list(_ numbers: [Int]) -> String { numbers.isEmpty ? "none" : CPUList.format(numbers) }
}

extension Placement {
    /// A table of the workers. With `evidence`, it also shows the CPUs and memory nodes that the kernel reports.
    func text(evidence: [PlacementEvidence]?) -> String {
        @Sendable func cell(_ number: Int?) -> String { number.flatMap { $0 < 0 ? nil : "\($0)" } ?? "-" }
        var fields: [TableField<Worker>] = [
            .number("rank") { "\($0.rank)" }, .number("cpu") { cell($0.cpu) }, .number("core") { cell($0.core) },
            .number("package") { cell($0.package) }, .number("node") { cell($0.node) },
            .number("memory node") { cell($0.memoryNode) }, .number("replica") { "\($0.replica)" },
        ]
        if let evidence {
            fields += [
                .number("on cpu") { cell(evidence[$0.rank].cpu) },
                .text("allowed") { CPUList.format(evidence[$0.rank].affinity) },
                .number("page node") { cell(evidence[$0.rank].pageNode) },
            ]
        }
        return "placement \(rule) of \(Quantity.plural(workers.count, "worker")):\n"
            + TextTable(workers, fields).rendered(width: Terminal.shortWidth) + (evidence.map(verdict) ?? "")
    }

    /// A line that says how many pinned workers are really on their CPU and memory node.
    private func verdict(_ evidence: [PlacementEvidence]) -> String {
        let pinned = workers.filter { $0.cpu != nil }
        guard !pinned.isEmpty else { return "no worker is pinned; the kernel chooses the CPUs\n" }
        let onCPU = pinned.count { evidence[$0.rank].affinity == [$0.cpu] && evidence[$0.rank].cpu == $0.cpu }
        let onNode = pinned.count { evidence[$0.rank].pageNode == $0.memoryNode }
        let pages =
            evidence.contains { $0.pageNode != nil }
            ? "\(onNode) of \(pinned.count) use their memory node" : "the nodes of their memory are unknown"
        return "kernel report: \(onCPU) of \(pinned.count) workers run on their CPU, \(pages)\n"
    }
}
