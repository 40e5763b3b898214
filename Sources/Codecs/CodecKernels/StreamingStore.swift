// Defines the size from which vectors are written with non-temporal stores.

/// Non-temporal stores, which bypass the caches. They avoid reading the lines that they overwrite, and do not evict
/// other data.
package enum StreamingStore {
    /// Vectors of at least this many floats (8 MB) are written with non-temporal stores. They exceed a core's share of
    /// the caches, so little of them would still be cached when they are read.
    package static let leastCount = 2 << 20
}
