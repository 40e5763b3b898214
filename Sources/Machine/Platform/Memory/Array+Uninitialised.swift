// Builds an array without first filling it. Any thread may use this code.

extension Array {
    /// Makes room for `capacity` elements. `fill` initialises the first ones, and sets `count` to their number. It is
    /// not called for a capacity of 0.
    ///
    /// Use this instead of the standard library's initialiser. That one writes the count of an empty array, too. All
    /// empty arrays share one buffer, so that write is a data race.
    @inlinable @inline(__always) package init(
        uninitialised capacity: Int,
        _ fill: (_ buffer: inout UnsafeMutableBufferPointer<Element>, _ count: inout Int) -> Void
    ) {
        self = unsafe capacity == 0 ? [] : Array(unsafeUninitializedCapacity: capacity, initializingWith: fill)
    }
}
