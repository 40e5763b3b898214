internal import Compression
package import SwitchModel

/// A compressed average as the switch model sees it. Each rank has a sequence of sends and receives with the codec's
/// message lengths, and of times for encoding and decoding. "Coding" means one pass of either.
package struct CompressedPrograms: RankPrograms {
    enum Scheme {
        /// `messageBytes` has the message length for each chunk.
        case multiServer(messageBytes: [Int])
        case ring(messageBytes: [Int])
        case parameterServer(messageBytes: Int)
        case gathered(messageBytes: Int, isDoubling: Bool)
        case betweenGroups(Hierarchy, messageBytes: [Int])
        /// Plain AllReduces in a row. Each entry of `counts` is the vector length of one AllReduce. The codec runs
        /// before each AllReduce and after the last one.
        case sums(counts: [Int], bytesPerElement: Int, SumCollective)
    }

    private let scheme: Scheme
    /// The sends and receives. `operation` inserts the coding times, except with `sums` and groups, which include them here.
    private let messages: any RankPrograms
    /// Measured message sizes, which take precedence over those in `scheme`.
    private let sizes: MessageSizes
    private let workers: Int
    private let elements: Int
    private let isPush: Bool
    /// Always `perMegabyte`, so its `seconds` are never nil.
    private let codecTime: CodecTime
    private let slowdowns: [Double]

    /// Describes one average.
    ///
    /// - `isPush`: whether this is only the first half of an average (`reduceToServers`).
    /// - `codecSecondsPerMegabyte`: the time to encode or decode a megabyte of floats once.
    /// - `factors`: each rank's slowdown in encoding and decoding. Ranks beyond the list have the factor 1.
    init(
        _ scheme: Scheme, workers: Int, elements: Int, isPush: Bool, codecSecondsPerMegabyte: Double, factors: [Double],
        sizes: MessageSizes
    ) {
        func pattern(_ pattern: Pattern, _ bytes: [Int]) -> PatternPrograms {
            PatternPrograms(pattern, workers: workers, chunks: VectorChunks(byteCounts: bytes))
        }
        switch scheme {
        case .multiServer(let bytes): messages = pattern(.multiServer, bytes)
        case .ring(let bytes): messages = pattern(.ringAllReduce, bytes)
        case .parameterServer(let bytes): messages = pattern(.parameterServer, [bytes])
        case .gathered(let bytes, _): messages = pattern(.allGather, Array(repeating: bytes, count: workers))
        case .betweenGroups(let hierarchy, let bytes):
            let between = PeerPrograms(hierarchy) { ranks, first in
                let chunks = first..<first + ranks.count
                return CompressedPrograms(
                    .multiServer(messageBytes: Array(bytes[chunks])), workers: ranks.count,
                    elements: elements * chunks.upperBound / workers - elements * first / workers, isPush: false,
                    codecSecondsPerMegabyte: codecSecondsPerMegabyte,
                    factors: ranks.map { $0 < factors.count ? factors[$0] : 1 }, sizes: sizes.of(chunks, among: workers)
                )
            }
            let floats = VectorChunks(elements: elements, count: workers)
            let (first, last) = hierarchy.roundsWithinGroups
            let stages: [any RankPrograms] = [
                hierarchy.programs(floats, rounds: first), between, hierarchy.programs(floats, rounds: last),
            ]
            messages = IterationPrograms(stages, workers: workers) { _, _ in 0 }
        case .sums(let counts, let elementBytes, let sum):
            let vectorSeconds = codecSecondsPerMegabyte * Double(4 * elements) / 1e6
            let coding = CodingPrograms(
                seconds: (0..<sum.ranks(workers: workers)).map {
                    $0 < factors.count ? factors[$0] * vectorSeconds : vectorSeconds
                })
            var stages: [any RankPrograms] = [coding]
            for count in counts {
                stages += [sum.programs(elements: count, bytesPerElement: elementBytes, workers: workers), coding]
            }
            // The stages run one after the other, with 0 seconds for computing a gradient.
            messages = IterationPrograms(stages, workers: workers) { _, _ in 0 }
        }
        self.scheme = scheme
        self.workers = workers
        self.elements = elements
        self.isPush = isPush
        self.sizes = sizes
        slowdowns = factors
        codecTime = .perMegabyte(seconds: codecSecondsPerMegabyte)
    }

    package var rankCount: Int { messages.rankCount }

    /// Exact if all chunks are equally long, and approximate if they differ by one float. Nil if the ranks differ in speed,
    /// for groups, for measured sizes, and with `isPush`.
    package func formula(over cost: NetworkCost) -> ExchangePrice? {
        guard cost.links == nil, !isPush, sizes.isEmpty, Set(slowdowns).count <= 1 else { return nil }
        let n = Double(workers)
        let slowdown = slowdowns.first ?? 1
        let vectorSeconds = slowdown * codecTime.seconds(floats: elements)!
        func plain(_ pattern: Pattern, _ bytes: Double) -> ExchangePrice {
            PatternPrograms(pattern, workers: workers, megabytes: bytes / 1e6).formula(over: cost)!
        }
        /// Plain exchanges in a row, and `codings` passes over the vector.
        func sum(_ parts: [ExchangePrice], codings: Double) -> ExchangePrice {
            ExchangePrice(
                seconds: parts.reduce(codings * vectorSeconds) { $0 + $1.seconds },
                megabytes: parts.reduce(0) { $0 + $1.megabytes }, isExact: parts.allSatisfy(\.isExact))
        }
        func chunked(_ bytes: [Int], _ seconds: (CodedChunks) -> Double) -> ExchangePrice {
            let total = Double(bytes.reduce(0, +))
            let chunks = CodedChunks(n: n, coding: vectorSeconds / n, bytes: total / n, cost: cost)
            return ExchangePrice(seconds: seconds(chunks), megabytes: 2 * (n - 1) * total / 1e6)
        }
        switch scheme {
        case .multiServer(let bytes): return chunked(bytes, \.multiServer)
        case .ring(let bytes): return chunked(bytes, \.ring)
        case .parameterServer(let bytes): return sum([plain(.parameterServer, Double(bytes))], codings: 0)
        case .gathered(let bytes, let isDoubling):
            // A rank encodes one vector, receives N - 1 messages and decodes N.
            let megabytes = (n - 1) * Double(bytes) / 1e6
            let rounds = Double(isDoubling ? DoublingRound.count(workers: workers) : workers - 1)
            let seconds = rounds * cost.latencySeconds + megabytes * cost.secondsPerMegabyte
            return ExchangePrice(seconds: (1 + n) * vectorSeconds + seconds, megabytes: n * megabytes)
        case .sums(let counts, let elementBytes, let collective):
            let parts = counts.compactMap {
                collective.programs(elements: $0, bytesPerElement: elementBytes, workers: workers).formula(over: cost)
            }
            return parts.isEmpty ? nil : sum(parts, codings: Double(counts.count + 1))
        case .betweenGroups(let hierarchy, let bytes):
            let groups = Double(hierarchy.groups.count)
            let size = n / groups
            let total = Double(bytes.reduce(0, +))
            let floats = Double(4 * elements) / 1e6
            let between = CodedChunks(n: groups, coding: vectorSeconds / n, bytes: total / n, cost: cost).multiServer
            return ExchangePrice(
                seconds: between + 2 * (size - 1) * (cost.latencySeconds + floats / size * cost.secondsPerMegabyte),
                megabytes: 2 * groups * (size - 1) * floats + 2 * (groups - 1) * total / 1e6)
        }
    }

    /// Formulas for the time of an average, if N ranks run in lockstep and all chunks are equally long.
    private struct CodedChunks {
        let n: Double
        /// The seconds to encode or decode a chunk once.
        let coding: Double
        /// The seconds from the start of a message until it arrives.
        let travel: Double
        /// The seconds from the start of a message until its port can start the next one.
        let port: Double

        init(n: Double, coding: Double, bytes: Double, cost: NetworkCost) {
            let transfer = cost.secondsPerMegabyte * bytes / 1e6
            self.n = n
            self.coding = coding
            travel = cost.latencySeconds + transfer
            port = cost.ports == .pipelined ? transfer : travel
        }

        /// The ring. In the first half, each step encodes, sends, receives and decodes. In the second half, each rank
        /// decodes a finished chunk and then forwards it.
        var ring: Double {
            if n < 2 { return 2 * coding }
            let firstHalf = (n - 1) * (2 * coding + travel)
            // A rank encodes its finished chunk, decodes it while it travels, and then decodes its neighbour's.
            let firstResultDecoded = firstHalf + coding + max(coding, travel) + coding
            return firstResultDecoded + (n - 2) * (travel + coding)
        }

        /// The multi-server average. Each rank encodes its next chunk while the previous one travels. Then it decodes
        /// the received chunks one after the other.
        var multiServer: Double {
            if n < 2 { return 4 * coding }
            let lastChunkSent = coding + (n - 2) * max(coding, port)
            // Before it decodes the last arrival, a rank codes its own chunk twice, and decodes N - 2 others.
            let summed = max(lastChunkSent + n * coding, lastChunkSent + travel) + coding
            let lastSumSent = summed + coding + (n - 2) * port
            // The last sum is decoded once it has arrived and all others are decoded. Decoding these waits for the
            // rank's own sends, and for the first sum to arrive.
            let afterOwnSends = lastSumSent + (n - 1) * coding
            let afterFirstArrival = lastSumSent - (n - 2) * port + travel + (n - 2) * coding
            return max(afterOwnSends, lastSumSent + travel, afterFirstArrival) + coding
        }
    }

    package func operation(of rank: Int, at step: Int) -> RankOperation? {
        var steps = Steps(index: step)
        return switch scheme {
        case .multiServer: sendToServers(rank, &steps) ?? (isPush ? nil : receiveFromServers(rank, &steps))
        case .parameterServer: throughServer(rank, &steps)
        case .ring: ring(rank, &steps)
        case .gathered(let bytes, let isDoubling): gathered(rank, &steps, bytes: bytes, isDoubling: isDoubling)
        case .sums, .betweenGroups: messages.operation(of: rank, at: step)
        }
    }

    /// Locates a step in a program that consists of consecutive blocks of steps.
    private struct Steps {
        var index: Int

        /// Returns whether the step lies in the next block of `count` steps. If so, `index` is its place in that block.
        /// Otherwise the block is skipped.
        mutating func isAmong(_ count: Int) -> Bool {
            if index < count { return true }
            index -= count
            return false
        }
    }

    /// Operation `index` of the rank in `messages`, with its measured size if there is one.
    private func message(_ rank: Int, _ index: Int) -> RankOperation? {
        let operation = messages.operation(of: rank, at: index)
        guard !sizes.isEmpty, case .send(let peer, _) = operation,
            let bytes = measuredBytes(from: rank, to: peer, at: index)
        else { return operation }
        return .send(to: peer, megabytes: Double(bytes) / 1e6)
    }

    /// The measured size of the message that operation `index` of `messages` sends. `sizes` are listed by the rank that
    /// encoded a message, and by its site. Site c is chunk c, and site N is the sum that a server sends back.
    private func measuredBytes(from rank: Int, to peer: Int, at index: Int) -> Int? {
        let round = index / 2  // On a ring, each round has a send and a receive.
        func left(by distance: Int) -> Int { (rank + 2 * workers - distance) % workers }
        switch scheme {
        case .multiServer:
            let isFirstHalf = index < 3 * (workers - 1)
            return sizes[rank: rank, site: isFirstHalf ? peer : workers]
        case .parameterServer: return sizes[rank: rank, site: 0]
        case .ring:
            // From round N on, a rank forwards sums that other ranks have finished and encoded.
            let encoder = round < workers ? rank : left(by: round + 1)
            return sizes[rank: encoder, site: left(by: round)]
        case .gathered: return sizes[rank: left(by: round), site: 0]
        case .sums, .betweenGroups: return nil
        }
    }

    /// The first half of `multi-server`. For each other server, the rank encodes a chunk, waits for the send port and
    /// sends. Then it encodes and decodes its own chunk, and receives and decodes that chunk from the others.
    /// In `messages`, each half has N - 1 pairs of a wait for the port and a send, followed by N - 1 receives.
    private func sendToServers(_ rank: Int, _ steps: inout Steps) -> RankOperation? {
        let rounds = workers - 1
        if steps.isAmong(3 * rounds) {
            let waitIndex = 2 * (steps.index / 3)
            switch steps.index % 3 {
            case 0:
                guard case .send(let server, _) = message(rank, waitIndex + 1) else { return nil }
                return code(chunk: server, rank)
            case 1: return message(rank, waitIndex)
            default: return message(rank, waitIndex + 1)
            }
        }
        if steps.isAmong(2) { return code(chunk: rank, rank) }
        guard steps.isAmong(2 * rounds) else { return nil }
        if !steps.index.isMultiple(of: 2) { return code(chunk: rank, rank) }
        return message(rank, 2 * rounds + steps.index / 2)
    }

    /// The second half of `multi-server`. The rank encodes its sum, sends it to all and decodes it. Then it receives
    /// and decodes the other sums.
    private func receiveFromServers(_ rank: Int, _ steps: inout Steps) -> RankOperation? {
        let rounds = workers - 1
        if steps.isAmong(1) { return code(chunk: rank, rank) }
        if steps.isAmong(2 * rounds) { return message(rank, 3 * rounds + steps.index) }
        if steps.isAmong(1) { return code(chunk: rank, rank) }
        guard steps.isAmong(2 * rounds) else { return nil }
        let receive = message(rank, 5 * rounds + steps.index / 2)
        let isDecodingStep = !steps.index.isMultiple(of: 2)
        guard isDecodingStep, case .receive(let server) = receive else { return receive }
        return code(chunk: server, rank)
    }

    /// `parameter-server`. A worker encodes, sends, receives and decodes. The server, rank N, receives and decodes each
    /// vector, and then encodes the mean, sends it to all and decodes it.
    private func throughServer(_ rank: Int, _ steps: inout Steps) -> RankOperation? {
        if rank != workers {
            if steps.isAmong(1) { return code(elements, rank) }
            if steps.isAmong(1) { return message(rank, 0) }
            if isPush { return nil }
            if steps.isAmong(1) { return message(rank, 1) }
            return steps.isAmong(1) ? code(elements, rank) : nil
        }
        if steps.isAmong(2 * workers) {
            return steps.index.isMultiple(of: 2) ? message(rank, steps.index / 2) : code(elements, rank)
        }
        if isPush { return nil }
        if steps.isAmong(1) { return code(elements, rank) }
        if steps.isAmong(workers) { return message(rank, workers + steps.index) }
        return steps.isAmong(1) ? code(elements, rank) : nil
    }

    /// `ring-allreduce`. Each round of the first half encodes, sends, receives and decodes. In `messages`, operation
    /// 2 k is the send of round k, and the next one is its receive.
    private func ring(_ rank: Int, _ steps: inout Steps) -> RankOperation? {
        let rounds = workers - 1
        func left(by distance: Int) -> Int { (rank + workers - distance) % workers }
        if steps.isAmong(4 * rounds) {
            let round = steps.index / 4
            return switch steps.index % 4 {
            case 0: code(chunk: left(by: round), rank)
            case 1: message(rank, 2 * round)
            case 2: message(rank, 2 * round + 1)
            default: code(chunk: left(by: round + 1), rank)
            }
        }
        // The complete chunk is encoded and sent, and this rank decodes it too.
        if steps.isAmong(1) { return code(chunk: left(by: rounds), rank) }
        if workers > 1 && steps.isAmong(1) { return message(rank, 2 * rounds) }
        if steps.isAmong(1) { return code(chunk: left(by: rounds), rank) }
        // The other chunks are received, decoded and sent on. The first message was sent above.
        guard steps.isAmong(3 * rounds - 1) else { return nil }
        let index = 2 * rounds + 2 * (steps.index / 3)
        return switch steps.index % 3 {
        case 0: message(rank, index + 1)
        case 1: code(chunk: left(by: steps.index / 3), rank)
        default: message(rank, index + 2)
        }
    }

    /// `all-gather`. The rank encodes its vector, sends and receives in each round, and decodes N vectors.
    private func gathered(_ rank: Int, _ steps: inout Steps, bytes: Int, isDoubling: Bool) -> RankOperation? {
        if steps.isAmong(1) { return code(elements, rank) }
        if steps.isAmong(2 * (isDoubling ? DoublingRound.count(workers: workers) : workers - 1)) {
            guard isDoubling else { return message(rank, steps.index) }
            let round = DoublingRound(steps.index / 2, workers: workers)
            guard steps.index.isMultiple(of: 2) else { return .receive(from: round.source(of: rank)) }
            let sent =
                sizes.isEmpty
                ? round.messageCount * bytes
                : round.sent(by: rank).reduce(0) { $0 + (sizes[rank: $1, site: 0] ?? bytes) }
            return .send(to: round.target(of: rank), megabytes: Double(sent) / 1e6)
        }
        return steps.isAmong(1) ? code(workers * elements, rank) : nil
    }

    /// The time that the rank takes to encode or decode a chunk once.
    private func code(chunk: Int, _ rank: Int) -> RankOperation {
        code(elements * (chunk + 1) / workers - elements * chunk / workers, rank)
    }

    private func code(_ floats: Int, _ rank: Int) -> RankOperation {
        let slowdown = rank < slowdowns.count ? slowdowns[rank] : 1
        return .compute(seconds: slowdown * codecTime.seconds(floats: floats)!)
    }
}

extension CompressedAverage {
    /// The operations of all ranks in one average, or with `isPush` in one `reduceToServers`.
    ///
    /// - `codecSecondsPerMegabyte`: the time to encode or decode a megabyte of floats. Default: the value from
    ///   `codecTime`, or this rank's own measurement if that is `measured`.
    /// - `factors`: each worker's slowdown in encoding and decoding.
    /// - `isTypical`: until real message lengths are known, assume those for normally distributed numbers instead of
    ///   the worst case.
    /// - `sizes`: the measured size of each message, which replaces both.
    package func programs(
        isPush: Bool = false, codecSecondsPerMegabyte: Double? = nil, factors: [Double] = [], isTypical: Bool = false,
        sizes: MessageSizes = MessageSizes()
    ) -> CompressedPrograms {
        precondition(!isPush || collective.hasServers, "\(collective.rawValue) has no servers")
        let floatsPerMegabyte = 250_000
        let seconds =
            codecSecondsPerMegabyte ?? codecTime.seconds(floats: floatsPerMegabyte) ?? measuredSecondsPerMegabyte
        return CompressedPrograms(
            schemeWithSizes(isTypical: isTypical), workers: workers, elements: elements, isPush: isPush,
            codecSecondsPerMegabyte: seconds, factors: factors, sizes: sizes)
    }

    /// The seconds that this rank took to encode or decode a megabyte of floats; 0 if it has not coded anything yet.
    private var measuredSecondsPerMegabyte: Double {
        codedFloats > 0 ? codecSeconds / (Double(codedFloats) * 4 / 1e6) : 0
    }

    private func schemeWithSizes(isTypical: Bool) -> CompressedPrograms.Scheme {
        /// Caches the message length for each chunk size. There are at most two chunk sizes.
        var lengths: [Int: Int] = [:]
        func messageBytes(of site: Int) -> Int {
            let count = sites.codec(of: site).codec.count
            guard isTypical, exchangedMessages == 0 else { return self.messageBytes(of: site) }
            let known = lengths[count] ?? self.messageBytes(of: site, isTypical: true)
            lengths[count] = known
            return known
        }
        /// For the exchanges whose messages are not single encoded vectors.
        func encodedBytes(of site: Int) -> Int {
            let codec = sites.codec(of: site)
            guard codec.fixedBytes == nil, let ratio = compressionRatio else { return messageBytes(of: site) }
            return Int((Double(4 * codec.codec.count) / ratio).rounded())
        }
        return switch scheme {
        case .multiServer: .multiServer(messageBytes: (0..<workers).map(messageBytes))
        case .ring: .ring(messageBytes: (0..<workers).map(messageBytes))
        case .parameterServer: .parameterServer(messageBytes: messageBytes(of: 0))
        case .gathered(let isDoubling):
            .gathered(messageBytes: isDoubling ? encodedBytes(of: 0) : messageBytes(of: 0), isDoubling: isDoubling)
        case .betweenGroups(let groups): .betweenGroups(groups, messageBytes: (0..<workers).map(encodedBytes))
        case .sums(let sums): .sums(counts: sums.rounds.map(\.count), bytesPerElement: 4, sums.collective)
        case .halves(_, let sum): .sums(counts: [elements], bytesPerElement: 2, sum)
        }
    }
}
