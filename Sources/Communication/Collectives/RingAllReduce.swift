// AllReduce on a ring, chunk by chunk (Example 1.3.3 of the book). For the compressed form, see eq. 3.3 and Figure 3.3.
//
// With N ranks and d elements, chunk c has the elements d c / N ..< d (c + 1) / N. There are 2 (N - 1) steps. In step
// k, rank n sends chunk n - k to rank n + 1 and receives chunk n - k - 1 from rank n - 1 (all mod N). In the first
// N - 1 steps it adds the received chunk to its own, and in the other steps it overwrites its own chunk. In total, a
// rank sends 2 (N - 1) / N times the vector.
//
// With compression each rank decodes the partial sum, adds its own chunk and encodes the result. So a chunk is
// compressed N times. The last message goes around the ring unchanged, and every rank decodes it, including the rank
// that encoded it. Each rank encodes each chunk once, so it keeps one codec state for each chunk.

internal import Kernels
public import Messaging

extension Communicator {
    /// Replaces every rank's vector by the sum of all: `reduceScatter`, then `allGather`.
    ///
    /// All ranks must pass vectors of the same length. The order of summation depends only on the rank and the element.
    ///
    /// - `rings`: the number of passes around the ring. Each pass handles one part of every chunk, so that a sum is
    ///   copied while it is still in a cache. It must be at least 1, and the same on every rank. Default: chosen from
    ///   the vector's size. On a modelled clock the default is 1, because more passes would change the modelled cost.
    public func ringAllReduce(_ vector: FloatVector, rings: Int? = nil) throws {
        let passes = unsafe rings ?? defaultPassCount(for: vector)
        precondition(passes > 0, "\(passes) rings")
        if count == 2 && sharesMemory { return try unsafe exchangeHalves(vector, passes: passes) }
        let steps = 0..<2 * (count - 1)
        if passes > 1 && count > 1 { try checkNeighbourLength(vector.count) }
        for pass in 0..<passes { try unsafe FloatPayload(vector, self).runRingSteps(steps, pass: pass, of: passes) }
        try completeAll()
    }

    /// The ring of two ranks that share memory. It sends no messages: after one rendezvous, each rank knows the address
    /// of the other's vector.
    private func exchangeHalves(_ vector: FloatVector, passes: Int) throws(FabricError) {
        let peer = 1 - rank
        // This rank sums one half of the vector's cache lines, and copies the sums of the other half from its peer.
        let summed = wholeLines(of: vector.count, for: peer)
        let copied = wholeLines(of: vector.count, for: rank)
        func combine(_ range: Range<Int>, of other: UnsafeRawPointer?, adding: Bool) {
            unsafe FloatVector(rebasing: vector[range]).take(
                other.map { unsafe $0 + 4 * range.lowerBound }, adding: adding)
        }
        let memory = UnsafeMutableRawBufferPointer(vector)
        let name: StaticString = "ring-allreduce"
        // Short vectors are exchanged as copies, once before the sum and once after it. Then a rank need not wait until
        // its peer has finished reading.
        let wasShort = try unsafe withCopies(of: memory, operation: name) { copyOf in
            unsafe combine(summed, of: copyOf(peer), adding: true)
        }
        if wasShort {
            _ = try unsafe withCopies(of: memory, operation: name) { copyOf in
                unsafe combine(copied, of: copyOf(peer), adding: false)
            }
        } else {
            // A long vector is read in the peer's memory. `show` and each `finish` wait for the peer.
            let shared = try unsafe show(memory, operation: name)
            let other = unsafe UnsafeRawPointer(shared.memory(of: peer).baseAddress)
            for pass in 0..<passes {
                unsafe combine(summed.part(pass, of: passes), of: other, adding: true)
                shared.finish()
                unsafe combine(copied.part(pass, of: passes), of: other, adding: false)
            }
            shared.finish()
        }
        countAsMessages(2 * passes, byteCount: 4 * vector.count)
    }

    /// The default number of passes around the ring. A vector that exceeds the caches takes several passes, each of
    /// which handles half a megabyte of every chunk. In measurements, several passes were 20% faster than one for
    /// vectors of 64 MB, but slower for 16 MB.
    private func defaultPassCount(for vector: FloatVector) -> Int {
        let bytes = 4 * vector.count
        let partBytes = 512 << 10
        let mostBytesInOnePass = 32 << 20
        guard sharesMemory, bytes > mostBytesInOnePass else { return 1 }
        return (bytes / count + partBytes - 1) / partBytes
    }

    /// Throws if the left neighbour's vector has a different length. The ring's own messages may not reveal the
    /// mismatch, because vectors of different lengths can have equally long chunks.
    private func checkNeighbourLength(_ elements: Int) throws(FabricError) {
        // The message has nine bytes, so it cannot be mistaken for a message of floats.
        var message = (Int64(elements), UInt8(0))
        let byteCount = 9
        try unsafe withUnsafeBytes(of: &message) { bytes throws(FabricError) in
            _ = try unsafe post(UnsafeRawBufferPointer(rebasing: bytes[..<byteCount]), to: right())
        }
        let found = try unsafe receive(byteCount: byteCount, from: left()) { unsafe $0.loadUnaligned(as: Int64.self) }
        if found == elements { return }
        let error = FabricError.lengthMismatch(
            from: left(), to: rank, foundBytes: 4 * Int(found), expectedBytes: 4 * elements)
        withdraw(because: error)
        throw error
    }

    /// Reduce-scatter, the first half of `ringAllReduce`. Afterwards, chunk n + 1 (mod N) of rank n's vector has the
    /// sum over all ranks, and its other chunks have partial sums.
    public func reduceScatter(_ vector: FloatVector) throws {
        try unsafe FloatPayload(vector, self).runRingSteps(0..<count - 1)
        try completeAll()
    }

    /// All-gather, the second half of `ringAllReduce`. It copies chunk n + 1 (mod N) of each rank n to all other ranks,
    /// so that all vectors are equal afterwards.
    public func allGather(_ vector: FloatVector) throws {
        try unsafe FloatPayload(vector, self).runRingSteps(count - 1..<2 * (count - 1))
        try completeAll()
    }
}

extension Payload {
    /// Runs the given steps of the ring. Steps 0 ..< N - 1 are the reduce-scatter, and the next N - 1 are the
    /// all-gather.
    ///
    /// Each chunk is divided into `passes` parts, and only part `pass` is processed. `pack` encodes and `unpack`
    /// decodes; without a codec they do nothing.
    func runRingSteps(_ steps: Range<Int>, pass: Int = 0, of passes: Int = 1) throws {
        let count = communicator.count
        if steps.isEmpty {
            // A single rank sends nothing, but a codec still compresses its vector once.
            try pack(whole)
            return try unpack(whole, as: .result)
        }
        let left = communicator.left()
        let right = communicator.right()
        // The messages that this rank posted in the last four steps of the reduce-scatter, indexed by step mod 4.
        var recentPosts = InlineArray<4, Communicator.Posted?>(repeating: nil)
        // The all-gather overwrites a chunk that this rank posted N - 1 steps ago, so the right neighbour must first
        // have read that message. With N > 4 that is guaranteed, because at most four messages can be unread. With
        // N = 2 it is guaranteed, because the neighbour reads before it sends. Only N = 3 and N = 4 need to wait.
        let mayBeUnread = count > 2 && count <= Communicator.messagesUnderWay
        // The number of the current chunk. It goes down, so each chunk ends where the previous one began.
        var index = communicator.left(by: steps.lowerBound)
        var start = elements * index / count
        var chunk = Chunk(range: (start..<elements * (index + 1) / count).part(pass, of: passes), site: index)
        for step in steps {
            let isGathering = step >= count - 1

            // Sends the current chunk to the right. After step N - 1 it is a finished sum, which travels on unchanged.
            if step < count { try pack(chunk) }
            let posted = try post(chunk, to: right)
            // Releases the previously received message only after posting, so that the right neighbour gets its chunk
            // as early as possible.
            if step > steps.lowerBound { try communicator.release(from: left) }
            // The rank that finishes a sum decodes its own message, to get the same values as all others.
            if step == count - 1 { try unpack(chunk, as: .result) }

            // Moves to the next lower chunk, which the left neighbour sends in this step.
            let end = index == 0 ? elements : start
            index = (index == 0 ? count : index) - 1
            start = elements * index / count
            chunk = Chunk(range: (start..<end).part(pass, of: passes), site: index)

            // Reduce-scatter: adds the neighbour's partial sum to this rank's chunk.
            if !isGathering {
                if mayBeUnread { recentPosts[step & 3] = posted }
                try receive(chunk, from: left, as: .term, releasing: false)
                continue
            }

            // All-gather: overwrites the chunk with the finished sum.
            let postingStep = step - (count - 1)
            if mayBeUnread, steps.contains(postingStep), let earlierPost = recentPosts[postingStep & 3] {
                try communicator.complete(earlierPost)
            }
            let isLast = step + 1 == steps.upperBound
            try receive(chunk, from: left, as: isLast ? .result : .passedResult, releasing: false)
        }
        try communicator.release(from: left)
    }
}

extension Range<Int> {
    /// Part `index` of this range, if it is cut into `count` parts of nearly equal length.
    @inline(__always) fileprivate func part(_ index: Int, of count: Int) -> Range<Int> {
        count == 1 ? self : dividedPart(index, of: count)
    }

    @inline(never) private func dividedPart(_ index: Int, of count: Int) -> Range<Int> {
        lowerBound + self.count * index / count..<lowerBound + self.count * (index + 1) / count
    }
}

// AllReduce on a ring without chunks (section 1.3.3 of the book).
//
// The whole vector travels from rank 0 to rank N - 1, and each rank adds its own. Then the sum goes around once more.
// This takes 2 (N - 1) messages of d elements, one after the other.

extension Communicator {
    /// Replaces every rank's vector by the sum of all. All ranks must call it with the same number of elements.
    public func ringAllReduceUnpartitioned(_ vector: FloatVector) throws(FabricError) {
        try unsafe FloatPayload(vector, self).passAroundRing()
    }
}

extension ExactPayload {
    func passAroundRing() throws(FabricError) {
        let rank = communicator.rank
        let last = communicator.count - 1
        guard last > 0 else { return }
        if rank > 0 { try receive(whole, from: communicator.left(), adding: true) }
        _ = try post(whole, to: communicator.right())
        if rank != last {
            // Waits until the neighbour has read the vector, because the sum will overwrite it. The wait costs no time:
            // the sum cannot arrive earlier.
            try communicator.completeAll()
            try receive(whole, from: communicator.left(), adding: false)
            // The sum stops at rank N - 2, because the last rank has computed it.
            if rank < last - 1 { _ = try post(whole, to: communicator.right()) }
        }
        try communicator.completeAll()
    }
}
