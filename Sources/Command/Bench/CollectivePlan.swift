// Turns the options of `relaxed bench collectives` into sweeps, and refuses those that cannot run. Runs on the main
// thread.

import Benchmarks
import Collectives
import CommandOptions
import Compression
import Messaging
import Planning
import Platform
import Reporting
import SwitchModel

/// What `relaxed bench collectives` measures.
struct CollectivePlan {
    let collectives: [SweptCollective]
    /// The worker counts in ascending order.
    let workerCounts: [Int]
    /// The placement of the workers at the largest worker count. With `--placement distances`, there is one placement
    /// for each distance.
    let placements: [Placement]
    /// The sizes in bytes, which are the same for all worker counts.
    let sizes: [Int]
    /// The modelled networks, from the slowest to the fastest.
    let networks: [NetworkCost]
    let hasRandomDelays: Bool
    private(set) var parts: [CollectivePart] = []
    private(set) var notes: [String] = []

    private let given: GivenOptions
    private let gradient: ExchangedGradient
    private let keptEvents: Int
    /// The number of rounds if the user asks for no other.
    let usualRounds: Int
    /// Whether the times include the real time of codecs.
    let timesCodecs: Bool
    /// Whether the switch model prices the exchanges that it can, so that they need not run.
    private let isPriced: Bool
    private var rounds: Int { given.rounds ?? (given.n == nil ? usualRounds : 1) }
    /// The number of messages that one round of the benchmark sends on a modelled clock. `modelledSeconds` is the
    /// duration of that round.
    private var messages = 0.0
    private var modelledSeconds = 0.0

    /// The longest sweep that the wall clock accepts, in seconds.
    private static let longestWait = 3600.0
    /// A limit on the default sizes: the vectors of all workers together take at most this many bytes.
    private static let mostBytes = 512 << 20

    /// Throws if a sweep needs more memory than is free, if a modelled clock would have to carry more than
    /// `SimulateCommand.mostMessages` messages, or if the wall clock would run for more than an hour.
    ///
    /// `variants` differ only in their placements.
    init(_ variants: [GivenOptions], gradient: ExchangedGradient, keptEvents: Int) throws(InputError) {
        let given = variants[0]
        self.given = given
        self.gradient = gradient
        self.keptEvents = keptEvents
        networks = try given.networkCosts()
        collectives = try given.sweptCollectives(shapes: gradient.shapes)
        let codingTime = try given.codingTime() ?? .measured
        timesCodecs = codingTime == .measured && collectives.contains { $0.codec != nil }
        isPriced = given.clockKind == .virtual && given.asksForChoice && keptEvents == 0
        usualRounds = given.clockKind == .native || isPriced && timesCodecs ? BenchHarness.usualRounds : 1
        if given.clockKind == .virtual, given.rounds != nil, !timesCodecs {
            throw InputError(at: "\(Options.run.rounds)", "needs measured times, but these virtual times are exact")
        }
        let asked = try Self.askedSizes(given, collectives, gradient)
        let counts = try Self.workerCounts(given, collectives)
        let placed = try variants.map { variant throws(InputError) in try variant.place(workers: counts?.last) }
        let most = placed[0].placement.workers.count
        placements = placed.map(\.placement)
        workerCounts = counts ?? [most]
        sizes = given.sizesInTime(
            given.e == nil ? Self.affordable(asked, workers: most, given) : asked,
            contestants: collectives.count * (counts?.count ?? 1) * variants.count)
        hasRandomDelays = try Self.straggler(given, workers: most).isDrawn
        if given.seed != nil, !hasRandomDelays, !collectives.contains(where: \.acceptsSeed) {
            throw InputError(
                at: "\(Options.run.seed)",
                "needs \(Options.clock.straggler) lognormal or exponential, or \(Options.exchange.codec)")
        }

        // On the virtual clock all workers share one thread, so their placement does not matter.
        if given.clockKind == .native || given.clockKind == .wall { notes = placed.flatMap(\.notices).distinct }
        if let note = given.processes?.bindingNote { notes.append(note) }
        if sizes.count < asked.count { notes.append("with \(most) workers " + GivenOptions.note(onEndOf: sizes)) }
        notes += gradient.notes + networks[0].notes(workers: most, servers: 0)
        for workers in workerCounts {
            for collective in collectives.flatMap({ $0.contestants(workers: workers, seed: given.seed ?? 1) }).distinct
            {
                for variant in variants {
                    let placement = try variant.place(ranks: collective.ranks(workers: workers))
                    try add(collective, workers: workers, on: placement)
                }
            }
        }
        // Collect the notices of all placements, because they can differ between distances. A parameter server is an
        // extra rank, and may get a CPU of its own only at some distances.
        for case let placement? in parts.map(\.placement) where variants.count > 1 {
            notes = (notes + placement.notices.map { "\(placement.rule): \($0)" }).distinct
        }
        let total = Double(rounds) * modelledSeconds
        if given.clockKind == .wall, total > Self.longestWait {
            throw InputError(
                at: "\(Options.clock.clock) wall", found: "a sweep that takes \(Quantity.seconds(total))",
                expected: "at most \(Quantity.seconds(Self.longestWait)): "
                    + "reduce the iterations (\(Options.sweep.n)), sizes or delays")
        }
    }

    /// The size of a file's gradient, or the sizes of the options.
    private static func askedSizes(
        _ given: GivenOptions, _ collectives: [SweptCollective], _ gradient: ExchangedGradient
    )
        throws(InputError) -> [Int]
    {
        if let count = gradient.numbers.recordedCount { return [4 * count] }
        // All graphs, or all bandwidths, at all sizes would take minutes.
        guard given.asksForChoice || collectives.contains(where: \.standsForAllGraphs) else {
            return try given.sizes(unit: 4, largest: given.clockKind == .mpi ? "4M" : "64M")
        }
        if given.asksForChoice, let size = given.b ?? given.e {
            return try given.sizes(unit: 4, smallest: size, largest: size)
        }
        let isOneSize = given.b == nil && given.e == nil
        return try given.sizes(unit: 4, smallest: isOneSize ? "1M" : "4", largest: isOneSize ? "1M" : "64M")
    }

    /// The worker counts of `--workers`, in ascending order. Without that option, the count depends on the clock: as
    /// many workers as fit for `--clock mpi`, and 8 for the virtual clock. For other clocks the result is nil.
    private static func workerCounts(_ given: GivenOptions, _ collectives: [SweptCollective]) throws(InputError)
        -> [Int]?
    {
        // Only a single count may have a unit, as in 1k.
        let counts =
            if let count = try? given.workerCount() { Optional([count]) } else {
                try given.workerCounts().map { Set($0).sorted() }
            }
        if counts == nil, given.clockKind == .virtual {
            if try given.placementPolicy().hasOwnCPUs { return nil }
            return [max(WorkerCount.usual, try given.ranksOfNetwork())]
        }
        guard let layout = given.processes else { return counts }
        let servers = collectives.map { $0.ranks(workers: 2) - 2 }.max() ?? 0
        let found = counts ?? [max(1, layout.capacity - servers)]
        if let workers = found.last, workers + servers > layout.capacity {
            throw InputError(
                at: "\(Options.run.workers)", found: "\(workers)" + (servers > 0 ? " and a server" : ""),
                expected: "at most \(Quantity.plural(layout.capacity, "rank")): start more processes, or raise "
                    + "\(Options.clock.ranksPerProcess)")
        }
        if collectives.contains(.library) && (layout.ranksPerProcess > 1 || found != [layout.capacity]) {
            throw InputError(at: SweptCollective.library.name, "needs exactly one worker in each process")
        }
        return found
    }

    /// The sizes that fit into the memory budget. The first size is always kept. A rank needs up to four vectors.
    private static func affordable(_ sizes: [Int], workers: Int, _ given: GivenOptions) -> [Int] {
        // With several processes, ignore the free memory, because all of them must choose the same sizes.
        let free = given.processes == nil ? availableMemoryBytes() : nil
        let budget = min(mostBytes, (free ?? .max) / 5) / min(workers, given.processes?.ranksPerProcess ?? .max)
        return sizes.filter { $0 == sizes[0] || $0 <= budget }
    }

    /// The straggler model. Throws if it has no computation to slow down.
    private static func straggler(_ given: GivenOptions, workers: Int) throws(InputError) -> Straggler {
        let place = "\(Options.clock.straggler)"
        let model = try given.stragglers(workers: workers, seed: given.seed ?? 1)
        if model.isTrace {
            throw InputError(at: "\(place) \(model.text)", "cannot be used with `relaxed bench collectives`")
        }
        if model != .none, given.compute ?? 0 == 0 { throw InputError(at: place, "needs \(Options.clock.compute)") }
        return model
    }

    // MARK: One part

    /// Adds a part for each network.
    private mutating func add(_ collective: SweptCollective, workers: Int, on placement: Placement?) throws(InputError)
    {
        let pricing = isPriced && ExchangePricing.suits(collective) ? ExchangePricing() : nil
        for network in networks {
            var part = try part(collective, workers: workers, on: placement, over: network, pricing: pricing)
            part.pricing = pricing
            part.errorLimit = ErrorLimit(given.maxError)
            let hasBandwidth = given.clockKind.isModel && network.links == nil && network.bitsPerSecond.isFinite
            if given.asksForChoice && hasBandwidth { part.bitsPerSecond = network.bitsPerSecond }
            parts.append(part)
        }
    }

    private mutating func part(
        _ collective: SweptCollective, workers: Int, on placement: Placement?, over network: NetworkCost,
        pricing: ExchangePricing?
    ) throws(InputError) -> CollectivePart {
        let isModel = given.clockKind.isModel
        let straggler = try Self.straggler(given, workers: workers)
        var sweep = CollectiveSweep(
            collective: collective, workers: workers, clock: given.fabricClock(workers: workers, over: network),
            computeSeconds: given.compute ?? 0, straggler: straggler, sizes: collective == .barrier ? [0] : sizes,
            warmups: isModel ? min(given.warmUps, 1) : given.warmUps, keptEvents: keptEvents)
        sweep.processes = given.processes
        sweep.seed = given.seed ?? 1
        sweep.input = gradient.numbers
        sweep.codecTime = try given.codingTime() ?? .measured
        if case .hierarchical(let groups) = collective {
            sweep.hierarchy = try hierarchy(groups: groups, workers: workers, placement)
        }
        func requireMemory() throws(InputError) {
            let place = gradient.paths.first ?? "\(Options.sweep.e)"
            let memory = pricing?.memoryBytes(of: sweep) ?? sweep.memoryBytes
            try BenchHarness.requireMemory(memory, at: sweep.sizes.max() ?? 0, for: place)
        }
        try requireMemory()
        try sweep.prepare(at: "\(Options.run.algorithm)")
        var predicted: [Double]?
        if isModel {
            predicted = try model(&sweep, straggler, over: network)
        } else {
            // Half of a time limit is left for warm-ups and checks.
            let cases = collectives.count * workerCounts.count * placements.count * sizes.count * rounds
            sweep.planIterations(rounds: rounds, seconds: (given.maxSeconds ?? .infinity) / Double(2 * cases))
            if let n = given.n {
                sweep.iterations = sweep.sizes.map { _ in n }
                sweep.secondsPerSize = .infinity
                sweep.warmupSeconds = .infinity
            }
            if given.w != nil { sweep.warmupSeconds = .infinity }
        }
        // The graph's messages are known only now.
        try requireMemory()
        return CollectivePart(
            sweep: sweep, placement: placement, predictedSeconds: collective.isPredictable ? predicted : nil)
    }

    /// The groups of the hierarchical AllReduce. By default, each MPI process is a group. Within one process, groups
    /// follow the network file, or on the native clock the machine's topology.
    private func hierarchy(groups: Int?, workers: Int, _ placement: Placement?) throws(InputError) -> Hierarchy {
        let place = "\(Options.run.algorithm) \(Hierarchy.name)"
        if groups == nil, let links = networks[0].links, !links.groups.isEmpty {
            return try Hierarchy(groups: links.groups(workers: workers), at: place)
        }
        let perProcess = given.processes?.ranksPerProcess ?? 1
        let count = groups ?? (perProcess > 1 && workers.isMultiple(of: perProcess) ? workers / perProcess : nil)
        let real = given.clockKind == .native ? placement : nil
        return try Hierarchy(groups: count, following: (real ?? .unpinned(workers: workers)).workers, at: place)
    }

    /// Sets the iterations of a sweep on a modelled clock, and returns the predicted median time of each size.
    private mutating func model(_ sweep: inout CollectiveSweep, _ straggler: Straggler, over network: NetworkCost)
        throws(InputError) -> [Double]
    {
        let cost = network.placingServers(after: sweep.workers)
        try requireEnd(messages: Double(sweep.messageCount * sizes.count))
        let first = sizes.map { sweep.predictedSeconds(over: cost, bytes: $0, steps: 0..<1)[0] }
        try requireFinite(first)
        sweep.iterations = first.map { modelledIterations(sweep, predicted: $0, straggler) }
        messages += sweep.iterations.reduce(0) { $0 + Double($1 + 2) * Double(sweep.messageCount) }
        try requireEnd(messages: messages)
        var predicted: [Double] = []
        for i in sizes.indices {
            let timed = sweep.steps(size: i)
            // Count the verification run as one more iteration. This overestimates its time, because its workers do not
            // compute.
            if given.checksResults { modelledSeconds += first[i] }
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
        if let n = given.n { return n }
        if given.clockKind == .wall { return min(max(Int(1 / max(predicted, 1e-4)), 5), 200) }
        let most = if straggler.isDrawn { 20 } else if sweep.collective.isPredictable || isPriced { 1 } else { 5 }
        return min(max(300_000 / max(1, sweep.messageCount), 2), most)
    }

    private func requireEnd(messages: Double) throws(InputError) {
        guard messages > Double(SimulateCommand.mostMessages) else { return }
        throw InputError(
            at: "\(Options.clock.clock) \(given.clockKind.rawValue)",
            found: "about \(Quantity.count(messages)) messages",
            expected: "at most \(Quantity.grouped(SimulateCommand.mostMessages)): "
                + "reduce the workers, sizes or iterations")
    }

    /// Throws if a time exceeds 1e300 seconds. Below this limit, sums of times and times in microseconds stay finite.
    private func requireFinite(_ seconds: [Double]) throws(InputError) {
        guard let last = seconds.max(), !(last <= 1e300) else { return }
        throw InputError(
            at: "\(Options.clock.latency)", found: "times beyond 1e300 seconds", expected: "smaller messages or times")
    }
}
