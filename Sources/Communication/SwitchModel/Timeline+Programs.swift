extension Timeline {
    /// Simulates one program per rank, from time 0 until all have ended.
    ///
    /// The rank with the smallest (time, rank) runs until it ends, waits or lets time pass. Messages reserve their
    /// ports in that order. With `keepingPassages: false`, only the ranks and the messages in flight take memory.
    /// `progress` is called occasionally with the number of messages posted so far.
    ///
    /// It is a programming error, which stops the process, if a rank waits for a message that is never sent.
    package init(
        running programs: some RankPrograms, cost: NetworkCost, keepingPassages: Bool = true,
        progress: (_ messages: Int) -> Void = { _ in }
    ) {
        self.init(ranks: programs.rankCount, cost: cost, runsPrograms: true)
        var ports = Switch(ranks: ranks, cost: cost)
        var ready = ReadyQueue(ranks: ranks)
        var pending = PendingMessages(ranks: ranks)
        var nextSteps = [Int](repeating: 0, count: ranks)
        let nobody = -1
        /// By rank: the sender whose message it waits for, and the time at which the wait began.
        var awaited = [Int](repeating: nobody, count: ranks)
        var waitStarts = [Double](repeating: 0, count: ranks)

        /// For each rank: the time at which its pending pulls will have arrived, and the arrival times of its posted
        /// pushes.
        var pullEnds = [Double](repeating: 0, count: ranks)
        var pushEnds = [[Double]](repeating: [], count: ranks)
        /// By rank: when its latest computation ends.
        var computationEnds = [Double](repeating: 0, count: ranks)

        while let next = ready.popFirst() {
            let now = next.time
            let rank = next.rank
            /// Reserves the ports for a message that is posted now, records it, and returns its arrival time.
            func transmit(from: Int, to: Int, megabytes: Double) -> Double {
                let reservation = ports.reserve(at: now, from: from, to: to, megabytes: megabytes)
                let posting = Posting(at: now, from: from, to: to, megabytes: megabytes)
                append(posting, reservation, keeping: keepingPassages)
                if messageCount.isMultiple(of: 65_536) { progress(messageCount) }
                return reservation.end
            }

            var step = nextSteps[rank]
            /// The time at which the rank continues; nil if it has ended or waits for a message that is not yet posted.
            var resumeTime: Double? = now
            // Runs operations until one of them takes time.
            while resumeTime == now {
                guard let operation = programs.operation(of: rank, at: step) else {
                    noteProgramEnd(at: now)
                    resumeTime = nil
                    break
                }
                step += 1
                switch operation {
                case .send(let to, let megabytes):
                    let end = transmit(from: rank, to: to, megabytes: megabytes)
                    if awaited[to] == rank {
                        awaited[to] = nobody
                        ready.push(.init(time: max(waitStarts[to], end), rank: to))
                    } else {
                        pending.append(from: rank, to: to, end: end)
                    }
                case .receive(let from):
                    if let end = pending.takeFirst(from: from, to: rank) {
                        resumeTime = max(now, end)
                    } else {
                        awaited[rank] = from
                        waitStarts[rank] = now
                        resumeTime = nil
                    }
                case .awaitSendPort:
                    resumeTime = max(now, ports.sendPortFree(of: rank))
                case .letPass(let megabytes):
                    resumeTime = now + cost.holdSeconds(megabytes: megabytes)
                case .compute(let seconds):
                    precondition(seconds >= 0, "rank \(rank) computes for \(seconds) s")
                    let start = programs.continuesComputation(of: rank, at: step - 1) ? computationEnds[rank] : now
                    let end = start + seconds
                    if keepingPassages && seconds > 0 { note(RankWork(rank: rank, start: start, end: end)) }
                    computationEnds[rank] = end
                    resumeTime = max(now, end)
                case .pull(let from, let megabytes):
                    resumeTime = transmit(from: from, to: rank, megabytes: megabytes)
                case .push(let to, let megabytes):
                    resumeTime = transmit(from: rank, to: to, megabytes: megabytes)
                case .beginPull(let from, let megabytes):
                    pullEnds[rank] = max(pullEnds[rank], transmit(from: from, to: rank, megabytes: megabytes))
                    resumeTime = max(now, ports.sendPortFree(of: from))
                case .awaitPulled:
                    resumeTime = max(now, pullEnds[rank])
                case .post(let to, let megabytes):
                    pushEnds[rank].append(transmit(from: rank, to: to, megabytes: megabytes))
                case .awaitPosted(let count):
                    pushEnds[rank].removeAll { $0 <= now }
                    let excess = pushEnds[rank].count - count
                    if excess > 0 {
                        resumeTime = pushEnds[rank][excess - 1]
                        pushEnds[rank].removeFirst(excess)
                    }
                }
            }
            nextSteps[rank] = step
            if let resumeTime { ready.push(.init(time: resumeTime, rank: rank)) }
        }
        for (rank, from) in awaited.enumerated() where from != nobody {
            preconditionFailure("rank \(rank) waits for a message that rank \(from) never sends")
        }
        sortByStart()
    }
}

/// Queues of arrival times for ordered pairs of ranks. Memory is proportional to the messages in flight.
///
/// The pairs are in an open-addressing hash table with linear probing. A pair is removed with its last message. Each
/// queue is a linked list in `nodes`.
struct PendingMessages {
    private struct Slot {
        /// The pair's number plus one; zero in a free slot.
        var key: UInt64 = 0
        /// The indices in `nodes` of the pair's oldest and newest message.
        var first: Int32 = 0
        var last: Int32 = 0
    }

    private struct Node {
        var end: Double
        /// The pair's next message, or the next free node; -1 at the end.
        var next: Int32
    }

    private let ranks: Int
    private var slots: [Slot]
    private var usedSlots = 0
    private var nodes: [Node] = []
    /// The head of the list of unused nodes; -1 if there is none.
    private var freeNode: Int32 = -1

    init(ranks: Int) {
        self.ranks = ranks
        slots = Array(repeating: Slot(), count: 64)
    }

    /// Adds a message whose last byte arrives at `end`.
    mutating func append(from: Int, to: Int, end: Double) {
        let node = newNode(end: end)
        let key = key(from: from, to: to)
        let slot = slot(of: key)
        if slots[slot].key == key {
            nodes[Int(slots[slot].last)].next = node
            slots[slot].last = node
        } else {
            slots[slot] = Slot(key: key, first: node, last: node)
            usedSlots += 1
            if 2 * usedSlots > slots.count { grow() }
        }
    }

    /// Removes the pair's oldest message and returns the time when all of it has arrived; nil if there is no message.
    mutating func takeFirst(from: Int, to: Int) -> Double? {
        let key = key(from: from, to: to)
        let slot = slot(of: key)
        guard slots[slot].key == key else { return nil }
        let index = slots[slot].first
        let node = nodes[Int(index)]
        if node.next < 0 { free(slot: slot) } else { slots[slot].first = node.next }
        nodes[Int(index)].next = freeNode
        freeNode = index
        return node.end
    }

    private mutating func newNode(end: Double) -> Int32 {
        guard freeNode >= 0 else {
            nodes.append(Node(end: end, next: -1))
            return Int32(nodes.count - 1)
        }
        let node = freeNode
        freeNode = nodes[Int(node)].next
        nodes[Int(node)] = Node(end: end, next: -1)
        return node
    }

    private func key(from: Int, to: Int) -> UInt64 { UInt64(from * ranks + to + 1) }

    /// The slot at which the probe for `key` starts, by Fibonacci hashing.
    private func home(of key: UInt64) -> Int {
        Int(truncatingIfNeeded: (key &* 0x9E37_79B9_7F4A_7C15) >> 32) & (slots.count - 1)
    }

    /// The slot of `key`, or the free slot where it would go.
    private func slot(of key: UInt64) -> Int {
        var slot = home(of: key)
        while slots[slot].key != 0, slots[slot].key != key { slot = (slot + 1) & (slots.count - 1) }
        return slot
    }

    /// Frees a slot and moves colliding entries back, so that no probe ends too early.
    private mutating func free(slot: Int) {
        let mask = slots.count - 1
        var hole = slot
        var probe = (slot + 1) & mask
        while slots[probe].key != 0 {
            // An entry may move back into the hole unless that would put it before its home slot.
            let distanceFromHome = (probe - home(of: slots[probe].key)) & mask
            let distanceFromHole = (probe - hole) & mask
            if distanceFromHome >= distanceFromHole {
                slots[hole] = slots[probe]
                hole = probe
            }
            probe = (probe + 1) & mask
        }
        slots[hole] = Slot()
        usedSlots -= 1
    }

    private mutating func grow() {
        let old = slots
        slots = Array(repeating: Slot(), count: 2 * old.count)
        for entry in old where entry.key != 0 { slots[slot(of: entry.key)] = entry }
    }
}
