// Adds vectors to the table of a count sketch, and estimates their elements from it. The thread that uses the codec
// runs these functions.
//
// The work is done in blocks. Vector instructions first compute the hashes of a whole block. Its elements are then added
// to the table, or fetched from it, one by one, because no instruction scatters or gathers faster. Medians are computed
// for eight elements at a time.

internal import CPlatformShims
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

    /// The columns of eight elements: (the low 31 bits of a word) * `width` / 2^31.
    @inline(__always) func columns(_ words: SIMD8<UInt32>) -> SIMD8<UInt32> {
        // Doubling drops the sign. A column is then the upper half of a 64-bit product.
        let pairs = unsafe unsafeBitCast(words &+ words, to: SIMD4<UInt64>.self)
        let factor = SIMD4(repeating: width & 0xFFFF_FFFF)
        let even = (pairs & 0xFFFF_FFFF) &* factor
        let odd = (pairs &>> 32) &* factor
        return unsafe unsafeBitCast(even &>> 32 | odd & 0xFFFF_FFFF_0000_0000, to: SIMD8<UInt32>.self)
    }

    /// `values`, negated where the element's sign is negative.
    @inline(__always) func signed(_ values: SIMD8<Float>, _ words: SIMD8<UInt32>) -> SIMD8<Float> {
        let bits = unsafe unsafeBitCast(values, to: SIMD8<UInt32>.self)
        return unsafe unsafeBitCast(bits ^ words & 0x8000_0000, to: SIMD8<Float>.self)
    }
}

/// The number of elements in a block.
package let sketchBlock = 256

/// Calls `body` with room for two vectors for each group of eight elements in a block.
@inline(__always) private func withBlockSpace(
    _ body: (_ columns: UnsafeMutablePointer<SIMD8<UInt32>>, _ other: UnsafeMutableRawPointer) -> Void
) {
    let groups = sketchBlock / 8
    unsafe withUnsafeTemporaryAllocation(byteCount: 32 * groups, alignment: 16) { columns in
        unsafe withUnsafeTemporaryAllocation(byteCount: 32 * groups, alignment: 16) { other in
            unsafe body(columns.baseAddress!.bindMemory(to: SIMD8<UInt32>.self, capacity: groups), other.baseAddress!)
        }
    }
}

/// row[column(i)] += sign(i) * vector[i] for `count` elements.
package func addToSketch(
    _ vector: UnsafePointer<Float>, count: Int, hash: SketchHash, row: UnsafeMutablePointer<Float>
) {
    var generator = hash.bits.cursor(at: 0)
    let inWholeGroups = count & ~7
    unsafe withBlockSpace { columns, space in
        let values = unsafe space.assumingMemoryBound(to: Float.self)
        for start in stride(from: 0, to: inWholeGroups, by: sketchBlock) {
            let groups = min(sketchBlock, inWholeGroups &- start) / 8
            for group in 0..<groups {
                let words = generator.next()
                unsafe columns[group] = hash.columns(words)
                unsafe store8(hash.signed(load8(vector, start &+ 8 &* group), words), space, 8 &* group)
            }
            for group in 0..<groups {
                // Loads all eight columns before the first store, because loads may have to wait for earlier stores.
                let pairs = unsafe UnsafeRawPointer(columns + group).load(as: (UInt64, UInt64, UInt64, UInt64).self)
                @inline(__always) func add(_ pair: UInt64, _ lane: Int) {
                    unsafe row[Int(pair & 0xFFFF_FFFF)] += values[8 &* group &+ lane]
                    unsafe row[Int(pair &>> 32)] += values[8 &* group &+ lane &+ 1]
                }
                add(pairs.0, 0)
                add(pairs.1, 2)
                add(pairs.2, 4)
                add(pairs.3, 6)
            }
        }
    }
    let words = generator.next()
    let columns = hash.columns(words)
    let signs = hash.signed(SIMD8(repeating: 1), words)
    for lane in 0..<count - inWholeGroups {
        unsafe row[Int(columns[lane])] += signs[lane] * vector[inWholeGroups + lane]
    }
}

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
    let groups = (count + 7) / 8
    unsafe withBlockSpace { columns, signSpace in
        let signs = unsafe signSpace.assumingMemoryBound(to: SIMD8<UInt32>.self)
        let singleColumns = UnsafeRawPointer(columns)
        for r in 0..<rows {
            let hash = unsafe hashes[r]
            let row = unsafe table + r * width
            // A block of 128 random bits serves 4 elements.
            var generator = hash.bits.cursor(at: UInt64(start / 4))
            for group in 0..<groups {
                let words = generator.next()
                unsafe columns[group] = hash.columns(words)
                unsafe signs[group] = words
            }
            for group in 0..<groups {
                var found = SIMD8<Float>()
                for lane in 0..<8 {
                    let offset = 4 &* (8 &* group &+ lane)
                    found[lane] = unsafe row[Int(singleColumns.load(fromByteOffset: offset, as: UInt32.self))]
                }
                unsafe store8(hash.signed(found, signs[group]), space, r &* sketchBlock &+ 8 &* group)
            }
        }
    }
    for i in stride(from: 0, to: count, by: 8) {
        let floats = unsafe UnsafeMutableRawPointer(space + i)
        // The default number of rows gets its own copy, which the compiler unrolls.
        let median = unsafe rows == 5 ? medianOfRows(floats, rows: 5) : medianOfRows(floats, rows: rows)
        if i &+ 8 <= count {
            unsafe store8(median, estimates, i)
        } else {
            for lane in 0..<(count &- i) { unsafe estimates[i &+ lane] = median[lane] }
        }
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
            unsafe store8(relaxed_max8(other, smaller), space, k &* sketchBlock)
            smaller = relaxed_min8(smaller, other)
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
