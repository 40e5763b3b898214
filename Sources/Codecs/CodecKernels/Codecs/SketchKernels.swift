// Adds vectors to the table of a count sketch, and estimates their elements from it. The thread that uses the codec
// runs these functions.
//
// Eight hashes are computed at a time, but the elements are added to the table one by one, because no instruction
// scatters faster. Estimates are gathered row by row for a block of elements, and their medians are computed for eight
// elements at a time.

public import Kernels

/// The hashes of one row of a count sketch: 32 bits of a `DrawBits` give a column and a sign for every element.
///
/// The highest bit is the sign. The other 31 choose a column, each with probability 1 / width, accurate to 2^-31.
@usableFromInline @frozen package struct SketchHash: Sendable {
    @usableFromInline let bits: DrawBits
    @usableFromInline let width: UInt64

    /// The hashes of a row of a table. `row` is below 2^20, and `width`, the number of floats in a row, is at most
    /// 2^31.
    package init(seed: UInt64, step: UInt64, row: Int, width: Int) {
        bits = DrawBits(seed: seed, rank: 0, step: step, purpose: UInt32(row))
        self.width = UInt64(width)
    }

    @inline(__always) func column(_ word: UInt32) -> Int {
        Int(truncatingIfNeeded: (UInt64(word & 0x7FFF_FFFF) &* width) &>> 31)
    }

    /// `value`, negated if the element's sign is negative.
    @inline(__always) func signed(_ value: Float, _ word: UInt32) -> Float {
        Float(bitPattern: value.bitPattern ^ word & 0x8000_0000)
    }
}

/// row[column(i)] += sign(i) * vector[i] for `count` elements.
package func addToSketch(
    _ vector: UnsafePointer<Float>, count: Int, hash: SketchHash, row: UnsafeMutablePointer<Float>
) {
    var generator = hash.bits.cursor(at: 0)
    var i = 0
    while i < count {
        let words = generator.next()
        for lane in 0..<min(8, count &- i) {
            unsafe row[hash.column(words[lane])] += hash.signed(vector[i &+ lane], words[lane])
        }
        i &+= 8
    }
}

/// The number of elements that are estimated at a time.
package let sketchBlock = 256

/// estimates[i] = the median over the rows of sign(i) * row[column(i)], for the `count` <= `sketchBlock` elements from
/// `start` on. With an even number of rows, this is the mean of the two middle values.
///
/// - `start`: a multiple of 8.
/// - `table`: the rows, one after the other.
/// - `space`: room for `sketchBlock` floats for each row.
package func sketchEstimates(
    table: UnsafePointer<Float>, width: Int, hashes: UnsafeBufferPointer<SketchHash>, start: Int, count: Int,
    space: UnsafeMutablePointer<Float>, into estimates: UnsafeMutablePointer<Float>
) {
    let rows = hashes.count
    for r in 0..<rows {
        let hash = unsafe hashes[r]
        let row = unsafe table + r * width
        let target = unsafe space + r * sketchBlock
        // A block of 128 random bits serves 4 elements.
        var generator = hash.bits.cursor(at: UInt64(start / 4))
        var i = 0
        while i < count {
            let words = generator.next()
            for lane in 0..<8 {
                unsafe target[i &+ lane] = hash.signed(row[hash.column(words[lane])], words[lane])
            }
            i &+= 8
        }
    }
    var i = 0
    while i < count {
        let median = unsafe medianOfRows(UnsafeMutableRawPointer(space + i), rows: rows)
        if i &+ 8 <= count {
            unsafe store8(median, estimates, i)
        } else {
            for lane in 0..<(count &- i) { unsafe estimates[i &+ lane] = median[lane] }
        }
        i &+= 8
    }
}

/// The median over the rows for eight elements. The rows are `sketchBlock` floats apart, and insertion sort reorders
/// them in place.
@inline(__always)
private func medianOfRows(_ space: UnsafeMutableRawPointer, rows: Int) -> SIMD8<Float> {
    var r = 1
    while r < rows {
        var smaller = unsafe load8(space, r &* sketchBlock)
        var k = r
        while k > 0 {
            let other = unsafe load8(space, (k &- 1) &* sketchBlock)
            let isBelow = smaller .< other
            unsafe store8(smaller.replacing(with: other, where: isBelow), space, k &* sketchBlock)
            smaller = other.replacing(with: smaller, where: isBelow)
            k &-= 1
        }
        unsafe store8(smaller, space, 0)
        r &+= 1
    }
    let upper = unsafe load8(space, rows / 2 &* sketchBlock)
    guard rows % 2 == 0 else { return upper }
    let lower = unsafe load8(space, (rows / 2 &- 1) &* sketchBlock)
    // Halve before adding, because the sum of two finite floats may overflow.
    return lower * 0.5 + upper * 0.5
}

/// Returns the k-th largest magnitude among `count` finite floats. Also returns the number of ties: how many of the k
/// largest floats have exactly that magnitude.
///
/// Bit patterns are ordered like magnitudes, so a radix selection finds the result in three passes, with digits of 11,
/// 10 and 10 bits. `histogram` must have room for 2,048 counters, and 1 <= k <= count.
package func largestMagnitudes(
    _ values: UnsafePointer<Float>, count: Int, k: Int, histogram: UnsafeMutablePointer<UInt32>
) -> (threshold: Float, ties: Int) {
    // The digits found so far, and the rank of the wanted magnitude among the floats that begin with them.
    var prefix: UInt32 = 0
    var prefixMask: UInt32 = 0
    var rankInPrefix = k
    for (shift, radix) in [(20, 2_048), (10, 1_024), (0, 1_024)] as [(UInt32, Int)] {
        unsafe histogram.update(repeating: 0, count: radix)
        for i in 0..<count {
            let bits = unsafe values[i].bitPattern & 0x7FFF_FFFF
            if bits & prefixMask == prefix { unsafe histogram[Int(bits &>> shift) & (radix - 1)] += 1 }
        }
        var digit = radix - 1
        while unsafe Int(histogram[digit]) < rankInPrefix {
            unsafe rankInPrefix -= Int(histogram[digit])
            digit -= 1
        }
        prefix |= UInt32(digit) &<< shift
        prefixMask |= UInt32(radix - 1) &<< shift
    }
    return (Float(bitPattern: prefix), rankInPrefix)
}
