// Says which vectors are written past the caches. Any thread may use it.

/// Stores that bypass the caches. They avoid reading the lines that they overwrite, and do not evict other data.
@_documentation(visibility: internal)
public enum StreamingStore {
    /// Vectors with at least this many floats are written past the caches. Their 8 MB exceed a core's share of the
    /// caches, so that little of them would still be cached when they are read.
    public static let leastCount = 2 << 20
}
