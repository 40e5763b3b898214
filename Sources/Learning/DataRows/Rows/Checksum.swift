// Computes checksums of arrays. Each worker thread processes blocks of its own.

internal import Platform

/// A 64-bit checksum of an array. It is the sum over the array's blocks, so workers can divide them in any way.
///
/// Each of eight lanes is combined with an 8-byte word by xor, and then multiplied by a constant. Both steps are
/// one-to-one in the word and in the lane, so a change in a single word always changes the checksum. It detects damage,
/// not forgery.
package enum Checksum {
    /// The number of bytes in a block. A block is small enough to be still in the processor's cache after it has been
    /// read.
    package static let blockBytes = 256 << 10

    /// The checksum of an array.
    package static func of(_ bytes: UnsafeRawBufferPointer) -> UInt64 {
        if bytes.count <= blockBytes { return unsafe bytes.isEmpty ? 0 : ofBlock(0, bytes) }
        let partSums = Blocks.map(of: bytes.count, length: 4 * blockBytes) { part in
            var sum: UInt64 = 0
            for begin in stride(from: part.lowerBound, to: part.upperBound, by: blockBytes) {
                let block = begin..<min(part.upperBound, begin + blockBytes)
                unsafe sum &+= ofBlock(begin / blockBytes, UnsafeRawBufferPointer(rebasing: bytes[block]))
            }
            return sum
        }
        return partSums.reduce(0, &+)
    }

    /// The contribution of block `number` to the checksum of its array.
    package static func ofBlock(_ number: Int, _ bytes: UnsafeRawBufferPointer) -> UInt64 {
        guard let base = bytes.baseAddress else { return 0 }
        let seed = UInt64(truncatingIfNeeded: number) &* factor
        let factors = SIMD4(repeating: factor)
        // Each product depends on the one before it in its lane, so two vectors keep the processor busier than one.
        var a = SIMD4(1, 2, 3, 4) &+ seed
        var b = SIMD4(5, 6, 7, 8) &+ seed
        var position = 0
        while position &+ 64 <= bytes.count {
            let words = unsafe base + position
            a = unsafe (a ^ words.loadUnaligned(as: SIMD4<UInt64>.self)) &* factors
            b = unsafe (b ^ words.loadUnaligned(fromByteOffset: 32, as: SIMD4<UInt64>.self)) &* factors
            position &+= 64
        }
        // Mix in the length, the bytes after the last full 64, and the eight lanes.
        var sum = UInt64(bytes.count)
        for k in position..<bytes.count { unsafe sum = (sum ^ UInt64(bytes[k])) &* factor }
        for lane in 0..<8 {
            // Multiplication carries bits only upwards: fold the high bits into the low ones.
            sum = (sum ^ (lane < 4 ? a[lane] : b[lane - 4])) &* factor
            sum ^= sum &>> 32
        }
        return sum
    }

    /// 2^64 divided by the golden ratio: an odd number with its set bits spread out.
    package static let factor: UInt64 = 0x9E37_79B9_7F4A_7C15
}

extension SparseDataset {
    /// A checksum of the rows and labels as they are used in training.
    package var checksum: UInt64 {
        unsafe Checksum.of(arrays: [
            UnsafeRawBufferPointer(UnsafeBufferPointer(start: rows.rowOffsets, count: rowCount + 1)),
            UnsafeRawBufferPointer(UnsafeBufferPointer(start: rows.indices, count: nonzeroCount)),
            UnsafeRawBufferPointer(UnsafeBufferPointer(start: rows.values, count: nonzeroCount)),
            UnsafeRawBufferPointer(UnsafeBufferPointer(start: rows.labels, count: rowCount)),
        ])
    }
}

extension DenseDataset {
    /// A checksum of the rows and labels as they are used in training.
    package var checksum: UInt64 {
        unsafe Checksum.of(arrays: [
            valueBytes,
            UnsafeRawBufferPointer(UnsafeBufferPointer(start: labelPointer, count: rowCount)),
        ])
    }

    /// The values as they are stored, whether they are standardised or not.
    var valueBytes: UnsafeRawBufferPointer {
        let start =
            switch unsafe values.numbers {
            case .bytes(let values, _): unsafe UnsafeRawPointer(values)
            case .floats(let values): unsafe UnsafeRawPointer(values)
            case .doubles(let values): unsafe UnsafeRawPointer(values)
            }
        return unsafe UnsafeRawBufferPointer(start: start, count: values.byteCount)
    }
}

extension RatingsDataset {
    /// A checksum of the ratings as they are used in training.
    package var checksum: UInt64 {
        unsafe Checksum.of(UnsafeRawBufferPointer(UnsafeBufferPointer(start: rows, count: rowCount)))
    }
}

extension Checksum {
    /// The checksum of several arrays in this order.
    fileprivate static func of(arrays: [UnsafeRawBufferPointer]) -> UInt64 {
        unsafe arrays.reduce(0) { unsafe ($0 ^ of($1)) &* factor }
    }
}
