package import Compression
internal import Kernels
package import Messaging
package import Platform
package import SwitchModel

/// How compressed vectors are averaged. In the formulas, Q is the codec and v_n is the vector of worker n.
package enum CompressedCollective: String, CaseIterable, Sendable, Encodable {
    /// Q(1/N sum of Q(v_n)), where each worker is the server of one chunk (eq. 3.2 of the book).
    case multiServer = "multi-server"
    /// Q(1/N sum of Q(v_n)) through one dedicated server, rank N (section 3.3 of the book).
    case parameterServer = "parameter-server"
    /// Q(... Q(Q(v_1) + v_2) ... + v_N) / N, chunk by chunk around a ring. This is eq. 3.3 of the book, divided by N.
    case ring = "ring-allreduce"
    /// The aggregation that suits the codec. With a linear codec (`low-rank`, `count-sketch`, `random-k`), the
    /// compressed floats are summed directly. With a sparse codec, each worker sends its message to all.
    case natural

    /// The pattern from which the switch model computes the collective's time; nil for `natural`, where it depends on
    /// the codec.
    package var pattern: Pattern? { Pattern(rawValue: rawValue) }

    /// Whether the collective has servers. A server computes the mean of the whole vector or of one chunk. It holds
    /// that mean uncompressed after the first half of an average.
    package var hasServers: Bool { self == .multiServer || self == .parameterServer }
}

/// One rank's part in averaging compressed vectors. It keeps the codecs, messages and residuals between iterations.
///
/// Every rank of the collective (`CompressedCollective.ranks`) creates one, with the same arguments except for its
/// rank. All ranks call the same functions in the same order. An instance can be reused on a later fabric.
///
/// `CodecTime` says how long encoding and decoding take on a modelled clock. By default they take no time, as in
/// section 3.1.2 of the book. `codecSeconds` is how long they really took.
///
/// Each point at which a rank compresses is called a site. A site has its own random draws and, with error feedback,
/// its own residual (eq. 3.8 to 3.11). A worker has one site for each chunk, and a server has one for the result that
/// it sends back.
package final class CompressedAverage: CodedMessages {
    let collective: CompressedCollective

    /// The averaging algorithm. Each algorithm's file describes its sites and message slots.
    enum Scheme {
        case multiServer, parameterServer, ring
        /// Every rank gets all encoded messages, and adds them up itself.
        case gathered(isDoubling: Bool)
        /// Plain sums within the groups, and `multiServer` between them.
        case betweenGroups(Hierarchy)
        /// A plain AllReduce sums the floats of a linear codec.
        case sums(SummedAverage)
        /// A plain AllReduce sums 16-bit floats.
        case halves(HalfAdder, SumCollective)
    }

    let scheme: Scheme
    private let rankCount: Int
    /// Nil unless this rank is a server that can add its terms while it encodes their sum: see `FusedSumPayload`.
    private let heldTerms: HeldTerms?

    /// Creates one rank's part for averaging vectors of `elements` floats over N `workers`.
    ///
    /// Throws `InputError` if the codec does not support the length of a chunk, or if there is not enough memory. Also
    /// throws if the collective is `natural` and the codec has no aggregation of its own.
    package convenience init(
        _ collective: CompressedCollective, codec configuration: CodecConfiguration, hasFeedback: Bool, elements: Int,
        rank: Int, workers: Int, seed: UInt64, codecTime: CodecTime = .none
    ) throws(InputError) {
        try self.init(
            CompressedExchange(configuration, by: .coded(collective), hasFeedback: hasFeedback), elements: elements,
            rank: rank, workers: workers, seed: seed, codecTime: codecTime)
    }

    /// Like the initialiser above, but `exchange` may also name the all-gather or a plain AllReduce. An instance that
    /// `isOnlyPriced` has no memory for residuals and messages, and gives only its `programs`.
    package init(
        _ exchange: CompressedExchange, elements: Int, rank: Int, workers: Int, seed: UInt64, codecTime: CodecTime,
        isOnlyPriced: Bool = false
    ) throws(InputError) {
        let ranks = exchange.route.ranks(workers: workers)
        precondition(workers >= 1 && elements >= 0, "\(elements) elements, \(workers) workers")
        precondition((0..<ranks).contains(rank), "rank \(rank) of \(workers) workers")
        collective = exchange.route.collective
        rankCount = ranks
        // The server of a plain AllReduce contributes nothing, so it has no error to feed back.
        let hasFeedback = exchange.hasFeedback && !isOnlyPriced && (exchange.sum == nil || rank < workers)
        let maker = SchemeMaker(
            exchange: exchange, hasFeedback: hasFeedback, elements: elements, rank: rank, workers: workers, seed: seed)
        let parts = try maker.make()
        scheme = parts.scheme
        heldTerms = maker.heldTerms(for: parts)
        // An all-gather holds one message for each worker. The other schemes hold one for each site.
        let slots = if case .gathered = parts.scheme { workers } else { parts.sites.count }
        try super.init(
            sites: parts.sites, slots: isOnlyPriced ? 0 : slots, elements: elements, rank: rank, workers: workers,
            hasFeedback: hasFeedback, seed: seed, codecTime: codecTime)
    }

    /// The largest possible size of one worker's encoded vector: all its messages together.
    package var largestEncodedBytes: Int {
        if case .sums(let sums) = scheme { return sums.contributedBytes }
        return (0..<min(sites.count, workers)).reduce(0) { $0 + sites.codec(of: $1).maximumEncodedBytes }
    }

    /// The random draw that a site uses in one step.
    ///
    /// With `multi-server` and `ring-allreduce`, the sites 0..<N are the chunks. With `multi-server`, site N is the
    /// result that a server sends back. The other collectives have only site 0. `natural` with a `SummedCodec` does not
    /// use this function: all its ranks draw with (seed, rank 0, step).
    ///
    /// Each site gets its own seed, because some codecs ignore a draw's rank, and the errors of equal draws would add
    /// up.
    package static func draw(seed: UInt64, rank: Int, site: Int, step: UInt64) -> CodecDraw {
        let label = UInt32(truncatingIfNeeded: rank)
        var stream = RandomStream(seed: seed, for: .codecSite, rank: label, step: UInt64(site))
        return CodecDraw(seed: stream.next(), rank: label, step: step)
    }

    /// Replaces every worker's vector by the mean of the workers' compressed vectors. All workers get the same bits.
    ///
    /// A dedicated server computes the mean in its own vector, and ignores the vector's earlier content. Throws
    /// `FabricError`, or `CodecError` with the index of an element that is not finite. After an error the residuals are
    /// invalid until `reset`.
    ///
    /// - Parameters:
    ///   - vector: this worker's vector v_n, with `elements` floats.
    ///   - step: the iteration. Random draws differ between steps.
    ///   - stepSize: gamma_t. It must be above zero, and the same on all ranks.
    ///   - communicator: this rank's communicator.
    package func average(
        _ vector: FloatVector, step: UInt64, stepSize: Double = 1, over communicator: Communicator
    ) throws {
        let iteration = Iteration(step: step, stepSize: stepSize)
        sites.begin(iteration)
        try unsafe run(vector, over: communicator) {
            switch scheme {
            case .multiServer, .parameterServer:
                try unsafe averageThroughServers(payload(vector, iteration, communicator))
            case .ring: try unsafe payload(vector, iteration, communicator).runRingSteps(0..<2 * (workers - 1))
            case .gathered: try unsafe gather(vector, iteration, communicator)
            case .betweenGroups(let groups): try unsafe average(vector, iteration, communicator, between: groups)
            case .sums(let sums): try unsafe average(vector, iteration, communicator, by: sums)
            case .halves(let adder, let sum):
                try unsafe average(vector, iteration, communicator, with: adder, over: sum)
            }
        }
    }

    /// Whether `descend` can be used. It needs servers and the codec `sign`, with which decoding and adding in one pass
    /// gives the same bits as in two.
    package var canDescend: Bool { collective.hasServers && sites.codec(of: 0).codec is SignCodec }

    /// Like `average`, but subtracts `stepSize` times the mean from `x`. That saves two passes over memory. The content
    /// of `vector` is undefined afterwards.
    package func descend(
        _ x: FloatVector, alongMeanOf vector: FloatVector, step: UInt64, stepSize: Float,
        over communicator: Communicator
    ) throws {
        let iteration = Iteration(step: step, stepSize: Double(stepSize))
        sites.begin(iteration)
        try unsafe run(vector, over: communicator) {
            var payload = unsafe payload(vector, iteration, communicator)
            unsafe payload.target = (x, -stepSize)
            try averageThroughServers(payload)
        }
    }

    private func averageThroughServers(_ payload: CodedPayload) throws {
        guard let heldTerms, payload.communicator.sharesMemory else { return try exchangeWithServers(payload) }
        try exchangeWithServers(FusedSumPayload(payload, holding: heldTerms))
    }

    func exchangeWithServers(_ payload: some Payload) throws {
        if collective == .multiServer {
            try payload.sendToServers()
            try payload.receiveFromServers()
        } else {
            try payload.sendToServer()
            try payload.receiveFromServer()
        }
    }

    /// The first half of an average: sends the compressed vectors to the servers. Requires a collective with servers.
    ///
    /// Afterwards each server holds the mean of the compressed vectors, which is not compressed again. With
    /// `multi-server` the mean is in the server's own chunk, and with `parameter-server` in its whole vector. All other
    /// chunks stay as they are.
    package func reduceToServers(
        _ vector: FloatVector, step: UInt64, stepSize: Double = 1, over communicator: Communicator
    ) throws {
        precondition(collective.hasServers, "\(collective.rawValue) has no servers")
        let iteration = Iteration(step: step, stepSize: stepSize)
        sites.begin(iteration)
        try unsafe run(vector, over: communicator) {
            let payload = unsafe payload(vector, iteration, communicator)
            if collective == .multiServer { try payload.sendToServers() } else { try payload.sendToServer() }
        }
    }

    /// Adds this rank's share of the total residual Omega_t (Lemma 3.4.1 of the book) to `sum`. The share is the rank's
    /// residuals as a server, plus 1/N of its residuals as a worker.
    ///
    /// The result of an average is the exact mean + (gamma_(t-1) / gamma_t) Omega_(t-1) - Omega_t.
    package func addResiduals(to sum: inout [Double]) {
        precondition(sum.count == elements, "\(sum.count) numbers for \(elements) elements")
        sites.addResiduals(to: &sum)
        if case .sums(let sums) = scheme { sums.residual?.add(to: &sum, weight: 1 / Double(workers)) }
    }

    // MARK: What all algorithms use

    private func run(_ vector: FloatVector, over communicator: Communicator, _ body: () throws -> Void) throws {
        precondition(vector.count == elements, "\(vector.count) elements, not \(elements)")
        precondition(
            communicator.rank == rank && communicator.count == rankCount,
            "rank \(communicator.rank) of \(communicator.count), not \(rank) with \(workers) workers")
        try exchange(over: communicator, body)
    }

    /// The weight of one worker's vector in the mean, 1/N.
    var share: Float { 1 / Float(workers) }

    /// The payload for this collective. The ring divides the sum by N at the end, whereas a server divides each vector
    /// as it arrives.
    func payload(
        _ vector: FloatVector, _ iteration: Iteration, _ communicator: Communicator
    ) -> CodedPayload {
        unsafe CodedPayload(
            average: self, vector: vector, step: iteration.step, communicator: communicator,
            termScale: collective == .ring ? 1 : share, resultScale: collective == .ring ? share : nil)
    }
}

/// Chooses the scheme for an exchange, and creates the sites that one rank needs for it.
private struct SchemeMaker {
    typealias Parts = (scheme: CompressedAverage.Scheme, sites: CompressionSites)

    let exchange: CompressedExchange
    /// Whether this rank keeps residuals.
    let hasFeedback: Bool
    let elements, rank, workers: Int
    let seed: UInt64

    /// The weight of a worker's residual in the total residual. That of a server is 1.
    private var workerWeight: Double { 1 / Double(workers) }

    func make() throws(InputError) -> Parts {
        switch exchange.route {
        case .coded(.multiServer): return (.multiServer, try sites(.chunks(of: workers, sendsBack: true)))
        case .coded(.ring): return (.ring, try sites(.chunks(of: workers, sendsBack: false)))
        case .coded(.parameterServer):
            let isServer = rank == workers
            return (.parameterServer, try sites(.whole(weight: isServer ? 1 : workerWeight)))
        case .coded(.natural): return try natural()
        case .allGather, .doublingAllGather: return try gathered()
        case .summed, .hierarchical:
            guard let groups = exchange.codedGroups else { return try plainAllReduce() }
            // The rank takes the place of the server whose number is that of its chunk.
            let peers = groups.peers(of: rank)
            return (
                .betweenGroups(groups),
                try sites(.chunks(of: workers, sendsBack: true), as: peers.firstChunk + peers.own)
            )
        }
    }

    /// Nil unless this rank is a server of a long chunk, and the codec is `sign`.
    func heldTerms(for parts: Parts) -> HeldTerms? {
        let resultSite: Int
        switch parts.scheme {
        case .multiServer: resultSite = workers
        case .parameterServer where rank == workers: resultSite = 0
        default: return nil
        }
        guard let codec = parts.sites.codec(of: resultSite).codec as? SignCodec else { return nil }
        return codec.count >= HeldTerms.fewestFloats ? HeldTerms(for: codec) : nil
    }

    private func natural() throws(InputError) -> Parts {
        switch try exchange.codec.makeCodec(count: elements).aggregation {
        case .sums(let codec): return try summed(codec, over: .flat(.ring))
        case .gathered: return try gathered()
        case .none:
            throw InputError(
                at: .collective, found: "natural with the codec \(exchange.codec)",
                expected: """
                    a codec with an aggregation of its own: low-rank, count-sketch, random-k, sparsify, top-k, \
                    threshold, nonzeros, or two codecs joined by +; all-gather takes any codec
                    """)
        }
    }

    private func plainAllReduce() throws(InputError) -> Parts {
        let codec = try exchange.codec.makeCodec(count: elements)
        if let sum = exchange.sum, let halves = codec as? HalfCodec {
            let adder = try HalfAdder(for: halves)
            // The weight is 1, because the site gets the vector after its division by N.
            let halfSites = try sites(.whole(weight: 1))
            (halfSites.codec(of: 0).codec as? HalfCodec)?.leaveRoom(forTerms: workers)
            return (.halves(adder, sum), halfSites)
        }
        if let sum = exchange.sum, case .sums(let linear) = codec.aggregation { return try summed(linear, over: sum) }
        throw InputError(
            at: .collective, found: "\(exchange.route.name) with the codec \(exchange.codec)",
            expected: """
                a codec whose messages can be added: fp16, bf16, low-rank, count-sketch or random-k; \
                multi-server, parameter-server, hierarchical and all-gather take any codec
                """)
    }

    private func gathered() throws(InputError) -> Parts {
        (.gathered(isDoubling: exchange.route == .doublingAllGather), try sites(.whole(weight: workerWeight)))
    }

    private func summed(_ codec: any SummedCodec, over sum: SumCollective) throws(InputError) -> Parts {
        let shrink = exchange.hasFeedback ? try exchange.codec.shrink(count: elements) : 1
        let average = try SummedAverage(codec, over: sum, hasFeedback: hasFeedback, shrink: shrink, workers: workers)
        // A `SummedAverage` holds its own codec and residual, so there are no sites.
        return (.sums(average), try sites(.chunks(of: 0, sendsBack: false)))
    }

    private func sites(_ layout: CompressionSites.Elements, as server: Int? = nil) throws(InputError)
        -> CompressionSites
    {
        try CompressionSites(
            layout, length: elements, codec: exchange.codec, hasFeedback: hasFeedback, rank: server ?? rank,
            workers: workers,
            seed: seed)
    }
}
