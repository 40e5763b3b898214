// AllReduce in which ranks read and write each other's memory directly. It shows how fast the other algorithms could be
// at best.
//
// Between two barriers, rank r adds chunk r of all vectors and writes the sum to all of them. Chunks are whole cache
// lines.
//
// For short vectors the barriers would take most of the time. So each rank publishes a copy and adds up all copies,
// which needs only one barrier. If there are more than eight ranks and they have their own cores, they sum along a tree
// instead: see `TreeSum`. All variants give the same bits.

internal import Kernels
public import Messaging

extension Communicator {
    /// Replaces every rank's vector by the sum of all. All ranks must call it with the same number of elements.
    ///
    /// The order of additions depends only on the rank numbers: groups of 8 ranks are added in the order of the ranks,
    /// then their sums in groups of 32, 64, 256 ranks and so on.
    ///
    /// Across processes it sends messages. On a modelled clock it throws `FabricError.needsNativeClock`.
    public func directAllReduce(_ vector: FloatVector) throws(FabricError) {
        if spansProcesses { return try unsafe sumChunksByMessages(vector) }
        let hasSeveralGroups = count > RankTree.span(1)
        if hasSeveralGroups { return try unsafe sumInGroups(vector) }
        // A short vector: every rank adds up the copies of all ranks.
        let wasShort = try unsafe withCopies(of: UnsafeMutableRawBufferPointer(vector), operation: "direct") { copyOf in
            guard let sum = vector.baseAddress else { return }
            if count == 2 {
                return unsafe add(
                    into: sum, from: copyOf(1 - rank).assumingMemoryBound(to: Float.self), count: vector.count)
            }
            unsafe Kernels.copy(into: sum, from: copyOf(0).assumingMemoryBound(to: Float.self), count: vector.count)
            for other in 1..<max(1, count) {
                unsafe add(into: sum, from: copyOf(other).assumingMemoryBound(to: Float.self), count: vector.count)
            }
        }
        if wasShort { return }
        // A long vector: `show` and `finish` are the two barriers. `addBoth` and `addAll` write the sum to every chunk.
        let ownRange = wholeLines(of: vector.count, for: rank)
        let start = ownRange.lowerBound
        let size = ownRange.count
        let shared = try unsafe show(UnsafeMutableRawBufferPointer(vector), operation: "direct")
        if size > 0 {
            func chunk(_ rank: Int) -> UnsafeMutablePointer<Float> {
                unsafe shared.memory(of: rank).baseAddress!.assumingMemoryBound(to: Float.self) + start
            }
            if count == 2 {
                unsafe addBoth(vector.baseAddress! + start, chunk(1 - rank), count: size)
            } else {
                unsafe withUnsafeTemporaryAllocation(of: UnsafeMutablePointer<Float>.self, capacity: count) { chunks in
                    for other in 0..<count { unsafe chunks.initializeElement(at: other, to: chunk(other)) }
                    unsafe addAll(UnsafeBufferPointer(chunks), count: size)
                }
            }
        }
        shared.finish()
    }

    /// `directAllReduce` for more than one group of ranks.
    @inline(never) private func sumInGroups(_ vector: FloatVector) throws(FabricError) {
        // If the ranks wait along a tree, they can sum a short vector during that wait.
        if synchronisesByTree, try unsafe sumAlongTree(vector) { return }
        let memory = UnsafeMutableRawBufferPointer(vector)
        let wasShort = try unsafe withCopies(of: memory, operation: "direct") { copyOf in
            unsafe TreeSum.sum(ranks: count, into: vector) { other, sum, adding in
                unsafe sum.take(copyOf(other), adding: adding)
            }
        }
        if wasShort { return }
        let sum = TreeSum(
            try unsafe show(memory, operation: "direct"), rank: rank, count: count, elements: vector.count)
        if synchronisesByTree { sum.reduceByLevels() } else { sum.reduceAtOnce() }
    }

    /// `directAllReduce` for ranks that share no memory. It sends messages like `multiServerAllReduce`, but keeps the
    /// order of additions of the shared-memory version.
    private func sumChunksByMessages(_ vector: FloatVector) throws(FabricError) {
        func chunk(_ rank: Int) -> FloatVector {
            unsafe FloatVector(rebasing: vector[vector.count * rank / count..<vector.count * (rank + 1) / count])
        }
        // Sends chunk r to rank r, and sums this rank's chunk.
        for distance in 1..<count { try unsafe lend(chunk(right(by: distance)), to: right(by: distance)) }
        let ownChunk = unsafe chunk(rank)
        let hasSeveralGroups = count > RankTree.span(1)
        if hasSeveralGroups {
            var buffer = [Float](repeating: 0, count: ownChunk.count)
            try unsafe buffer.withUnsafeMutableBufferPointer { total throws(FabricError) in
                try unsafe TreeSum.sum(ranks: count, into: total) { other, sum, adding throws(FabricError) in
                    if other == rank { return unsafe sum.take(ownChunk.baseAddress, adding: adding) }
                    try unsafe receive(into: sum, adding: adding, from: other)
                }
                unsafe ownChunk.take(total.baseAddress, adding: false)
            }
        } else {
            try unsafe sumInOrder(ownChunk)
        }
        try completeAll()
        // Sends that sum to all ranks, and receives theirs.
        for distance in 1..<count { try unsafe lend(ownChunk, to: right(by: distance)) }
        for distance in 1..<count {
            try unsafe receive(into: chunk(left(by: distance)), adding: false, from: left(by: distance))
        }
        try completeAll()
    }

    /// Receives this rank's chunk from every other rank, and sums all of them into `own` in rank order. For at most
    /// eight ranks.
    private func sumInOrder(_ own: FloatVector) throws(FabricError) {
        // Sums the lower ranks in a buffer first, to keep the order of additions. Ranks 0 and 1 need no buffer, because
        // a + b = b + a.
        if rank > 1 {
            var earlier = [Float](repeating: 0, count: own.count)
            try unsafe earlier.withUnsafeMutableBufferPointer { sum throws(FabricError) in
                for other in 0..<rank { try unsafe receive(into: sum, adding: other > 0, from: other) }
                unsafe own.take(sum.baseAddress, adding: true)
            }
        }
        let firstRemaining = rank > 1 ? rank : 0
        for other in firstRemaining..<count where other != rank {
            try unsafe receive(into: own, adding: true, from: other)
        }
    }

    /// The elements that `rank` sums in shared memory. The range consists of whole cache lines, to avoid false sharing
    /// between ranks.
    @inline(__always) func wholeLines(of elements: Int, for rank: Int) -> Range<Int> {
        LineShares(elements: elements, ranks: 0..<count)[rank]
    }
}

/// A division of a vector among some ranks, in whole cache lines.
struct LineShares {
    private let elements: Int
    private let firstRank: Int
    private let elementsPerRank: Int

    @inline(__always) init(elements: Int, ranks: Range<Int>) {
        self.elements = elements
        firstRank = ranks.lowerBound
        // Rounded up to 16 floats, which fill a cache line.
        elementsPerRank = ((elements + ranks.count - 1) / ranks.count + 15) & ~15
    }

    @inline(__always) subscript(rank: Int) -> Range<Int> {
        let start = min(elements, elementsPerRank * (rank - firstRank))
        return start..<min(elements, start + elementsPerRank)
    }

    @inline(__always) func owner(of element: Int) -> Int { firstRank + element / elementsPerRank }
}
