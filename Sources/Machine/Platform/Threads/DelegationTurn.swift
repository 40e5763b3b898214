// States the protocol of the delegating lock, one access to shared memory at a time.

/// The memory that the threads of a delegating lock share, as one thread sees it.
@usableFromInline package protocol DelegationMemory {
    /// Publishes the request of this thread.
    mutating func post()
    /// Waits for the answer to this thread's request. Returns false if it takes too long.
    mutating func awaitAnswer() -> Bool
    mutating func tryLock() -> Bool
    mutating func unlock()

    // The rest is used only under the lock.

    /// The rank of the thread that has most recently become the server (see `DelegationTurn`).
    var server: Int { get set }
    /// Whether a thread has an open request. It may wait for a moment.
    mutating func awaitRequest(of rank: Int) -> Bool
    /// Applies the open request of a thread. Its answer is published before the lock is released.
    mutating func serve(_ rank: Int)
}

/// One thread's state in a lock whose holder works for all. The protected data then stay in the cache of one core.
///
/// Each thread posts a request and waits for the answer. One of them, the server, then takes the lock and answers all
/// requests in the order of the ranks, its own among them. It holds the lock only for that sweep. So if it is slow or has
/// ended, a waiting thread can take over.
///
/// The protocol is a state machine, so that a test can enumerate the interleavings of the very code that runs.
@usableFromInline package struct DelegationTurn: Hashable, Sendable {
    @usableFromInline enum Phase: Hashable, Sendable {
        case posting, waiting, locking, sweeping, unlocking
    }

    @usableFromInline let rank, threads: Int
    @usableFromInline var phase = Phase.posting
    @usableFromInline var isServer: Bool
    /// The thread that the sweep visits next.
    @usableFromInline var next = 0

    /// Thread 0 is the first server.
    package init(rank: Int, of threads: Int) {
        self.rank = rank
        self.threads = threads
        isServer = rank == 0
    }

    /// Posts a request, and returns when it has its answer.
    @inlinable @inline(__always) package mutating func request(_ memory: inout some DelegationMemory) {
        // On a copy, the compiler can turn the phases into plain jumps.
        var turn = self
        turn.phase = .posting
        while !turn.advance(&memory) {}
        self = turn
    }

    /// If this thread is the server, answers the open requests without posting one. Call it before the thread stays
    /// away. The others would otherwise wait until one of them takes over.
    @inlinable package mutating func serveRest(_ memory: inout some DelegationMemory) {
        guard isServer else { return }
        phase = .locking
        while !advance(&memory) {}
    }

    /// Makes the next move. Returns true if the request has its answer, so that the next move posts a new one.
    @inlinable @inline(__always) package mutating func advance(_ memory: inout some DelegationMemory) -> Bool {
        switch phase {
        case .posting:
            memory.post()
            phase = isServer ? .locking : .waiting
        case .waiting:
            phase = memory.awaitAnswer() ? .posting : .locking
        case .locking where memory.tryLock():
            // A thread whose wait has timed out takes over. A server that was replaced makes this sweep its last.
            let takesOver = !isServer
            isServer = takesOver || memory.server == rank
            if isServer { memory.server = rank }
            phase = .sweeping
        case .locking:
            // Another thread holds the lock. This thread waits for an answer, and tries again if none comes.
            isServer = false
            phase = .waiting
        case .sweeping:
            if memory.awaitRequest(of: next) { memory.serve(next) }
            next = next &+ 1 == threads ? 0 : next &+ 1
            if next == 0 { phase = .unlocking }
        case .unlocking:
            memory.unlock()
            phase = .posting
        }
        return phase == .posting
    }
}
