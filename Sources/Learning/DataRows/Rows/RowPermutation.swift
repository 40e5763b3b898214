// Computes a random order of rows, so that it need not be stored.

internal import Kernels

/// A random permutation of the rows 0 ..< count. It takes no memory and can be inverted, so workers can share the work
/// of applying it.
///
/// From 2^16 rows on, groups of four adjacent rows stay together. Copying a group is almost as fast as copying one
/// row, and any 64 consecutive positions still mix 16 groups. Rows after the last whole group keep their position.
///
/// A Feistel network (Luby and Rackoff 1988) permutes the cells of a nearly square table with at least one cell per
/// group. In the rare case that the result is a spare cell, the network is applied again until the result is a group.
package struct RowPermutation: Sendable, Equatable {
    package let count: Int
    /// The number of adjacent rows that stay together. It is a power of 2, and `shift` is its logarithm.
    package var groupLength: Int { 1 << shift }
    private let shift: Int
    /// The number of whole groups.
    private let groups: Int
    /// The size of the table that the Feistel network permutes. Each round shifts a cell along one axis by a hash of
    /// its position on the other axis.
    private let height: UInt32
    private let width: UInt32
    /// One key for each of the six rounds. The last two are unused.
    private let keys: SIMD8<UInt64>

    /// The permutation of `count` rows for `seed`. A worker that does not share the rows with others also passes its
    /// rank.
    package init(count: Int, seed: UInt64, rank: Int = 0) {
        self.count = count
        shift = count < 1 << 16 ? 0 : 2
        groups = count >> shift
        width = UInt32(max(1, Double(groups).squareRoot().rounded(.up)))
        height = UInt32(max(1, (groups + Int(width) - 1) / Int(width)))
        var stream = RandomStream(seed: seed, for: .rowPermutation, rank: UInt32(rank))
        keys = SIMD8((0..<8).map { _ in stream.next() })
    }

    /// The row at a position of the random order.
    package subscript(place: Int) -> Int {
        var cell = UInt32(truncatingIfNeeded: place &>> shift)
        if cell >= groups { return place }
        repeat {
            var (y, x) = (cell / width, cell % width)
            for round in stride(from: 0, to: 6, by: 2) {
                y = Self.sum(y, Self.hash(x, keys[round], below: height), below: height)
                x = Self.sum(x, Self.hash(y, keys[round + 1], below: width), below: width)
            }
            cell = y &* width &+ x
        } while cell >= groups
        let offsetInGroup = place & (groupLength &- 1)
        return (Int(cell) &<< shift) | offsetInGroup
    }

    /// The position of a row in the random order. It undoes the rounds of the subscript, last one first: adding
    /// `width - hash` subtracts the hash modulo `width`.
    package func place(ofRow row: Int) -> Int {
        var cell = UInt32(truncatingIfNeeded: row &>> shift)
        if cell >= groups { return row }
        repeat {
            var (y, x) = (cell / width, cell % width)
            for round in stride(from: 4, through: 0, by: -2) {
                x = Self.sum(x, width &- Self.hash(y, keys[round + 1], below: width), below: width)
                y = Self.sum(y, height &- Self.hash(x, keys[round], below: height), below: height)
            }
            cell = y &* width &+ x
        } while cell >= groups
        let offsetInGroup = row & (groupLength &- 1)
        return (Int(cell) &<< shift) | offsetInGroup
    }

    /// Returns (`a` + `b`) modulo `limit`. It requires `a` < `limit` and `b` <= `limit`, with both at most 2^16.
    @inline(__always) private static func sum(_ a: UInt32, _ b: UInt32, below limit: UInt32) -> UInt32 {
        let sum = a &+ b
        return sum >= limit ? sum &- limit : sum
    }

    /// Hashes `x` to a number below `limit`. It uses the high bits of a product, because they depend on all bits of
    /// both factors.
    @inline(__always) private static func hash(_ x: UInt32, _ key: UInt64, below limit: UInt32) -> UInt32 {
        let z = (UInt64(x) &+ (key &>> 32)) &* (key | 1)
        let mixed = (z ^ (z &>> 29)) &* 0x9E37_79B9_7F4A_7C15
        return UInt32(truncatingIfNeeded: ((mixed &>> 32) &* UInt64(limit)) &>> 32)
    }
}
