// Prefetches the weights that a later sparse row will read. A prefetch changes no result and never faults, so an index
// may lie beyond the model. `CoreCache.isExceeded(byParameters:)` says whether a model is large enough for prefetching
// to help.

public import CPlatformShims

/// How many rows ahead a loop prefetches weights.
@inlinable package var weightPrefetchRows: Int { 2 }

/// How a training step prefetches the weights of later rows. By default it does not.
@usableFromInline package struct WeightPrefetch: Sendable, Equatable {
    /// Whether the training loop tells the step about an upcoming row, so that the step can prefetch all weights of
    /// that row.
    @usableFromInline package var isByRow = false
    /// How many nonzeros ahead the step prefetches, if `isByRow` is false.
    @usableFromInline package var distance = 0
    /// Only rows that end before this nonzero look ahead, so that they stay within the data. With 0, no row does.
    @usableFromInline package var end = 0

    @inlinable package init() {}

    /// Prefetches whole rows, which works for any order of rows.
    package static var byRow: Self {
        var prefetch = Self()
        prefetch.isByRow = true
        return prefetch
    }

    /// Prefetches a fixed distance ahead, for rows that are mostly visited in storage order and have `nonzeros` in all.
    ///
    /// A step then interleaves its prefetches with its arithmetic. That is faster than `byRow`, because a core can have
    /// only about 12 cache misses in flight.
    package static func inStorageOrder(nonzeros: Int, distance: Int) -> Self {
        var prefetch = Self()
        prefetch.distance = distance
        prefetch.end = nonzeros - prefetch.distance + 1
        return prefetch
    }
}

/// Prefetches one weight of a model with one float for each feature.
@inlinable @inline(__always) package func prefetchWeight(_ model: UnsafeRawPointer, _ index: UInt32) {
    unsafe relaxed_prefetch(model + 4 &* Int(index))
}

/// Prefetches the weights of `count` features, in a model with one float for each feature.
@inlinable @inline(__always)
package func prefetchWeights(_ model: UnsafeRawPointer, _ indices: UnsafePointer<UInt32>, _ count: Int) {
    @inline(__always) func prefetch(_ k: Int) { unsafe prefetchWeight(model, indices[k]) }
    var k = 0
    while k &+ 4 <= count {
        prefetch(k)
        prefetch(k &+ 1)
        prefetch(k &+ 2)
        prefetch(k &+ 3)
        k &+= 4
    }
    while k < count {
        prefetch(k)
        k &+= 1
    }
}

/// Prefetches the weights of `count` features, in a model with `classes` adjacent floats for each feature.
@inlinable @inline(__always)
package func prefetchWeights(_ model: UnsafeRawPointer, _ indices: UnsafePointer<UInt32>, _ count: Int, classes: Int) {
    for k in 0..<count { unsafe prefetchWeights(model, of: indices[k], classes: classes) }
}

/// Prefetches the `classes` adjacent weights of one feature.
///
/// Prefetches at most the first 256 bytes. From there on the processor's own prefetcher follows.
@inlinable @inline(__always) package func prefetchWeights(_ model: UnsafeRawPointer, of feature: UInt32, classes: Int) {
    let weights = unsafe model + 4 &* classes &* Int(feature)
    let lastOffset = min(4 &* classes, 256) &- 4
    var offset = 0
    while offset < lastOffset {
        unsafe relaxed_prefetch(weights + offset)
        offset &+= 64  // one cache line
    }
    unsafe relaxed_prefetch(weights + lastOffset)
}
