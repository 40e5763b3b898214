// Decides from the machine's caches whether a loop should prefetch a model's weights. Any thread may ask.

/// The cache that a core has to itself.
package enum CoreCache {
    /// The size of the first CPU's second-level cache, or 1 MiB if the kernel does not report it.
    package static let bytes = bytes(among: SysfsReader(MachineFiles(root: "/")).caches(online: [0]))

    /// Whether a model of `parameters` floats is so large that prefetching its weights pays. Ask once, outside the loop.
    ///
    /// Prefetching takes a third more instructions. Rows use some features far more often than others, so a model that
    /// is only a little larger than the cache still has most of the weights that are used in it.
    package static func isExceeded(byParameters parameters: Int) -> Bool {
        parameters / 4 > bytes / MemoryLayout<Float>.stride
    }

    static func bytes(among caches: [Topology.Cache]) -> Int {
        caches.first { $0.level == 2 && $0.type != "Instruction" && $0.bytes > 0 }?.bytes ?? 1 << 20
    }
}
