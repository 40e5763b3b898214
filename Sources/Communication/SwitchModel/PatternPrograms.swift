/// A pattern for N workers, as one small program per rank. `Timeline` runs these programs, and tests compare them with
/// those of real workers.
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

    /// The megabytes of the whole vector.
    private var whole: Double { chunks.megabytes }

    private func parameterServer(_ rank: Int, _ step: Int) -> RankOperation? {
        if rank == workers {
            if step < workers { return .receive(from: step) }
            return step < 2 * workers ? .send(to: step - workers, megabytes: whole) : nil
        }
        return switch step {
        case 0: .send(to: workers, megabytes: whole)
        case 1: .receive(from: workers)
        default: nil
        }
    }

    /// In round k of 2(N-1), rank n sends chunk n - k (mod N) to the right.
    private func ring(_ rank: Int, _ step: Int, rounds: Range<Int>) -> RankOperation? {
        let round = rounds.lowerBound + step / 2
        guard round < rounds.upperBound else { return nil }
        if !step.isMultiple(of: 2) { return .receive(from: left(of: rank, by: 1)) }
        let part = left(of: rank, by: round % workers)
        return .send(to: right(of: rank, by: 1), megabytes: chunks.megabytes(of: part))
    }

    private func unpartitionedRing(_ rank: Int, _ step: Int) -> RankOperation? {
        guard workers > 1 else { return nil }
        let last = workers - 1
        let send = RankOperation.send(to: right(of: rank, by: 1), megabytes: whole)
        let receive = RankOperation.receive(from: left(of: rank, by: 1))
        // Rank 0 sends first. Rank N - 1 completes the sum and forwards it. The sum then travels around the ring until
        // it reaches rank N - 2.
        let index = rank == 0 ? step : step - 1
        if index == -1 { return receive }
        return switch index {
        case 0: send
        case 1: rank == last ? nil : receive
        case 2: rank < last - 1 ? send : nil
        default: nil
        }
    }

    /// Collectives/MultiServer.swift explains the order of the messages.
    private func multiServer(_ rank: Int, _ step: Int) -> RankOperation? {
        let rounds = workers - 1
        // Each half alternates N - 1 waits for the port with N - 1 sends, and ends with N - 1 receives.
        guard step < 6 * rounds else { return nil }
        let isGathering = step < 3 * rounds
        let index = step % (3 * rounds)
        let isPaired = isGathering && workers.nonzeroBitCount == 1
        if index >= 2 * rounds {
            let k = index - 2 * rounds + 1
            return .receive(from: isPaired ? rank ^ k : left(of: rank, by: k))
        }
        if index.isMultiple(of: 2) { return .awaitSendPort }
        let k = index / 2 + 1
        let peer = isPaired ? rank ^ k : right(of: rank, by: k)
        return .send(to: peer, megabytes: chunks.megabytes(of: isGathering ? peer : rank))
    }

    /// A rank receives from its children, sends to its parent `rank & (rank - 1)`, and then joins the broadcast.
    private func tree(_ rank: Int, _ step: Int) -> RankOperation? {
        let children = childCount(of: rank)
        if step < children { return .receive(from: rank + 1 << step) }
        if rank == 0 { return broadcast(rank, step - children) }
        return step == children
            ? .send(to: rank & (rank - 1), megabytes: whole) : broadcast(rank, step - children - 1)
    }

    private func broadcast(_ rank: Int, _ step: Int) -> RankOperation? {
        if rank != 0, step == 0 { return .receive(from: rank & (rank - 1)) }
        let child = childCount(of: rank) - 1 - (rank == 0 ? step : step - 1)
        return child < 0 ? nil : .send(to: rank + 1 << child, megabytes: whole)
    }

    /// The number of children of a rank in the binomial tree, which are rank + 2^j for 0 <= j < `childCount`.
    private func childCount(of rank: Int) -> Int {
        let above = workers - 1 - rank
        let existing = above == 0 ? 0 : above.floorLog2 + 1
        return rank == 0 ? existing : min(existing, rank.trailingZeroBitCount)
    }

    /// `folded` is the number of ranks beyond a power of two. That many even ranks hand their vectors to the next rank,
    /// skip the exchanges, and get the result back.
    private func recursiveDoubling(_ rank: Int, _ step: Int) -> RankOperation? {
        let folded = workers - 1 << workers.floorLog2
        guard rank < 2 * folded else { return exchange(rank - folded, step, folded: folded) }
        if rank.isMultiple(of: 2) {
            return switch step {
            case 0: .send(to: rank + 1, megabytes: whole)
            case 1: .receive(from: rank + 1)
            default: nil
            }
        }
        if step == 0 { return .receive(from: rank - 1) }
        if step == 2 * workers.floorLog2 + 1 { return .send(to: rank - 1, megabytes: whole) }
        return exchange(rank / 2, step - 1, folded: folded)
    }

    /// The exchanges of recursive doubling. `position` numbers the ranks that take part in them.
    private func exchange(_ position: Int, _ step: Int, folded: Int) -> RankOperation? {
        guard step / 2 < workers.floorLog2 else { return nil }
        let other = position ^ 1 << (step / 2)
        let peer = other < folded ? 2 * other + 1 : other + folded
        return step.isMultiple(of: 2) ? .send(to: peer, megabytes: whole) : .receive(from: peer)
    }

    /// Collectives/HalvingDoubling.swift explains which chunks a rank sends in each round.
    private func halvingDoubling(_ rank: Int, _ step: Int) -> RankOperation? {
        let rounds = workers.ceilingLog2
        guard step < 4 * rounds else { return nil }
        let isHalving = step < 2 * rounds
        let round = isHalving ? step / 2 + 1 : 2 * rounds - step / 2
        let kept = (workers - 1) >> round + 1
        let given = (workers - 1) >> (round - 1) + 1 - kept
        let isPaired = workers.nonzeroBitCount == 1
        if !step.isMultiple(of: 2) {
            let sender =
                if isPaired {
                    rank ^ kept
                } else if isHalving {
                    left(of: rank, by: kept)
                } else {
                    right(of: rank, by: kept)
                }
            return .receive(from: sender)
        }
        let peer =
            if isPaired {
                rank ^ kept
            } else if isHalving {
                right(of: rank, by: kept)
            } else {
                left(of: rank, by: kept)
            }
        let first = isHalving ? peer : rank
        return .send(
            to: peer,
            megabytes: chunks.megabytes(from: isPaired ? first & ~(kept - 1) : first, length: given))
    }

    private func ringExchange(_ rank: Int, _ step: Int) -> RankOperation? {
        guard workers > 1 else { return nil }
        return switch step {
        case 0: .send(to: right(of: rank, by: 1), megabytes: whole)
        case 1: .awaitSendPort
        case 2: .send(to: left(of: rank, by: 1), megabytes: whole)
        case 3: .receive(from: left(of: rank, by: 1))
        case 4: .receive(from: right(of: rank, by: 1))
        default: nil
        }
    }

    private func asgd(_ rank: Int, _ step: Int) -> RankOperation? {
        let update = step / 3
        guard rank < workers, update * workers + rank < updates else { return nil }
        return switch step % 3 {
        case 0: .pull(from: workers, megabytes: whole)
        case 1: .compute(seconds: computeSeconds(rank, update))
        default: .push(to: workers, megabytes: whole)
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
        let firstHalf =
            if whole.pattern == .multiServer { 3 * (workers - 1) } else if rank == workers { workers } else { 1 }
        return whole.operation(of: rank, at: firstHalf + step)
    }
}

/// The sizes of a vector's consecutive chunks, in megabytes of 10^6 bytes.
package struct VectorChunks: Sendable {
    /// Number of chunks.
    let count: Int
    /// The size of all chunks together.
    package let megabytes: Double
    /// Where each chunk begins and where the last ends, in bytes; nil for equal chunks.
    private let byteOffsets: [Int]?

    /// `count` equal chunks of a vector of `megabytes`, as the closed forms assume.
    package init(megabytes: Double, count: Int) {
        precondition(count >= 1, "\(count) chunks")
        self.count = count
        self.megabytes = megabytes
        byteOffsets = nil
    }

    /// Chunks of the given sizes.
    package init(byteCounts: [Int]) {
        count = byteCounts.count
        let offsets = byteCounts.reduce(into: [0]) { $0.append($0[$0.count - 1] + $1) }
        byteOffsets = offsets
        megabytes = Double(offsets[count]) / 1e6
    }

    /// Chunks of a vector as collectives divide it: chunk r has the elements
    /// `elements * r / count ..< elements * (r + 1) / count`.
    package init(elements: Int, bytesPerElement: Int = 4, count: Int) {
        self.init(
            byteCounts: (0..<count).map {
                (elements * ($0 + 1) / count - elements * $0 / count) * bytesPerElement
            })
    }

    /// The size of one chunk.
    package func megabytes(of index: Int) -> Double { megabytes(of: index..<index + 1) }

    /// The size of neighbouring chunks that are sent as one message.
    package func megabytes(of range: Range<Int>) -> Double {
        guard let byteOffsets else { return megabytes * Double(range.count) / Double(count) }
        return Double(byteOffsets[range.upperBound] - byteOffsets[range.lowerBound]) / 1e6
    }

    /// The size of one message with `length` chunks, starting at chunk `start` and wrapping around after the last
    /// chunk.
    func megabytes(from start: Int, length: Int) -> Double {
        let end = start + length
        if byteOffsets == nil || end <= count { return megabytes(of: start..<end) }
        return megabytes(of: start..<count) + megabytes(of: 0..<end - count)
    }
}
