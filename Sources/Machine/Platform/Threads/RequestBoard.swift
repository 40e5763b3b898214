// Holds the requests and the answers of a delegating lock. All its threads use one board.

public import CPlatformShims
public import Synchronization

/// What the holder of a delegating lock does.
@usableFromInline package protocol DelegatedWork {
    /// Takes the lock of the protected data, if it is free.
    func tryLock() -> Bool
    func unlock()
    /// Applies the request of a thread, and writes the answer. Returns the answer's size in bytes, at least 1.
    mutating func apply(_ request: UnsafeRawPointer, of rank: Int, answer: UnsafeMutableRawPointer) -> Int
}

/// Memory for one request and one answer of each thread. The thread that holds the lock, the server, answers all
/// requests in one sweep (see `DelegationTurn`).
///
/// Each request and answer has cache lines of its own, and begins with an 8-byte sequence number. So a waiting thread
/// polls a line that only its answer changes, and the cost of a request does not grow with the number of threads.
///
/// The server takes the threads in groups. It fetches all requests of a group, applies them, and then publishes all their
/// answers, so that the transfers of these cache lines overlap.
package final class RequestBoard: Sendable {
    private let threads, groupSize, requestStride, answerStride: Int
    private let memory: PageBuffer<UInt8>

    package init(threads: Int, requestBytes: Int, answerBytes: Int) throws(InputError) {
        self.threads = threads
        // Each has 8 bytes for its number, and is rounded up to a pair of cache lines.
        requestStride = (8 + requestBytes + 127) & ~127
        answerStride = (8 + answerBytes + 127) & ~127
        // A group has at most a quarter of the threads. While the server works on it, the others prepare requests.
        groupSize = max(1, min(8, threads / 4))
        // After the requests and answers comes what only the holder of the lock uses: the drafts of a group's answers,
        // the rank of the server (8 bytes), and a `Client` for each thread.
        let clientBytes = 24
        let bytes = threads.multiplied(by: requestStride + answerStride + clientBytes) + groupSize * answerStride + 8
        memory = try PageBuffer(count: bytes)
    }

    /// The board as one thread sees it. Each thread may call this once, and must keep the board alive.
    ///
    /// `pauses` is how long it waits for an answer before it takes over. It should exceed the time of a sweep.
    package func desk<Work>(of rank: Int, pauses: Int, _ work: Work) -> RequestDesk<Work> {
        let start = unsafe UnsafeMutableRawPointer(memory.pointer)
        let drafts = unsafe start + threads * (requestStride + answerStride)
        let state = unsafe drafts + groupSize * answerStride
        return unsafe RequestDesk(
            work: work, rank: rank, threads: threads, group: groupSize, pauses: pauses, start: start, drafts: drafts,
            requestBytes: requestStride, answerBytes: answerStride, serverRank: state.assumingMemoryBound(to: Int.self),
            clients: (state + 8).assumingMemoryBound(to: RequestDesk<Work>.Client.self))
    }
}

/// One thread's access to a `RequestBoard`.
@usableFromInline @safe package struct RequestDesk<Work: DelegatedWork>: DelegationMemory {
    /// What the server knows about a thread.
    @usableFromInline struct Client {
        @usableFromInline var servedCount: UInt64
        /// The length of an answer that is not published yet; 0 if there is none.
        @usableFromInline var draftBytes: Int
        /// Whether the thread had no request in the last sweep. The server then does not wait for it.
        @usableFromInline var isAbsent: Bool
    }

    /// How long the server waits for a thread whose turn it is. That keeps the order strict, as with a fair lock.
    @inlinable static var pausesForTurn: Int { 128 }
    /// How long it waits for a thread's first request. That thread may still be waking up.
    @inlinable static var pausesForStart: Int { 1 << 14 }
    /// Marks the number of a thread's last request if the thread has left for a while.
    @inlinable static var leftMark: UInt64 { 1 << 63 }

    @usableFromInline package var work: Work
    /// `group` is the size of a group, and `pauses` limits the wait for an answer.
    @usableFromInline let rank, threads, group, pauses: Int
    /// The start of the board, and the memory in which a group's answers are written before they are published.
    @usableFromInline let start, drafts: UnsafeMutableRawPointer
    /// These sizes include the sequence number and the padding.
    @usableFromInline let requestBytes, answerBytes: Int
    @usableFromInline let serverRank: UnsafeMutablePointer<Int>
    @usableFromInline let clients: UnsafeMutablePointer<Client>
    @usableFromInline var postedCount: UInt64 = 0
    /// The ranks of the group that this thread is serving.
    @usableFromInline var members = 0..<0

    /// Write the request here before it is posted. It is aligned to 8 bytes, like the answer.
    @inlinable package var request: UnsafeMutableRawPointer { unsafe UnsafeMutableRawPointer(requestNumber(rank)) + 8 }
    @inlinable package var answer: UnsafeRawPointer { unsafe UnsafeRawPointer(answerNumber(rank)) + 8 }

    @inlinable @inline(__always) func requestNumber(_ rank: Int) -> UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe (start + rank &* (requestBytes &+ answerBytes)).assumingMemoryBound(to: Atomic<UInt64>.self)
    }

    @inlinable @inline(__always) func answerNumber(_ rank: Int) -> UnsafeMutablePointer<Atomic<UInt64>> {
        unsafe (UnsafeMutableRawPointer(requestNumber(rank)) + requestBytes).assumingMemoryBound(
            to: Atomic<UInt64>.self)
    }

    @inlinable @inline(__always) package mutating func post() {
        postedCount &+= 1
        // Releases the request, and the reads of the last answer: pairs with the acquire in `awaitRequest`.
        unsafe requestNumber(rank).pointee.store(postedCount, ordering: .releasing)
    }

    /// Tells the server not to wait for this thread until its next request. It must have no open one.
    @inlinable package func leave() {
        // Relaxed: the mark publishes nothing.
        unsafe requestNumber(rank).pointee.store(postedCount | Self.leftMark, ordering: .relaxed)
    }

    @inlinable @inline(__always) package mutating func awaitAnswer() -> Bool {
        for _ in 0...pauses {
            // Acquires the answer, and the reads of the request: pairs with the release in `publishAnswers`.
            if unsafe answerNumber(rank).pointee.load(ordering: .acquiring) == postedCount { return true }
            relaxed_pause()
        }
        return false
    }

    @inlinable @inline(__always) package mutating func tryLock() -> Bool {
        if work.tryLock() { return true }
        // The holder may be waiting for this core.
        yieldProcessor()
        return false
    }

    @inlinable @inline(__always) package mutating func unlock() {
        publishAnswers()
        members = 0..<0
        work.unlock()
    }

    @inlinable package var server: Int {
        get { unsafe serverRank.pointee }
        set { unsafe serverRank.pointee = newValue }
    }

    @inlinable @inline(__always) package mutating func awaitRequest(of other: Int) -> Bool {
        let beginsNextGroup = other == members.upperBound
        if beginsNextGroup {
            publishAnswers()
            members = other..<min(threads, other &+ group)
            fetchRequests()
        }
        let client = unsafe clients + other
        let served = unsafe client.pointee.servedCount
        let patience = served == 0 ? Self.pausesForStart : Self.pausesForTurn
        var pausesLeft = unsafe client.pointee.isAbsent || other == rank ? 0 : patience
        while true {
            // Acquires the request: pairs with the release in `post`.
            let number = unsafe requestNumber(other).pointee.load(ordering: .acquiring)
            if number & ~Self.leftMark != served { break }
            if number != served { return false }
            if pausesLeft == 0 {
                unsafe client.pointee.isAbsent = true
                return false
            }
            pausesLeft &-= 1
            relaxed_pause()
        }
        return true
    }

    @inlinable @inline(__always) package mutating func serve(_ other: Int) {
        unsafe clients[other].draftBytes = unsafe work.apply(
            UnsafeRawPointer(requestNumber(other)) + 8, of: other, answer: draft(other))
        unsafe clients[other].servedCount &+= 1
        unsafe clients[other].isAbsent = false
    }

    @inlinable @inline(__always) func draft(_ member: Int) -> UnsafeMutableRawPointer {
        unsafe drafts + (member &- members.lowerBound) &* answerBytes
    }

    /// Loads the first three cache lines of the group's open requests. A line has 8 words.
    @inlinable @inline(__always) func fetchRequests() {
        for member in members {
            let words = unsafe requestNumber(member)
            // Acquires the request: pairs with the release in `post`.
            guard unsafe words.pointee.load(ordering: .acquiring) != clients[member].servedCount else { continue }
            _ = unsafe words[8].load(ordering: .acquiring)
            if requestBytes > 128 { _ = unsafe words[16].load(ordering: .acquiring) }
        }
    }

    @inlinable @inline(__always) func publishAnswers() {
        for member in members where unsafe clients[member].draftBytes > 0 {
            let number = unsafe answerNumber(member)
            unsafe (UnsafeMutableRawPointer(number) + 8).copyMemory(
                from: draft(member), byteCount: clients[member].draftBytes)
            unsafe clients[member].draftBytes = 0
            // Releases the answer: pairs with the acquire in `awaitAnswer`.
            unsafe number.pointee.store(clients[member].servedCount, ordering: .releasing)
        }
    }
}
