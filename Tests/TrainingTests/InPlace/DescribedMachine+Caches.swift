import TestSupport

extension DescribedMachine {
    /// One socket, whose last-level caches have `perCache` cores each and the given `size`.
    static func cores(_ count: Int, perCache: Int, size: String = "32M") throws -> DescribedMachine {
        let machine = try DescribedMachine()
        try machine.write("sys/devices/system/cpu/online", "0-\(count - 1)")
        for cpu in 0..<count {
            try machine.cpu(cpu, package: 0, core: cpu, siblings: "\(cpu)")
            let first = cpu / perCache * perCache
            let sharers = "\(first)-\(first + perCache - 1)"
            for (name, text) in [("level", "3"), ("type", "Unified"), ("size", size), ("shared_cpu_list", sharers)] {
                try machine.write("sys/devices/system/cpu/cpu\(cpu)/cache/index0/\(name)", text)
            }
        }
        try machine.node(0, cpus: "0-\(count - 1)", distances: [10], kilobytes: 1 << 20)
        return machine
    }
}
