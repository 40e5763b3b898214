public import Messaging

/// The peers with which a rank exchanges vectors in one round, in the order in which it sends and receives.
public struct NeighbourRound: Sendable {
    /// The target of each time slot; nil if the rank idles for that slot.
    @usableFromInline let targets: [Int?]
    /// The peers in the order of receiving. `place` is a peer's index in the list of sources that the caller gave.
    @usableFromInline let sources: [(place: Int, peer: Int)]
    /// Whether the rank must wait until its last message has left the send port. A rank that receives fewer messages
    /// than it has time slots must wait. Otherwise it would begin the next round before the other ranks.
    @inlinable var awaitsLastMessage: Bool { sources.count < targets.count }

    /// Creates a round. The rank sends to `targets` in the given order. `order` lists the indices of `sources` in the
    /// order in which the rank receives from them.
    ///
    /// A peer that is listed twice stands for two messages. For a nil target, the rank idles for the duration of one
    /// message on a modelled clock.
    public init(targets: [Int?], sources: [Int], receivingOrder order: [Int]) {
        precondition(order.sorted() == Array(sources.indices), "\(order) must list \(sources.count) sources once")
        self.targets = targets
        self.sources = order.map { (place: $0, peer: sources[$0]) }
    }

    /// A round in which neighbours send to each other. In the time slot in which a rank sends k places to the right, it
    /// receives from k places to the left. So targets are sorted by their distance to the right (mod N), and sources by
    /// their distance to the left.
    fileprivate init(neighbours: [Int], rank: Int, count: Int) {
        func distanceRight(_ peer: Int) -> Int { (peer - rank + count) % count }
        func distanceLeft(_ peer: Int) -> Int { (rank - peer + count) % count }
        targets = neighbours.sorted { distanceRight($0) < distanceRight($1) }
        sources = neighbours.enumerated().map { (place: $0.offset, peer: $0.element) }.sorted {
            distanceLeft($0.peer) < distanceLeft($1.peer)
        }
    }
}

extension Communicator {
    /// Replaces every worker's vector by the sum of all. This is the `Vector` version of `allReduce` for a
    /// `FloatVector`.
    public func allReduce(_ vector: Vector, by algorithm: AllReduceAlgorithm = .ring) throws {
        try unsafe allReduce(vector.floats, by: algorithm)
    }

    /// Sends `vector` to each of `neighbours`, and calls `combine` with each neighbour's vector, without copying it.
    /// Returns once all vectors have been read.
    ///
    /// If rank a lists rank b, then b must list a. Otherwise like `exchange(_:in:at:under:missing:_:)`.
    public func exchange(
        _ vector: Vector, with neighbours: [Int],
        _ combine: (_ place: Int, _ theirs: Span<Float>) -> Void
    ) throws(FabricError) {
        try exchange(vector, in: NeighbourRound(neighbours: neighbours, rank: rank, count: count), combine)
    }

    /// Sends `vector` to all targets of a round, and calls `combine` with each source's index in the round and its
    /// vector. Returns once all vectors have been read. `combine` must not change `vector`, because the neighbours are
    /// reading it.
    ///
    /// Each message leaves as soon as the send port is free. If no two ranks have the same target in the same time
    /// slot, no rank waits for a port. With `occupied` ports, k messages then take k (t_latency + t_transfer).
    ///
    /// `faults` determines which messages of round `t` do not arrive. For each of those, `missing` is called instead of
    /// `combine`.
    public func exchange(
        _ vector: Vector, in round: NeighbourRound, at t: UInt64 = 0, under faults: Faults = .none,
        missing: (_ place: Int) -> Void = { _ in }, _ combine: (_ place: Int, _ theirs: Span<Float>) -> Void
    ) throws(FabricError) {
        try exchange(in: round, at: t, faults, count: vector.count, { _ in vector }, missing, combine)
    }

    /// Like the function above without faults, but in shared memory it combines two vectors at a time. `combineBoth`
    /// must have the same effect as calling `combine` for the first vector and then for the second.
    ///
    /// A round of short vectors takes about 100 ns. So this is inlined, together with the closures.
    @inlinable @inline(__always) package func exchange(
        _ vector: Vector, in round: borrowing NeighbourRound, combineBoth: (Int, Span<Float>, Int, Span<Float>) -> Void,
        _ combine: (_ place: Int, _ theirs: Span<Float>) -> Void
    ) throws(FabricError) {
        let bytes = unsafe UnsafeRawBufferPointer(vector.floats)
        try unsafe post(in: round, byteCount: bytes.count) { _, _ in unsafe bytes }
        // Loops with an index instead of a slice. A slice needs atomic reference counting, which would stall until the
        // writes of the sends are complete.
        var next = 0
        // A modelled clock does not receive in pairs, because that saves no time there.
        while next &+ 1 < round.sources.count, !isModel {
            let one = round.sources[next]
            let other = round.sources[next &+ 1]
            try unsafe receiveBoth(byteCount: bytes.count, from: one.peer, and: other.peer) {
                unsafe combineBoth(
                    one.place, Span(_unsafeElements: $0.assumingMemoryBound(to: Float.self)), other.place,
                    Span(_unsafeElements: $1.assumingMemoryBound(to: Float.self)))
            }
            next &+= 2
        }
        while next < round.sources.count {
            let source = round.sources[next]
            try unsafe receive(byteCount: bytes.count, from: source.peer) {
                unsafe combine(source.place, Span(_unsafeElements: $0.assumingMemoryBound(to: Float.self)))
            }
            next &+= 1
        }
        try completeAll()
    }

    /// Like `exchange(_:in:at:under:missing:_:)`, but with a separate vector for each target of the round, in the order
    /// of the targets. All vectors of all ranks must have `count` floats. `count` is a parameter because a rank may
    /// have no target.
    public func exchange(
        _ vectors: [Vector], count: Int, in round: NeighbourRound, at t: UInt64 = 0, under faults: Faults = .none,
        missing: (_ place: Int) -> Void = { _ in }, _ combine: (_ place: Int, _ theirs: Span<Float>) -> Void
    ) throws(FabricError) {
        precondition(
            vectors.count == round.targets.count { $0 != nil } && vectors.allSatisfy { $0.count == count },
            "\(vectors.map(\.count)) floats for targets \(round.targets), expected \(count) each")
        try exchange(in: round, at: t, faults, count: count, { vectors[$0] }, missing, combine)
    }

    private func exchange(
        in round: NeighbourRound, at t: UInt64, _ faults: Faults, count: Int, _ vector: (_ targetIndex: Int) -> Vector,
        _ missing: (_ place: Int) -> Void, _ combine: (_ place: Int, _ theirs: Span<Float>) -> Void
    ) throws(FabricError) {
        // A missing message is replaced by an empty one, so that its receiver does not wait indefinitely. A lost
        // message has its full length.
        try unsafe post(in: round, byteCount: 4 * count) { targetIndex, peer in
            let isSent = faults.isNone || faults.passage(from: rank, to: peer, round: t) != .missing
            let floats = unsafe UnsafeRawBufferPointer(vector(targetIndex).floats)
            return unsafe isSent ? floats : UnsafeRawBufferPointer(start: nil, count: 0)
        }
        for source in round.sources {
            let passage = faults.isNone ? .arrives : faults.passage(from: source.peer, to: rank, round: t)
            try unsafe receive(byteCount: passage == .missing ? 0 : 4 * count, from: source.peer) { theirs in
                guard passage == .arrives else { return }
                unsafe combine(source.place, Span(_unsafeElements: theirs.assumingMemoryBound(to: Float.self)))
            }
            if passage != .arrives {
                self.count(passage)
                missing(source.place)
            }
        }
        try completeAll()
    }

    /// Posts a message to each target. `message` gets the index among the targets that are not nil, and the target. An
    /// idle slot takes as long as a message of `byteCount` bytes.
    @inlinable @inline(__always) func post(
        in round: borrowing NeighbourRound, byteCount: Int, _ message: (Int, _ peer: Int) -> UnsafeRawBufferPointer
    ) throws(FabricError) {
        var targetIndex = 0
        for slot in round.targets.indices {
            if slot > 0 { try awaitSendPort() }
            guard let peer = round.targets[slot] else {
                try letPass(byteCount: byteCount)
                continue
            }
            try unsafe post(message(targetIndex, peer), to: peer)
            targetIndex &+= 1
        }
        if round.awaitsLastMessage { try awaitSendPort() }
    }
}

extension Communicator {
    /// A numbered message is a `UInt64` that the sender chooses, followed by floats. This is the size of that number.
    private static var numberBytes: Int { MemoryLayout<UInt64>.size }

    /// Bytes of a message with a number and `count` floats.
    public static func numberedBytes(of count: Int) -> Int { numberBytes + 4 * count }

    /// Sends `number` and a copy of `vector`. The caller may change the vector right afterwards.
    public func send(_ vector: Vector, number: UInt64, to peer: Int) throws(FabricError) {
        try unsafe send(UnsafeRawBufferPointer(vector.floats), number: number, standingFor: vector.count, to: peer)
    }

    /// Sends `number` and a copy of `content`. A modelled clock charges for `count` floats instead of the content.
    package func send(
        _ content: UnsafeRawBufferPointer, number: UInt64, standingFor count: Int, to peer: Int
    ) throws(FabricError) {
        let byteCount = Self.numberBytes + content.count
        let price = Self.numberedBytes(of: count)
        try unsafe send(byteCount: byteCount, pricedAs: price, to: peer) { bytes in
            unsafe bytes.storeBytes(of: number, as: UInt64.self)
            unsafe UnsafeMutableRawBufferPointer(rebasing: bytes[Self.numberBytes...]).copyMemory(from: content)
        }
    }

    /// Like `receiveAny`, for a message with a number. `body` gets the sender, the number and the content in place.
    package func receiveNumbered<Result>(
        byteCount: Int? = nil, from peers: [Int],
        _ body: (_ peer: Int, _ number: UInt64, UnsafeRawBufferPointer) -> Result
    ) throws(FabricError) -> Result {
        try unsafe receiveAny(byteCount: byteCount, from: peers) { peer, bytes in
            unsafe body(
                peer, bytes.loadUnaligned(as: UInt64.self), UnsafeRawBufferPointer(rebasing: bytes[Self.numberBytes...])
            )
        }
    }

    /// Like `receiveAny`, for a message with a number and `count` floats. `body` gets the sender, the number and the
    /// floats in place.
    public func receiveNumbered<Result>(
        count: Int, from peers: [Int], _ body: (_ peer: Int, _ number: UInt64, _ theirs: Span<Float>) -> Result
    ) throws(FabricError) -> Result {
        try unsafe receiveNumbered(byteCount: Self.numberedBytes(of: count), from: peers) { peer, number, floats in
            unsafe body(peer, number, Span(_unsafeElements: floats.assumingMemoryBound(to: Float.self)))
        }
    }

    /// Removes all messages that have arrived from `peers`, without reading them.
    public func discard(from peers: [Int]) throws(FabricError) {
        for peer in peers {
            while try unsafe tryReceive(from: peer, { _ in true }) ?? false {}
        }
    }

    /// Posts `vector` to `peer`. The vector must not change until `complete` has returned.
    public func post(_ vector: Vector, to peer: Int) throws(FabricError) -> Posted {
        try unsafe post(UnsafeRawBufferPointer(vector.floats), to: peer)
    }

    /// Receives the next vector from `peer` into `vector`.
    public func receive(into vector: Vector, from peer: Int) throws(FabricError) {
        try unsafe receive(into: vector.floats, adding: false, from: peer)
    }

    /// Like `receive(into:from:)` if a message from `peer` has arrived, else returns false at once.
    public func tryReceive(into vector: Vector, from peer: Int) throws(FabricError) -> Bool {
        try unsafe tryReceive(byteCount: 4 * vector.count, from: peer) { bytes in
            unsafe UnsafeMutableRawBufferPointer(vector.floats).copyMemory(from: bytes)
            return true
        } ?? false
    }
}
