// Hands each entry of the workers' sparse gradients ("lists") to the rank that owns its cache line of the model. All
// threads of a run share one instance.

package import Kernels
package import Messaging
package import Platform

/// A reduce-scatter of lists between threads that share one model. Each rank receives the entries of all ranks for the
/// cache lines that it owns. So its work in a step does not grow with N, and no two ranks change the same parameter.
@safe package final class OwnerBoard: @unchecked Sendable {
    // Sendable: a rank writes its list, address and starts only before a barrier, and the others read them after it.

    package let owners: LineOwners
    private let width: Int
    /// Each rank's entries, in the order of their owners.
    private let lists: [SparseVector]
    /// The address of each list. Readers use this copy, because the list object changes in every step.
    private let addresses: PageBuffer<UInt>
    /// For each rank, the N + 1 positions at which its list passes from one owner to the next.
    private let starts: PageBuffer<UInt32>
    /// Each rank's scratch space for counting, laid out like `starts`.
    private let scratch: PageBuffer<UInt32>
    /// The distance between two ranks in `starts`: N + 1, rounded up to the 32 numbers that fill a pair of cache lines.
    private let stride: Int

    /// A board for lists whose entries have `width` floats.
    package init(ranks: Int, width: Int) throws(InputError) {
        owners = LineOwners(count: ranks)
        self.width = width
        lists = (0..<ranks).map { _ in SparseVector(width: width) }
        addresses = try PageBuffer(count: ranks)
        stride = (ranks + 32) & ~31
        starts = try PageBuffer(count: ranks.multiplied(by: stride))
        scratch = try PageBuffer(count: starts.count)
    }

    /// Call this on the thread of `rank` before the run: see `SparseVector.allocate`.
    package func allocate(entries: Int, of rank: Int) { lists[rank].allocate(entries: entries) }

    /// Replaces `owned` by this rank's entries of all ranks' lists, in the order of the ranks.
    ///
    /// All ranks must pass a barrier between two calls.
    package func scatter(_ ownList: SparseVector, into owned: SparseVector, over communicator: Communicator)
        throws(FabricError)
    {
        let rank = communicator.rank
        let list = lists[rank]
        unsafe owners.group(
            ownList.entries, into: list, starts: starts.pointer + rank &* stride,
            places: scratch.pointer + rank &* stride)
        let address = unsafe UInt(bitPattern: list.entries.bytes.baseAddress)
        // Writes only a changed address, because a write takes the cache line away from all readers.
        if unsafe addresses.pointer[rank] != address { unsafe addresses.pointer[rank] = address }
        try communicator.barrier()

        // Prefetches the starts and each part's first four lines, so that their transfers from other cores overlap.
        let peers = 0..<owners.count
        for peer in peers { unsafe prefetchForReading(starts.pointer + (peer &* stride &+ rank)) }
        for peer in peers {
            let bytes = unsafe part(of: peer, for: rank)
            for offset in Swift.stride(from: 0, to: min(bytes.count, 256), by: 64) {
                unsafe prefetchForReading(bytes.baseAddress! + offset)
            }
        }
        owned.removeAll()
        for peer in peers { unsafe owned.append(SparseEntries(part(of: peer, for: rank), width: width)) }
        unsafe communicator.countAsMessages(
            peers.count - 1, byteCount: owned.entries.bytes.count - part(of: rank, for: rank).count)
    }

    /// The entries in the list of `peer` that belong to `owner`.
    @inline(__always) private func part(of peer: Int, for owner: Int) -> UnsafeRawBufferPointer {
        let bounds = unsafe starts.pointer + (peer &* stride &+ owner)
        let entryBytes = 4 &* (width &+ 1)  // `width` floats and a 32-bit index
        let first = unsafe UnsafeRawPointer(bitPattern: addresses.pointer[peer])! + Int(bounds[0]) &* entryBytes
        return unsafe UnsafeRawBufferPointer(start: first, count: Int(bounds[1] &- bounds[0]) &* entryBytes)
    }
}
