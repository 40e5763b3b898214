// Sums the workers' sparse vectors by any exact collective, without a pass over all elements. The thread of one rank
// uses an instance.

package import Kernels
package import Messaging

/// One rank's part in summing lists of nonzeros. All ranks get the same bits.
///
/// An entry of a list is an index and `width` consecutive floats. The lists follow the schedule of the dense
/// collective: a message has the nonzeros of the same chunks, and its receiver adds them to its own.
@safe package final class SparseSum {
    /// The size that a modelled clock charges for a message. Other clocks count the bytes of the list.
    package enum Price {
        /// Four bytes for each element of the chunks.
        case dense
        /// The size under the codec `nonzeros`. The messages are counted in this average's statistics.
        case nonzeros(CompressedAverage)
        /// The smaller of these two sizes, in a collective that cannot run codecs.
        case list
    }

    let elements: Int
    let price: Price
    /// The entries of each of the collective's chunks. An entry belongs to the chunk of its index.
    private(set) var chunks: [SparseVector]

    /// The initial lists of `chunks`, for `circulate`. They are unmanaged, because reference counting would keep the
    /// cache misses of receiving and of sending from overlapping.
    private let ringLists: [Unmanaged<SparseVector>]
    private let collective: SumCollective
    /// Whether lists are added by concatenating them. Otherwise they are sorted, and entries of equal index are merged.
    private let concatenates: Bool
    private let passesWholeLists: Bool
    /// The index after the last element of each chunk.
    private let chunkEnds: [Int]
    private var groupingScratch: [Int]
    private let sorter: SparseSorter
    /// This rank's entries, sorted by index or grouped by chunk.
    private let sorted: SparseVector
    private let result: SparseVector
    /// Receives a merged list, and is then swapped with the chunk.
    private var spare: SparseVector

    /// A sum over N `workers` of vectors with `elements` floats, at least N. Their entries have the given `width`.
    ///
    /// `isBetweenThreads` allows lists to be concatenated instead of merged, which is faster but rounds differently.
    /// Without it, MPI and the modelled clocks give the same bits.
    package init(
        by collective: SumCollective, elements: Int, width: Int, workers: Int, price: Price, isBetweenThreads: Bool
    ) {
        precondition(elements >= workers && elements <= UInt32.max, "\(elements) elements, \(workers) workers")
        self.collective = collective
        self.elements = elements
        self.price = price
        sorter = SparseSorter(elements: elements)
        sorted = SparseVector(width: width)
        // A wide entry can cross the border of a chunk. Prices that count a chunk's nonzeros need single floats.
        let sentWidth = if case .dense = price { width } else { 1 }
        result = SparseVector(width: sentWidth)
        spare = SparseVector(width: sentWidth)
        let chunkCount = collective.cutsVector ? workers : 1
        chunks = (0..<chunkCount).map { _ in SparseVector(width: sentWidth) }
        unsafe ringLists = chunks.map { unsafe .passUnretained($0) }
        chunkEnds = (1...chunkCount).map { elements * $0 / chunkCount }
        groupingScratch = chunkEnds
        concatenates = Self.concatenates(by: collective, width: width, isBetweenThreads: isBetweenThreads)
        passesWholeLists = Self.passesWholeLists(by: collective, width: width, isBetweenThreads: isBetweenThreads)
    }

    /// For single floats, merging takes longer than applying the repeated indices one by one. Recursive doubling must
    /// still merge, because two ranks must get the same list although they add in opposite orders.
    private static func concatenates(by collective: SumCollective, width: Int, isBetweenThreads: Bool) -> Bool {
        if case .flat(.recursiveDoubling) = collective { false } else { isBetweenThreads && width == 1 }
    }

    /// Whether the sum consists of the ranks' lists, one after the other. With the width 1, they are also unchanged.
    package static func passesWholeLists(by collective: SumCollective, width: Int, isBetweenThreads: Bool) -> Bool {
        switch collective {
        case .flat(.direct): true
        case .flat(.ring): concatenates(by: collective, width: width, isBetweenThreads: isBetweenThreads)
        default: false
        }
    }

    /// Gives the lists room for `workers` terms of this many `entries` each: see `SparseVector.allocate`.
    package func allocate(entries: Int, workers: Int) {
        sorted.allocate(entries: entries)
        result.allocate(entries: entries * workers)
        if case .flat(.direct) = collective { return }
        for chunk in chunks { chunk.allocate(entries: entries * workers / chunks.count) }
    }

    /// Returns the sum of all workers' lists, which is valid until the next call. A dedicated server's list is ignored.
    package func sum(_ own: SparseVector, over communicator: Communicator) throws -> SparseVector {
        guard passesWholeLists else { return try sumChunks(own, over: communicator) }
        result.removeAll()
        try unsafe sum(own, over: communicator) { unsafe result.append($0) }
        return result
    }

    /// Like `sum(_:over:)`, but calls `body` with the sum's entries, in parts that are valid only during the call. This
    /// avoids copying them.
    package func sum(_ own: SparseVector, over communicator: Communicator, _ body: (SparseEntries) -> Void) throws {
        guard passesWholeLists else { return unsafe body(try sumChunks(own, over: communicator).entries) }
        if case .flat(.direct) = collective {
            try unsafe readAllLists(own, over: communicator, body)
        } else {
            try unsafe circulate(own, over: communicator, body)
        }
    }

    private func sumChunks(_ own: SparseVector, over communicator: Communicator) throws -> SparseVector {
        communicator.unpriced { divide(own) }
        let payload = SparsePayload(sum: self, communicator: communicator)
        if case .nonzeros(let average) = price {
            try average.exchange(over: communicator) { try collective.run(payload) }
        } else {
            try collective.run(payload)
        }
        if chunks.count == 1 { return chunks[0] }
        communicator.unpriced {
            result.removeAll()
            for chunk in chunks { unsafe result.append(chunk.entries) }
        }
        return result
    }

    /// Replaces the entries of each chunk by those of `own` that belong to it.
    private func divide(_ own: SparseVector) {
        if concatenates {
            unsafe sorted.group(own.entries, byChunksEndingAt: chunkEnds, places: &groupingScratch)
        } else {
            unsafe sorter.sort(own.entries, into: sorted)
        }
        var entries = unsafe sorted.entries
        let needsSingleFloats = spare.width != own.width
        if needsSingleFloats {
            result.removeAll()
            unsafe result.append(splitting: entries)
            unsafe entries = result.entries
        }
        unsafe take(entries, into: 0..<chunks.count, adding: false)
    }

    /// The first element of a chunk. For the number of chunks, it is the end of the vector.
    private func start(ofChunk index: Int) -> Int { index == 0 ? 0 : chunkEnds[index - 1] }

    /// The chunks that make up some elements, which must begin and end at borders between chunks.
    func chunks(of range: Range<Int>) -> Range<Int> {
        // Chunk c starts at floor(elements * c / chunks.count). Rounding up inverts that.
        func chunk(at element: Int) -> Int { (element * chunks.count + elements - 1) / elements }
        return chunk(at: range.lowerBound)..<chunk(at: range.upperBound)
    }

    /// Adds the leading entries to the chunks in `range`, or without `adding` replaces the content of these chunks.
    /// Returns the remaining entries, which belong to other chunks. `entries` must be in the order of their chunks.
    @discardableResult func take(_ entries: SparseEntries, into range: Range<Int>, adding: Bool) -> SparseEntries {
        var rest = unsafe entries
        for index in range {
            let count = unsafe rest.countLeading(in: start(ofChunk: index)..<start(ofChunk: index + 1))
            if adding && !concatenates {
                unsafe spare.merge(chunks[index].entries, rest[0..<count])
                swap(&spare, &chunks[index])
            } else {
                if !adding { chunks[index].removeAll() }
                unsafe chunks[index].append(rest[0..<count])
            }
            unsafe rest = rest[count..<rest.count]
        }
        return unsafe rest
    }

    /// The ring for concatenated lists. Their sum is as long as its terms together, so a reduce-scatter would save
    /// nothing. Instead, each rank's whole list travels around the ring in N - 1 steps, and `ringLists[n]` stores that
    /// of rank n. The right neighbour's list arrives last and is not passed on, so it is read in place.
    private func circulate(_ own: SparseVector, over communicator: Communicator, _ body: (SparseEntries) -> Void) throws
    {
        var passed = unsafe own.entries
        for distance in 1..<communicator.count {
            try unsafe communicator.post(passed.bytes, to: communicator.right())
            if distance == communicator.count - 1 { break }
            let list = unsafe ringLists[communicator.left(by: distance)]
            unsafe passed = try communicator.receive(from: communicator.left()) { bytes in
                unsafe list._withUnsafeGuaranteedRef {
                    $0.removeAll()
                    unsafe $0.append(SparseEntries(bytes, width: own.width))
                    return unsafe $0.entries
                }
            }
        }
        for rank in 0..<communicator.count {
            if rank == communicator.rank {
                unsafe body(own.entries)
            } else if rank == communicator.right() {
                try unsafe communicator.receive(from: communicator.left()) {
                    unsafe body(SparseEntries($0, width: own.width))
                }
            } else {
                unsafe body(ringLists[rank]._withUnsafeGuaranteedRef { unsafe $0.entries })
            }
        }
        try communicator.completeAll()
    }

    /// The collective `direct`: each rank reads the lists of all others, in the order of the ranks.
    private func readAllLists(
        _ own: SparseVector, over communicator: Communicator, _ body: (SparseEntries) -> Void
    ) throws {
        if !concatenates { unsafe sorter.sort(own.entries, into: sorted) }
        let sent = unsafe concatenates ? own.entries : sorted.entries
        for distance in 1..<max(1, communicator.count) {
            try unsafe communicator.post(sent.bytes, to: communicator.right(by: distance))
        }
        for peer in 0..<communicator.count {
            if peer == communicator.rank {
                unsafe body(sent)
                continue
            }
            try unsafe communicator.receive(from: peer) { unsafe body(SparseEntries($0, width: own.width)) }
        }
        try communicator.completeAll()
    }
}
