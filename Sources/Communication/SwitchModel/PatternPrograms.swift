/// A pattern for N workers, as one small program per rank. `Timeline` runs these programs, and tests compare them with
/// those of real workers.
///
/// Each private function returns operation number `step` of `rank`, or nil after its last one. The ranks form a ring in
/// which "right" means upwards (mod N).
package struct PatternPrograms: RankPrograms {
    package let pattern: Pattern
    /// The number of workers, N. It is at least 1.
    package let workers: Int
    package let chunks: VectorChunks
    /// For `asgd`: the total number of updates, T. The workers take turns making them.
    package let updates: Int
    /// Seconds of a gradient computation of `asgd`, by rank and by the number of updates that the rank has made.
    private let computeSeconds: @Sendable (_ rank: Int, _ update: Int) -> Double

    /// The pattern with equal chunks of a vector of `megabytes` (of 10^6 bytes, as sent).
    ///
    /// `updates` (default N) and `computeSeconds` apply only to `asgd`.
    package init(
        _ pattern: Pattern, workers: Int, megabytes: Double, updates: Int? = nil, computeSeconds: Double = 0
    ) {
        self.init(
            pattern, workers: workers,
            chunks: VectorChunks(megabytes: megabytes, count: pattern.chunks(workers: workers)),
            updates: updates, computeSeconds: { _, _ in computeSeconds })
    }

    /// The pattern with chunks of any size. There must be `pattern.chunks(workers:)` of them.
    package init(
        _ pattern: Pattern, workers: Int, chunks: VectorChunks, updates: Int? = nil,
        computeSeconds: @escaping @Sendable (_ rank: Int, _ update: Int) -> Double = { _, _ in 0 }
    ) {
        precondition(workers >= 1, "\(workers) workers")
        precondition(
            chunks.count == pattern.chunks(workers: workers),
            "\(chunks.count) chunks for \(pattern.rawValue) with \(workers) workers")
        self.pattern = pattern
        self.workers = workers
        self.chunks = chunks
        self.updates = updates ?? workers
        self.computeSeconds = computeSeconds
    }

    package var rankCount: Int { pattern.ranks(workers: workers) }

    package var messageCount: Int { pattern.messageCount(workers: workers, updates: updates) }

    /// Runs the programs; see `Timeline.init(running:cost:keepingPassages:progress:)`.
    package func timeline(
        over cost: NetworkCost, keepingPassages: Bool = true, progress: (_ messages: Int) -> Void = { _ in }
    ) -> Timeline {
        Timeline(running: self, cost: cost, keepingPassages: keepingPassages, progress: progress)
    }

    /// The second half of `multiServer` or `parameterServer`, in which the servers send their results to all workers.
    package var pull: PatternPull { PatternPull(self) }

    package func operation(of rank: Int, at step: Int) -> RankOperation? {
        switch pattern {
        case .parameterServer: parameterServer(rank, step)
        case .ringAllReduce: ring(rank, step, rounds: 0..<2 * (workers - 1))
        case .reduceScatter: ring(rank, step, rounds: 0..<workers - 1)
        case .allGather: ring(rank, step, rounds: workers - 1..<2 * (workers - 1))
        case .ringUnpartitioned: unpartitionedRing(rank, step)
        case .multiServer: multiServer(rank, step)
        case .treeAllReduce: tree(rank, step)
        case .recursiveDoubling: recursiveDoubling(rank, step)
        case .halvingDoubling: halvingDoubling(rank, step)
        case .ringExchange: ringExchange(rank, step)
        case .broadcast: broadcast(rank, step)
        case .asgd: asgd(rank, step)
        }
    }

    package func formula(over cost: NetworkCost) -> ExchangePrice? {
        guard cost.links == nil else { return nil }
        let seconds = pattern.closedForm(workers: workers, megabytes: vectorMegabytes, over: cost).seconds
        // If ranks end at different times, exchanges overlap. None ends before all have begun it, so they save at most half.
        let isEven = pattern.isEven(workers: workers)
        return ExchangePrice(
            seconds: isEven ? seconds : seconds / 2, megabytes: pattern.vectorCount(workers: workers) * vectorMegabytes,
            isExact: isEven && !chunks.areLists)
    }

    private var vectorMegabytes: Double { chunks.megabytes }

    /// Sends `length` chunks of the sum of `terms` vectors. By default, that is the sum of all.
    private func send(from rank: Int, to peer: Int, chunk: Int = 0, length: Int = 1, terms: Int? = nil) -> RankOperation
    {
        .send(to: peer, megabytes: chunks.megabytes(of: chunk..<chunk + length, from: rank, terms: terms ?? workers))
    }

    /// The server is rank N.
    private func parameterServer(_ rank: Int, _ step: Int) -> RankOperation? {
        if rank == workers {
            if step < workers { return .receive(from: step) }
            return step < 2 * workers ? send(from: rank, to: step - workers) : nil
        }
        return switch step {
        case 0: send(from: rank, to: workers, terms: 1)
        case 1: .receive(from: workers)
        default: nil
        }
    }

    /// In round k of 2(N-1), rank n sends chunk n - k (mod N) to the right. A round has a send and a receive.
    private func ring(_ rank: Int, _ step: Int, rounds: Range<Int>) -> RankOperation? {
        let round = rounds.lowerBound + step / 2
        guard round < rounds.upperBound else { return nil }
        if !step.isMultiple(of: 2) { return .receive(from: left(of: rank, by: 1)) }
        let chunk = left(of: rank, by: round % workers)
        return send(from: rank, to: right(of: rank, by: 1), chunk: chunk, terms: min(workers, round + 1))
    }

    /// In the first lap, each rank passes a partial sum to the right, beginning with rank 0. Rank N - 1 completes the
    /// sum. In the second lap, the sum travels on until it reaches rank N - 2.
    private func unpartitionedRing(_ rank: Int, _ step: Int) -> RankOperation? {
        guard workers > 1 else { return nil }
        let last = workers - 1
        let receive = RankOperation.receive(from: left(of: rank, by: 1))
        if rank != 0 && step == 0 { return receive }
        let stepsSinceFirstSend = rank == 0 ? step : step - 1
        return switch stepsSinceFirstSend {
        case 0: send(from: rank, to: right(of: rank, by: 1), terms: rank + 1)
        case 1: rank == last ? nil : receive
        case 2: rank < last - 1 ? send(from: rank, to: rank + 1) : nil
        default: nil
        }
    }

    /// In the first half, each rank sends chunk p to its server, rank p. In the second, it sends its own chunk to all.
    ///
    /// Message k of a half goes to rank + k. If N is a power of two, the first half pairs rank with rank xor k instead.
    private func multiServer(_ rank: Int, _ step: Int) -> RankOperation? {
        let peerCount = workers - 1
        // Each half alternates N - 1 waits for the port with N - 1 sends, and ends with N - 1 receives.
        let sendingSteps = 2 * peerCount
        let stepsPerHalf = sendingSteps + peerCount
        guard step < 2 * stepsPerHalf else { return nil }
        let isFirstHalf = step < stepsPerHalf
        let stepInHalf = step % stepsPerHalf
        let isPaired = isFirstHalf && workers.nonzeroBitCount == 1
        if stepInHalf >= sendingSteps {
            let k = stepInHalf - sendingSteps + 1
            return .receive(from: isPaired ? rank ^ k : left(of: rank, by: k))
        }
        if stepInHalf.isMultiple(of: 2) { return .awaitSendPort }
        let k = stepInHalf / 2 + 1
        let peer = isPaired ? rank ^ k : right(of: rank, by: k)
        return isFirstHalf ? send(from: rank, to: peer, chunk: peer, terms: 1) : send(from: rank, to: peer, chunk: rank)
    }

    /// A rank receives from its children, sends to its parent, and then joins the broadcast.
    private func tree(_ rank: Int, _ step: Int) -> RankOperation? {
        let children = childCount(of: rank)
        if step < children { return .receive(from: rank + (1 << step)) }
        if rank == 0 { return broadcast(rank, step - children) }
        guard step == children else { return broadcast(rank, step - children - 1) }
        let subtree = min(1 << children, workers - rank)
        return send(from: rank + subtree - 1, to: parent(of: rank), terms: subtree)
    }

    /// A rank receives from its parent, and then sends to its children, the highest first.
    private func broadcast(_ rank: Int, _ step: Int) -> RankOperation? {
        if rank != 0, step == 0 { return .receive(from: parent(of: rank)) }
        let sendsSoFar = rank == 0 ? step : step - 1
        let child = childCount(of: rank) - 1 - sendsSoFar
        return child < 0 ? nil : send(from: rank, to: rank + (1 << child))
    }

    /// The parent in the binomial tree: the rank with its lowest set bit cleared.
    private func parent(of rank: Int) -> Int { rank & (rank - 1) }

    /// The number of children of a rank in the binomial tree, which are rank + 2^j for 0 <= j < `childCount`.
    private func childCount(of rank: Int) -> Int {
        let higherRanks = workers - 1 - rank
        // A child must be below N, and 2^j must be below the rank's lowest set bit.
        let childrenBelowN = higherRanks == 0 ? 0 : higherRanks.floorLog2 + 1
        return rank == 0 ? childrenBelowN : min(childrenBelowN, rank.trailingZeroBitCount)
    }

    /// The exchanges need a power of two of ranks. If N exceeds that by `extraRanks`, the first `extraRanks` even ranks
    /// hand their vectors to the next rank, skip the exchanges, and get the result back.
    private func recursiveDoubling(_ rank: Int, _ step: Int) -> RankOperation? {
        let extraRanks = workers - (1 << workers.floorLog2)
        guard rank < 2 * extraRanks else { return exchange(rank - extraRanks, step, extraRanks: extraRanks) }
        if rank.isMultiple(of: 2) {
            return switch step {
            case 0: send(from: rank, to: rank + 1, terms: 1)
            case 1: .receive(from: rank + 1)
            default: nil
            }
        }
        if step == 0 { return .receive(from: rank - 1) }
        let exchangeSteps = 2 * workers.floorLog2
        if step == exchangeSteps + 1 { return send(from: rank, to: rank - 1) }
        return exchange(rank / 2, step - 1, extraRanks: extraRanks)
    }

    /// The exchanges of recursive doubling. `position` numbers the ranks that take part in them.
    private func exchange(_ position: Int, _ step: Int, extraRanks: Int) -> RankOperation? {
        guard step / 2 < workers.floorLog2 else { return nil }
        let peerPosition = position ^ (1 << (step / 2))
        // The first `extraRanks` positions belong to the odd ranks that have taken over a neighbour's vector.
        func rank(at position: Int) -> Int { position < extraRanks ? 2 * position + 1 : position + extraRanks }
        guard step.isMultiple(of: 2) else { return .receive(from: rank(at: peerPosition)) }
        // The sum so far has the ranks of an aligned block of positions.
        let block = 1 << (step / 2)
        let last = rank(at: position | (block - 1))
        return send(from: last, to: rank(at: peerPosition), terms: last - rank(at: (position & -block) - 1))
    }

    /// In halving round k = 1, 2, ..., a rank keeps the m = ceil(N / 2^k) chunks that start at its own number, and
    /// sends the others to rank + m. The doubling half runs the same rounds backwards.
    ///
    /// If N is a power of two, the peer is rank xor m instead, and a rank's chunks start at a multiple of m.
    private func halvingDoubling(_ rank: Int, _ step: Int) -> RankOperation? {
        let rounds = workers.ceilingLog2
        // Each round has a send and a receive.
        let stepsPerHalf = 2 * rounds
        guard step < 2 * stepsPerHalf else { return nil }
        let isHalving = step < stepsPerHalf
        let round = isHalving ? step / 2 + 1 : 2 * rounds - step / 2
        func keptChunks(after k: Int) -> Int { ((workers - 1) >> k) + 1 }
        let kept = keptChunks(after: round)
        let sentChunks = keptChunks(after: round - 1) - kept
        let isPaired = workers.nonzeroBitCount == 1
        let rightPeer = isPaired ? rank ^ kept : right(of: rank, by: kept)
        let leftPeer = isPaired ? rank ^ kept : left(of: rank, by: kept)
        if !step.isMultiple(of: 2) { return .receive(from: isHalving ? leftPeer : rightPeer) }
        let target = isHalving ? rightPeer : leftPeer
        let chunkOwner = isHalving ? target : rank
        let firstChunk = isPaired ? chunkOwner & ~(kept - 1) : chunkOwner
        let terms = isHalving ? 1 << (round - 1) : workers
        return send(from: rank, to: target, chunk: firstChunk, length: sentChunks, terms: terms)
    }

    private func ringExchange(_ rank: Int, _ step: Int) -> RankOperation? {
        guard workers > 1 else { return nil }
        return switch step {
        case 0: .send(to: right(of: rank, by: 1), megabytes: vectorMegabytes)
        case 1: .awaitSendPort
        case 2: .send(to: left(of: rank, by: 1), megabytes: vectorMegabytes)
        case 3: .receive(from: left(of: rank, by: 1))
        case 4: .receive(from: right(of: rank, by: 1))
        default: nil
        }
    }

    /// An update takes three steps. Rank n makes the updates n, n + N, n + 2 N, ... below T. Rank N is the server.
    private func asgd(_ rank: Int, _ step: Int) -> RankOperation? {
        let update = step / 3
        guard rank < workers, update * workers + rank < updates else { return nil }
        return switch step % 3 {
        case 0: .pull(from: workers, megabytes: vectorMegabytes)
        case 1: .compute(seconds: computeSeconds(rank, update))
        default: .push(to: workers, megabytes: vectorMegabytes)
        }
    }

    private func right(of rank: Int, by distance: Int) -> Int {
        rank + distance < workers ? rank + distance : rank + distance - workers
    }

    private func left(of rank: Int, by distance: Int) -> Int {
        rank >= distance ? rank - distance : rank - distance + workers
    }
}

/// The second half of a pattern, in which the servers send their results to the workers.
package struct PatternPull: RankPrograms {
    private let whole: PatternPrograms

    fileprivate init(_ whole: PatternPrograms) {
        precondition(
            whole.pattern == .multiServer || whole.pattern == .parameterServer, "\(whole.pattern) has no servers")
        self.whole = whole
    }

    package var rankCount: Int { whole.rankCount }

    package func operation(of rank: Int, at step: Int) -> RankOperation? {
        let workers = whole.workers
        // In the first half, `multiServer` has three steps for each peer. A dedicated server receives N messages, and
        // each of its workers sends one.
        let firstHalfSteps =
            if whole.pattern == .multiServer { 3 * (workers - 1) } else if rank == workers { workers } else { 1 }
        return whole.operation(of: rank, at: firstHalfSteps + step)
    }
}
