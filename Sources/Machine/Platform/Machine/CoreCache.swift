// Decides from the machine's caches whether a loop should prefetch a model's weights.

/// The cache that a core has to itself.
package enum CoreCache {
    /// The size of the first CPU's second-level cache, or 1 MiB if the kernel does not report it.
    package static let bytes = bytes(among: SysfsReader(MachineFiles(root: "/")).caches(online: [0]))

    /// Whether a model of `parameters` floats exceeds this cache, so that prefetching its weights pays. Call this once,
    /// outside the loop.
    ///
    /// The last-level cache is ignored. That cache is so slow that prefetching pays even for a model that fits into it.
    package static func isExceeded(byParameters parameters: Int) -> Bool {
        parameters > bytes / MemoryLayout<Float>.stride
    }

    static func bytes(among caches: [Topology.Cache]) -> Int {
        caches.first { $0.level == 2 && $0.type != "Instruction" && $0.bytes > 0 }?.bytes ?? 1 << 20
    }
}
