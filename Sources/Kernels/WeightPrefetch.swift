// Prefetches the weights that a later sparse row will read. Any thread may use it. A prefetch changes no result and
// never faults, so an index may lie beyond the model. `CoreCache.isExceeded(byParameters:)` says when it pays.

public import CPlatformShims

/// How many rows ahead a loop prefetches weights.
@inlinable package var weightPrefetchRows: Int { 2 }

/// Prefetches the weights of `count` features, in a model with one float for each feature.
@inlinable @inline(__always)
package func prefetchWeights(_ model: UnsafeRawPointer, _ indices: UnsafePointer<UInt32>, _ count: Int) {
    @inline(__always) func prefetch(_ k: Int) { unsafe relaxed_prefetch(model + 4 &* Int(indices[k])) }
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
///
/// Prefetches at most the first 256 bytes of a feature. From there on the processor's own prefetcher follows.
@inlinable @inline(__always)
package func prefetchWeights(_ model: UnsafeRawPointer, _ indices: UnsafePointer<UInt32>, _ count: Int, classes: Int) {
    let stride = 4 &* classes
    let last = min(stride, 256) &- 4
    for k in 0..<count {
        let weights = unsafe model + stride &* Int(indices[k])
        var offset = 0
        while offset < last {
            unsafe relaxed_prefetch(weights + offset)
            offset &+= 64
        }
        unsafe relaxed_prefetch(weights + last)
    }
}
