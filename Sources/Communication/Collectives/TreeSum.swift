// Sums of many ranks' vectors in the order of the `RankTree`.
//
// Level 0 of that tree has the single ranks. Each higher level joins consecutive groups of the level below, and the top
// level has one group of all ranks. A group's first rank is its leader.

internal import Kernels
internal import Messaging

/// One rank's part in a sum of vectors that all ranks can read and write.
struct TreeSum {
    /// The number of floats that are summed at a time: few enough for their sums to stay in the first-level cache.
    private static var floatsPerBlock: Int { 1_024 }

    private let shared: MemoryRendezvous
    private let rank: Int
    private let rankCount: Int
    private let elements: Int

    /// Requires that all ranks have published their vectors of `elements` floats in `shared`.
    init(_ shared: MemoryRendezvous, rank: Int, count: Int, elements: Int) {
        self.shared = shared
        self.rank = rank
        rankCount = count
        self.elements = elements
    }

    /// Sums one vector from each of `ranks` ranks into `total`. `addTerm` must add the given rank's vector to a partial
    /// sum, or without `adding` copy it there. It is called in rank order.
    static func sum<Failure>(
        ranks: Int, into total: FloatVector,
        _ addTerm: (_ rank: Int, _ sum: FloatVector, _ adding: Bool) throws(Failure) -> Void
    ) throws(Failure) {
        let top = RankTree.top(ranks)
        // A partial sum for each level below the top.
        let spare = UnsafeMutablePointer<Float>.allocate(capacity: max(1, top * total.count))
        defer { unsafe spare.deallocate() }
        func sumGroup(_ group: Range<Int>, level: Int, into target: FloatVector) throws(Failure) {
            for leader in RankTree.parts(of: group, level: level) {
                let isFirst = leader == group.lowerBound
                if level == 1 {
                    try unsafe addTerm(leader, target, !isFirst)
                    continue
                }
                // The first subgroup is summed directly in `target`. The others are summed apart, and then added.
                let partialSum =
                    unsafe isFirst ? target : FloatVector(start: spare + (level - 1) * total.count, count: total.count)
                try unsafe sumGroup(
                    RankTree.group(of: leader, level: level - 1, count: ranks), level: level - 1, into: partialSum)
                if !isFirst { unsafe target.take(partialSum.baseAddress, adding: true) }
            }
        }
        try unsafe sumGroup(0..<ranks, level: top, into: total)
    }

    /// Sums in a single pass: each rank sums its share of all vectors, and writes the result to all of them. This needs
    /// the fewest waits.
    func reduceAtOnce() {
        let ownShare = shares(of: rank, level: RankTree.top(rankCount))[rank]
        unsafe forEachBlock(of: ownShare) { block, sum in
            unsafe Self.sum(ranks: rankCount, into: sum) { other, partialSum, adding in
                unsafe partialSum.take(floats(of: other) + block.lowerBound, adding: adding)
            }
            for other in 0..<rankCount {
                unsafe (floats(of: other) + block.lowerBound).update(from: sum.baseAddress!, count: sum.count)
            }
        }
        shared.finish()
    }

    /// Sums up the tree level by level, and copies the total back down. The ranks of a group each keep a share of the
    /// group's sum in their own vector. So only one vector's worth of data leaves each cache, node or socket.
    func reduceByLevels() {
        let top = RankTree.top(rankCount)
        // Up: this rank adds the subgroups' sums for its share, and stores the result in its own vector.
        for level in 1...top {
            if level > 1 { shared.waitForGroup(level: level) }
            unsafe forEachBlock(of: shares(of: rank, level: level)[rank]) { block, sum in
                unsafe forEachPiece(of: block, below: level) { piece, offset, isFirst in
                    unsafe FloatVector(start: sum.baseAddress! + offset, count: piece.count)
                        .take(piece.baseAddress, adding: !isFirst)
                }
                unsafe (floats(of: rank) + block.lowerBound).update(from: sum.baseAddress!, count: sum.count)
            }
        }
        // Down: this rank copies its share of the total to the ranks that hold those elements for the subgroups.
        for level in (1...top).reversed() {
            let ownShare = shares(of: rank, level: level)[rank]
            for start in stride(from: ownShare.lowerBound, to: ownShare.upperBound, by: Self.floatsPerBlock) {
                let total = unsafe floats(of: rank) + start
                let block = start..<min(ownShare.upperBound, start + Self.floatsPerBlock)
                unsafe forEachPiece(of: block, below: level) { piece, offset, _ in
                    if unsafe piece.baseAddress != total + offset { unsafe piece.take(total + offset, adding: false) }
                }
            }
            shared.waitForGroup(level: level)
        }
    }

    private func floats(of rank: Int) -> UnsafeMutablePointer<Float> {
        unsafe shared.memory(of: rank).baseAddress!.assumingMemoryBound(to: Float.self)
    }

    /// How the elements are divided among the ranks of `rank`'s group at `level`.
    private func shares(of rank: Int, level: Int) -> LineShares {
        LineShares(elements: elements, ranks: RankTree.group(of: rank, level: level, count: rankCount))
    }

    /// Calls `body` with consecutive blocks of `range`, and with a scratch buffer for the block's sum.
    @inline(__always) private func forEachBlock(of range: Range<Int>, _ body: (Range<Int>, _ sum: FloatVector) -> Void)
    {
        var scratch = InlineArray<1_024, Float>(repeating: 0)
        unsafe withUnsafeMutableBytes(of: &scratch) { bytes in
            for start in stride(from: range.lowerBound, to: range.upperBound, by: Self.floatsPerBlock) {
                let block = start..<min(range.upperBound, start + Self.floatsPerBlock)
                unsafe body(block, FloatVector(rebasing: bytes.assumingMemoryBound(to: Float.self)[..<block.count]))
            }
        }
    }

    /// Visits the memory that holds `block` of each subgroup's sum, for the subgroups of this rank's group at `level`.
    /// A block may be spread over several ranks, so `body` gets it in pieces. `offset` is a piece's position in the
    /// block, and `isFirst` is true for the first subgroup.
    @inline(__always) private func forEachPiece(
        of block: Range<Int>, below level: Int, _ body: (_ piece: FloatVector, _ offset: Int, _ isFirst: Bool) -> Void
    ) {
        let group = RankTree.group(of: rank, level: level, count: rankCount)
        for leader in RankTree.parts(of: group, level: level) {
            let shares = shares(of: leader, level: level - 1)
            var start = block.lowerBound
            while start < block.upperBound {
                let owner = shares.owner(of: start)
                let end = min(block.upperBound, shares[owner].upperBound)
                unsafe body(
                    FloatVector(start: floats(of: owner) + start, count: end - start), start - block.lowerBound,
                    leader == group.lowerBound)
                start = end
            }
        }
    }
}
