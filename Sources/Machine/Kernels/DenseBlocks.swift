// Copies and converts blocks of dense rows, for minibatches. Each worker thread runs these functions on its own
// memory.

internal import Platform

#if arch(x86_64)
    internal import KernelsAVX512
#endif

/// Copies the `count` rows whose indices are in `rows` into one contiguous block. Each has `width` floats. Source rows
/// begin `stride` floats apart.
package func gatherRows(
    into block: UnsafeMutablePointer<Float>, from source: UnsafePointer<Float>, stride: Int, width: Int,
    rows: UnsafePointer<Int>, count: Int
) {
    for i in 0..<count {
        // Prefetch the first 8 cache lines, of 16 floats each, of a later row. The rows are in random order, so the
        // hardware prefetcher would only start after these lines.
        if i + 2 < count {
            let later = unsafe source + rows[i + 2] * stride
            for line in Swift.stride(from: 0, to: min(width, 128), by: 16) { unsafe prefetchForReading(later + line) }
        }
        unsafe (block + i * width).update(from: source + rows[i] * stride, count: width)
    }
}

/// Like the function above, for rows of bytes. Each byte is divided by `divisor`.
package func gatherRows(
    into block: UnsafeMutablePointer<Float>, from source: UnsafePointer<UInt8>, divisor: Float, stride: Int, width: Int,
    rows: UnsafePointer<Int>, count: Int
) {
    for i in 0..<count {
        // Prefetch the first 16 cache lines, of 64 bytes each, of a later row.
        if i + 3 < count {
            let later = unsafe source + rows[i + 3] * stride
            for line in Swift.stride(from: 0, to: min(width, 1_024), by: 64) { unsafe prefetchForReading(later + line) }
        }
        unsafe expand(source + rows[i] * stride, divisor: divisor, into: block + i * width, count: width)
    }
}

/// target[j] = source[j] / divisor, rounded to the nearest float, for `count` bytes. The divisor is an integer from 1
/// to 255.
package func expand(
    _ source: UnsafePointer<UInt8>, divisor: Float, into target: UnsafeMutablePointer<Float>, count: Int
) {
    // The vector kernels take a multiple of 16 bytes. `WideKernels` is `LayerKernels` compiled for AVX-512.
    let bulkCount = count & ~15
    unsafe InstructionSet.bestForMatrices == .avx512
        ? WideKernels.expand(source, divisor: divisor, into: target, count: bulkCount)
        : LayerKernels.expand(source, divisor: divisor, into: target, count: bulkCount)
    for j in bulkCount..<count { unsafe target[j] = Float(source[j]) / divisor }
}

/// The sum of the squares of `count` bytes.
package func sumOfSquares(_ values: UnsafePointer<UInt8>, count: Int) -> UInt64 {
    var total: UInt64 = 0
    for start in stride(from: 0, to: count, by: 4_096) {
        // The sum of 4,096 squares is below 2^32.
        var sum: UInt32 = 0
        for j in start..<min(count, start + 4_096) { unsafe sum &+= UInt32(values[j]) &* UInt32(values[j]) }
        total += UInt64(sum)
    }
    return total
}

/// target[i] += scale * source[i] for `count` elements. The arrays must not overlap.
package func addScaled(
    into target: UnsafeMutablePointer<Float>, _ source: UnsafePointer<Float>, scale: Float, count: Int
) {
    for i in 0..<count { unsafe target[i] = target[i].addingProduct(scale, source[i]) }
}

/// target[i] += scale * source[i] in double precision, for `count` elements.
package func addScaled(
    into target: UnsafeMutablePointer<Double>, _ source: UnsafePointer<Float>, scale: Double, count: Int
) {
    for i in 0..<count { unsafe target[i] += scale * Double(source[i]) }
}
