// Turns a request for collectives into sweeps, and refuses those that cannot run. Runs on the main thread.

import Benchmarks
import Collectives
import Compression
import Messaging
import Platform
import Reporting
package import SwitchModel
import Training

/// What a benchmark of collectives measures.
///
/// A sweep times one collective at all sizes. An exchange either really runs, or is "priced": the switch model, which
/// gives each message a latency and a transfer time, predicts its time.
struct CollectivePlan {
    let collectives: [SweptCollective]
    /// The worker counts in ascending order.
    let workerCounts: [Int]
    /// The placement of the workers at the largest worker count. There are several if the request compares them.
    let placements: [Placement]
    /// The sizes in bytes, which are the same for all worker counts.
    let sizes: [Int]
    /// The modelled networks, by latency, and then from the slowest to the fastest.
    let networks: [NetworkCost]
    let hasRandomDelays: Bool
    /// A sweep for each worker count, collective, placement and network.
    private(set) var parts: [CollectivePart] = []
    private(set) var notes: [String] = []

    let request: BenchmarkRequest
    let gradient: ExchangedGradient
    /// The machine when planning began. Reading it takes milliseconds, and a plan can have thousands of parts.
    private let machine: Topology
    /// The number of rounds if the user asks for no other.
    let usualRounds: Int
    /// Whether the times include the real time of codecs.
    let timesCodecs: Bool
    /// Whether all exchanges that can be priced are priced.
    private let isPriced: Bool
    /// Whether AllReduces are priced as consecutive steps of training, because the user asks about a gradient. This
    /// does not depend on the other contestants or bandwidths, so that adding one changes no other row's time.
    private var isBackToBack: Bool { isPriced && !hasRandomDelays && request.asksAboutGradient }
    private var rounds: Int { request.rounds(usual: usualRounds) }
    /// The messages and the duration of one round on a modelled clock, summed over the parts so far.
    private var messages = 0.0
    private var modelledSeconds = 0.0

    /// The longest sweep that the wall clock accepts, in seconds.
    private static let longestWait = 3600.0
    /// A limit on the default sizes: the vectors of all workers together take at most this many bytes.
    private static let mostBytes = 512 << 20
    /// On the virtual clock, a sweep whose vectors would take more bytes than this is priced.
    private static let mostBytesToRun = 4 << 30
    /// The most messages that a modelled clock carries.
    private static let mostMessages = 1_000_000_000

    /// Throws if a sweep needs more memory than is free, if a modelled clock would have to carry too many messages, or
    /// if the wall clock would run for more than an hour.
    init(_ request: BenchmarkRequest) throws(InputError) {
        self.request = request
        machine = try .ofThisMachine()
        gradient = try ExchangedGradient(request)
        let slowestFirst = request.networks.distinct.sorted {
            ($1.latencySeconds, $0.secondsPerMegabyte) > ($0.latencySeconds, $1.secondsPerMegabyte)
        }
        let usualNetwork = try NetworkCost(
            latencySeconds: 50e-6, secondsPerMegabyte: Bandwidth(parsing: "10Gbps").secondsPerMegabyte)
        networks = slowestFirst.isEmpty ? [usualNetwork] : slowestFirst
        if networks.count > 1, request.fitsNetwork {
            throw InputError(at: "--fit", "needs one \(Setting.bandwidth) and one \(Setting.latency)")
        }
        if networks.count > 1,
            Set(networks.compactMap { network in network.namedBandwidth.map { [$0, network.latencySeconds] } }).count
                < networks.count
        {
            throw InputError(at: "networks", "need different bandwidths or latencies, and equal links within each")
        }
        collectives = try request.sweptCollectives(for: gradient)
        timesCodecs = (request.codecTime ?? .measured) == .measured && collectives.contains { $0.codec != nil }
        isPriced = request.clock == .virtual && request.asksForChoice && request.timelineEvents == 0
        usualRounds = request.clock == .native || isPriced && timesCodecs ? BenchHarness.usualRounds : 1
        if request.clock == .virtual, request.givenRounds != nil, !timesCodecs {
            throw InputError(at: "--rounds", "needs measured times, but these modelled times are exact")
        }
        let asked = try Self.askedSizes(request, collectives, gradient)
        let counts = try Self.workerCounts(request, collectives, networks[0], files: gradient.fileCount)
        let placed = try request.place(workers: counts?.last)
        let mostWorkers = placed.placements[0].workers.count
        placements = placed.placements
        workerCounts = counts ?? [mostWorkers]
        let contestants = collectives.count * workerCounts.count * placements.count
        sizes = request.sizesInTime(
            request.hasLargestSize ? asked : Self.affordable(asked, workers: mostWorkers, request),
            contestants: contestants)
        hasRandomDelays = try Self.straggler(request, workers: mostWorkers).isDrawn
        if request.seed != nil, !hasRandomDelays, !collectives.contains(where: \.acceptsSeed) {
            throw InputError(
                at: "\(Setting.seed)", "needs \(Setting.straggler) lognormal or exponential, or \(Setting.codec)")
        }
        addGeneralNotes(placementNotes: placed.notes, askedSizes: asked, contestants: contestants)
        try addParts()
        let total = Double(rounds) * modelledSeconds
        if request.clock == .wall, total > Self.longestWait {
            throw InputError(
                at: "--clock wall", found: "a sweep that takes \(Quantity.seconds(total))",
                expected: "at most \(Quantity.seconds(Self.longestWait)): reduce the iterations (-n), sizes or delays")
        }
        if request.timelineEvents > 0, parts.count > 1 {
            throw InputError(
                at: "--svg or --trace",
                "needs one \(Setting.algorithm) at one worker count and placement, not \(parts.count)")
        }
    }

    private mutating func addGeneralNotes(placementNotes: [String], askedSizes: [Int], contestants: Int) {
        let mostWorkers = placements[0].workers.count
        // On the virtual clock all workers share one thread, so their placement does not matter.
        if request.clock == .native || request.clock == .wall { notes = placementNotes }
        if let note = request.processes?.bindingNote { notes.append(note) }
        let hasDroppedSizes = sizes.count < askedSizes.count
        if hasDroppedSizes { notes.append("with \(mostWorkers) workers " + BenchmarkRequest.note(onEndOf: sizes)) }
        notes += request.notesOnTime(bytes: sizes[sizes.count - 1], contestants: contestants)
        notes +=
            gradient.notes + gradient.notes(onWorkers: workerCounts)
            + networks[0].notes(workers: mostWorkers, servers: 0)
        guard mostWorkers > 1, collectives.contains(where: \.isCompressedAllReduce) else { return }
        if gradient.numbers.isShared {
            notes.append("all workers have the same gradient; different ones can have much larger errors")
        } else if case .oneOfSparse = gradient.numbers {
            notes.append("the nonzeros of the other workers are estimated; a file for each worker gives exact times")
        }
    }

    /// The size of a file's gradient, or the sizes of the request.
    private static func askedSizes(
        _ request: BenchmarkRequest, _ collectives: [SweptCollective], _ gradient: ExchangedGradient
    ) throws(InputError) -> [Int] {
        if let count = gradient.numbers.recordedCount { return [4 * count] }
        // All gossip graphs, or all bandwidths, at all sizes would take minutes.
        let defaultsToOneSize = request.asksForChoice || collectives.contains(where: \.standsForAllGraphs)
        guard defaultsToOneSize else {
            return try request.sweptSizes(largest: request.clock == .mpi ? 4 << 20 : 64 << 20)
        }
        if request.asksForChoice, let size = request.smallestBytes ?? request.largestBytes {
            return try request.sweptSizes(smallest: size, largest: size)
        }
        return request.hasSizes
            ? try request.sweptSizes(largest: 64 << 20) : try request.sweptSizes(smallest: 1 << 20, largest: 1 << 20)
    }

    /// The worker counts in ascending order. By default, there is a worker for each input file if there are several, as
    /// many workers as fit over MPI, and 8 on the virtual clock. Otherwise nil: the placement decides.
    private static func workerCounts(
        _ request: BenchmarkRequest, _ collectives: [SweptCollective], _ network: NetworkCost, files: Int
    ) throws(InputError) -> [Int]? {
        var counts = request.workerCounts.isEmpty ? nil : Set(request.workerCounts).sorted()
        if counts == nil, files > 1 { counts = [files] }
        if counts == nil, request.clock == .virtual {
            if try request.placementRules()[0].selectsCPUs { return nil }
            return [max(WorkerCount.usual, (network.links?.namedRanks.max() ?? 0) + 1)]
        }
        guard let layout = request.processes else { return counts }
        // The ranks that are not workers. Their number does not depend on the worker count, so any count will do.
        let servers = collectives.map { $0.ranks(workers: 2) - 2 }.max() ?? 0
        let chosenCounts = counts ?? [max(1, layout.capacity - servers)]
        if let workers = chosenCounts.last, workers + servers > layout.capacity {
            throw InputError(
                at: "\(Setting.workers)", found: "\(workers)" + (servers > 0 ? " and a server" : ""),
                expected: "at most \(Quantity.plural(layout.capacity, "rank")): start more processes, or raise "
                    + "--ranks-per-process")
        }
        if collectives.contains(.library) && (layout.ranksPerProcess > 1 || chosenCounts != [layout.capacity]) {
            throw InputError(at: SweptCollective.library.name, "needs exactly one worker in each process")
        }
        return chosenCounts
    }

    /// The sizes that fit into the memory budget. The first size is always kept.
    private static func affordable(_ sizes: [Int], workers: Int, _ request: BenchmarkRequest) -> [Int] {
        // With several processes, ignore the free memory, because all of them must choose the same sizes.
        let free = request.processes == nil ? request.freeBytes : request.memoryLimitBytes
        // A rank needs up to four vectors, so one vector of each rank may take a fifth of the free memory.
        let bytesOfAllRanks = min(mostBytes, (free ?? .max) / 5)
        let bytesPerVector = bytesOfAllRanks / min(workers, request.processes?.ranksPerProcess ?? .max)
        return sizes.filter { $0 == sizes[0] || $0 <= bytesPerVector }
    }

    /// The straggler model. Throws if it has no computation to slow down.
    private static func straggler(_ request: BenchmarkRequest, workers: Int) throws(InputError) -> Straggler {
        let place = "\(Setting.straggler)"
        let model = try Straggler(parsing: request.straggler ?? "none", ranks: workers, seed: request.seed ?? 1)
        if model.isTrace {
            throw InputError(at: "\(place) \(model.text)", "cannot be used with `relaxed bench collectives`")
        }
        if model != .none, (request.computeSeconds ?? 0) == 0 { throw InputError(at: place, "needs --compute") }
        return model
    }

    // MARK: Parts

    private mutating func addParts() throws(InputError) {
        let rules = try request.placementRules()
        for workers in workerCounts {
            // Only a price can be that of lists. A sweep that really runs sends whole vectors.
            let sample = try? gradient.numbers.listSample(workers: workers)
            if sample != nil {
                let lists =
                    "\(Setting.codec) nonzeros times the lists that gradient-aggregation would send for this sparse input"
                notes.append(isPriced ? "without a codec, this sparse input travels as lists of nonzeros" : lists)
            }
            let contestants = ExchangeContestants(
                request: request, networks: networks, workers: workers, counts: sizes.map { $0 / 4 },
                lists: isPriced ? sample.map { ListSizes($0, workers: workers) } : nil)
            let all = try contestants.all(for: collectives)
            for collective in all {
                for rule in rules {
                    try add(collective, among: all.count, workers: workers, by: rule, lists: contestants.lists)
                }
            }
        }
        notes = notes.distinct
    }

    /// The placement of this process's ranks among `count` ranks; nil if it has none.
    func place(ranks count: Int, by rule: PlacementRule) throws(InputError) -> Placement? {
        guard let layout = request.processes else { return try Placement(rule, workers: count, on: machine) }
        return try layout.place(ranks: count, by: rule)
    }

    /// Adds a part for each network. A default codec that does not fit into memory gets a note instead.
    private mutating func add(
        _ collective: SweptCollective, among contestants: Int, workers: Int, by rule: PlacementRule, lists: ListSizes?
    )
        throws(InputError)
    {
        let mayBePriced = request.clock == .virtual && request.timelineEvents == 0 && ExchangePricing.suits(collective)
        let sharedPricing = ExchangePricing(codingScale: request.codingScale)
        let option = "\(Setting.algorithm)"
        let sizeSource = gradient.paths.first ?? "-e"
        let freeBytes = request.freeBytes ?? .max
        for network in networks {
            let placement = try place(ranks: collective.ranks(workers: workers), by: rule)
            if let placement { addNotes(on: placement, workers: workers) }
            var sweep = try sweep(of: collective, workers: workers, on: placement, over: network)
            if case .allReduce(let algorithm) = collective { sweep.lists = lists?.programs(of: .flat(algorithm)) }
            if collective.codec == nil, let groups = sweep.hierarchy {
                sweep.lists = lists?.programs(of: .hierarchical(groups))
            }
            // `prepare` builds the gossip graph, on which the memory depends. It also allocates the codec, so a sweep
            // with a codec is prepared only after a first check of the memory.
            if collective.codec == nil { try sweep.prepare(at: option) }
            let isTooLarge = sweep.memoryBytes > min(Self.mostBytesToRun, freeBytes)
            let pricing = mayBePriced && (isPriced || isTooLarge) ? sharedPricing : nil
            let memory = pricing?.memoryBytes(of: sweep) ?? sweep.memoryBytes
            if let codec = collective.codec, !request.names(codec), request.processes == nil, memory > freeBytes {
                return notes.append("left out \(codec), which needs about \(Quantity.bytes(memory)) of memory")
            }
            let largest = sweep.sizes.max() ?? 0
            try request.requireMemory(memory, within: freeBytes, at: largest, for: sizeSource)
            if collective.codec != nil {
                try sweep.prepare(at: option)
                let preparedMemory = pricing == nil ? sweep.memoryBytes : memory
                try request.requireMemory(preparedMemory, within: freeBytes, at: largest, for: sizeSource)
            }
            if pricing != nil && !isPriced {
                notes.append("the largest vectors are not sent: the switch model gives their exact times")
            }
            notes += pricing?.notes(on: sweep) ?? []
            var predicted: [Double]?
            if pricing != nil, sweep.isBackToBack, !collective.isPredictable {
                sweep.iterations = sizes.map { _ in request.iterations ?? 1 }
            } else if request.clock.isModel {
                predicted = try planAndPredict(&sweep, Self.straggler(request, workers: workers), over: network)
            } else {
                planIterations(of: &sweep, among: contestants)
            }
            var part = CollectivePart(
                sweep: sweep, placement: placement, predictedSeconds: collective.isPredictable ? predicted : nil)
            part.pricing = pricing
            part.errorLimit = ErrorLimit(request.maxError)
            part.comparesPlacements = request.comparesPlacements
            if request.asksForChoice && request.clock.isModel { part.bitsPerSecond = network.namedBandwidth }
            if networks.contains(where: { $0.latencySeconds != network.latencySeconds }) {
                part.latencySeconds = network.latencySeconds
            }
            parts.append(part)
        }
    }

    /// Says if ranks share cores. A parameter server is an extra rank, so it may be the only one without its own.
    private mutating func addNotes(on placement: Placement, workers: Int) {
        if placements.count > 1 {
            notes += placement.notices.map { "\(placement.rule): \($0)" }
            return
        }
        guard request.clock == .native || request.clock == .wall, placement.workers.count > workers else { return }
        let server = placement.workers[workers]
        let hasNeighbour = placement.workers[..<workers].contains {
            $0.core == server.core && $0.package == server.package
        }
        let sharesCore = server.core == nil ? placement.oversubscription > 1 : hasNeighbour
        if sharesCore {
            notes.insert("the parameter server shares a core with a worker", at: 0)
        }
    }

    private func sweep(
        of collective: SweptCollective, workers: Int, on placement: Placement?, over network: NetworkCost
    )
        throws(InputError) -> CollectiveSweep
    {
        let clock: FabricClock =
            switch request.clock {
            case .native, .mpi: .native
            case .wall: .wall(network.placingServers(after: workers))
            case .virtual: .virtual(network.placingServers(after: workers))
            }
        let warmUps = request.warmUps ?? 5
        var sweep = CollectiveSweep(
            collective: collective, workers: workers, clock: clock, computeSeconds: request.computeSeconds ?? 0,
            straggler: try Self.straggler(request, workers: workers), sizes: collective == .barrier ? [0] : sizes,
            warmups: clock.isModel ? min(warmUps, 1) : warmUps, keptEvents: request.timelineEvents)
        sweep.processes = request.processes
        sweep.seed = request.seed ?? 1
        sweep.input = gradient.numbers
        sweep.sendsInputAsStored = clock.isModel && collective.codec.map(gradient.isStored) == true
        sweep.codecTime = sweep.sendsInputAsStored ? CodecTime.none : request.codecTime ?? .measured
        sweep.isBackToBack = isBackToBack && collective.isAllReduce
        // A hierarchical AllReduce needs its groups, whether or not it carries a codec.
        var plain = collective
        if case .compressed(let route, _) = collective {
            plain = try SweptCollective(withoutCodec: route, at: route.name)
        }
        if case .hierarchical(let groups) = plain {
            sweep.hierarchy = try hierarchy(groups: groups, workers: workers, placement)
        }
        return sweep
    }

    /// Sets the iterations of a sweep on a real clock.
    private func planIterations(of sweep: inout CollectiveSweep, among contestants: Int) {
        // Half of a time limit is left for warm-ups and checks.
        let cases = contestants * workerCounts.count * placements.count * sizes.count * rounds
        sweep.planIterations(rounds: rounds, seconds: (request.maxSeconds ?? .infinity) / Double(2 * cases))
        if let count = request.iterations {
            sweep.iterations = sweep.sizes.map { _ in count }
            sweep.secondsPerSize = .infinity
            sweep.warmupSeconds = .infinity
        }
        if request.warmUps != nil { sweep.warmupSeconds = .infinity }
    }

    /// The groups of the hierarchical AllReduce. By default, each MPI process is a group. Within one process, groups
    /// follow the network file, or on the native clock the machine's topology.
    private func hierarchy(groups: Int?, workers: Int, _ placement: Placement?) throws(InputError) -> Hierarchy {
        let place = "\(Setting.algorithm) \(Hierarchy.name)"
        if groups == nil, let links = networks[0].links, !links.groups.isEmpty {
            return try Hierarchy(groups: links.groups(workers: workers), at: place)
        }
        let perProcess = request.processes?.ranksPerProcess ?? 1
        let fillsProcesses = perProcess > 1 && workers.isMultiple(of: perProcess)
        let count = groups ?? (fillsProcesses ? workers / perProcess : nil)
        let followed = (request.clock == .native ? placement : nil) ?? Placement.unpinned(workers: workers)
        return try Hierarchy(groups: count, following: followed.workers, at: place)
    }

    /// Sets the iterations of a sweep on a modelled clock, and returns the predicted median time of each size.
    private mutating func planAndPredict(
        _ sweep: inout CollectiveSweep, _ straggler: Straggler, over network: NetworkCost
    ) throws(InputError) -> [Double] {
        let cost = network.placingServers(after: sweep.workers)
        try requireFeasible(messages: Double(sweep.messageCount * sizes.count))
        let firstStepSeconds = sizes.map { sweep.predictedSeconds(over: cost, bytes: $0, steps: 0..<1)[0] }
        try requireFinite(firstStepSeconds)
        sweep.iterations = firstStepSeconds.map { modelledIterations(sweep, predicted: $0, straggler) }
        // Each size has up to 2 untimed iterations: a warm-up and the verification run.
        messages += sweep.iterations.reduce(0) { $0 + Double($1 + 2) * Double(sweep.messageCount) }
        try requireFeasible(messages: messages)
        var predicted: [Double] = []
        for i in sizes.indices {
            let timed = sweep.steps(size: i)
            // Count the verification run as one more iteration. This overestimates its time, because its workers do not
            // compute.
            if request.checksResults { modelledSeconds += firstStepSeconds[i] }
            let start = timed.lowerBound - UInt64(sweep.warmups)
            let seconds = sweep.predictedSeconds(over: cost, bytes: sizes[i], steps: start..<timed.upperBound)
            modelledSeconds += seconds.reduce(0, +)
            predicted.append(Samples(Array(seconds.dropFirst(sweep.warmups))).p50Seconds)
        }
        try requireFinite([modelledSeconds])
        return predicted
    }

    /// The number of timed iterations. `-n` sets it. The default depends on the clock:
    /// - Wall clock: as many iterations as take about a second, from 5 to 200.
    /// - Virtual clock: 1, because all iterations take the same time. Random stragglers and codecs make the times vary.
    ///   The sweep then gets enough iterations for about 300,000 messages: 2 to 20 with stragglers, or 2 to 5 with a
    ///   codec.
    private func modelledIterations(_ sweep: CollectiveSweep, predicted: Double, _ straggler: Straggler) -> Int {
        if let n = request.iterations { return n }
        if request.clock == .wall { return min(max(Int(1 / max(predicted, 1e-4)), 5), 200) }
        let mostIterations =
            if straggler.isDrawn { 20 } else if sweep.collective.isPredictable || isPriced { 1 } else { 5 }
        return min(max(300_000 / max(1, sweep.messageCount), 2), mostIterations)
    }

    /// Throws if a modelled clock would have to carry too many messages.
    private func requireFeasible(messages: Double) throws(InputError) {
        guard messages > Double(Self.mostMessages) else { return }
        throw InputError(
            at: "--clock \(request.clock.rawValue)",
            found: "about \(Quantity.count(messages)) messages",
            expected: "at most \(Quantity.grouped(Self.mostMessages)): "
                + "reduce the workers, sizes or iterations")
    }

    /// Throws if a time exceeds 1e300 seconds. Below this limit, sums of times and times in microseconds stay finite.
    private func requireFinite(_ seconds: [Double]) throws(InputError) {
        guard let longest = seconds.max(), !(longest <= 1e300) else { return }
        throw InputError(
            at: "--latency", found: "times beyond 1e300 seconds", expected: "smaller messages or times")
    }
}

extension NetworkCost {
    /// The bandwidth of a port in bits per second. A megabyte has 8e6 bits.
    package var bitsPerSecond: Double { 8e6 / secondsPerMegabyte }
    /// The bandwidth by which an answer names the network; nil if its links differ or take no time.
    fileprivate var namedBandwidth: Double? { links == nil && bitsPerSecond.isFinite ? bitsPerSecond : nil }
}
