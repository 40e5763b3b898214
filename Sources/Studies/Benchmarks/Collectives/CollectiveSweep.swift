// Measures one collective over a sweep of sizes. The main thread creates a sweep, and the workers' threads run this
// code.

package import Collectives
import Compression
import Graphs
package import Messaging
package import Platform
package import SwitchModel
import Synchronization
import Training

/// Times a collective. Before each iteration, the ranks rewrite their vectors, wait for each other, and compute.
package struct CollectiveSweep: Sendable {
    package let collective: SweptCollective
    /// The number of workers, without a dedicated server.
    package let workers: Int
    let clock: FabricClock
    /// The time that a worker computes before each exchange.
    let computeSeconds: Double
    let straggler: Straggler
    /// The sizes of the vectors in bytes.
    package private(set) var sizes: [Int]
    /// The number of timed iterations for each size, in one round.
    package var iterations: [Int] = []
    package private(set) var warmups: Int
    /// The number of messages and computations to keep in the timeline. Only the virtual clock records a timeline.
    let keptEvents: Int
    /// The time limit for the timed iterations of one size. Once it has passed, the remaining iterations are skipped.
    /// At least one iteration always runs.
    package var secondsPerSize = Double.infinity
    /// After this time, the remaining warm-up iterations of a size are skipped.
    package var warmupSeconds = Double.infinity
    /// The processes among which the ranks are divided; nil for this process alone.
    package var processes: RankLayout?
    /// The groups, which `hierarchical` requires.
    package var hierarchy: Hierarchy?
    /// The seed of the codec and of its input.
    package var seed: UInt64 = 1
    /// The numbers that codecs encode.
    package var input = CodecInput.heavyTailed
    package var codecTime = CodecTime.measured
    /// Whether the input already has the codec's 16-bit format, so that `codecTime` is `none`.
    package var sendsInputAsStored = false
    /// Whether predictions let a worker begin each step as soon as it has finished the one before, as in training.
    package var isBackToBack = false
    /// The predicted messages of a plain AllReduce, if it sends lists of nonzeros.
    package var lists: (any RankPrograms)?
    /// The clock of the benchmark's time limit. It may pause while errors are measured.
    var limitClock = LimitClock()
    /// After this request, the sweep ends with the sizes that it has finished.
    var stop = StopRequest()
    /// The graph of gossip, and how fast it mixes. `prepare` sets them.
    private(set) var gossip: (mixing: Mixing, figures: GraphMixing)?
    /// Whether the codec is biased, and so has error feedback. `prepare` sets it.
    package private(set) var hasFeedback = false
    /// Whether the codec loses nothing. `prepare` sets it.
    private(set) var isLossless = false
    /// The exchange of an AllReduce with a codec; nil for other collectives.
    var exchange: CompressedExchange? {
        guard case .compressed(let route, let codec) = collective else { return nil }
        return CompressedExchange(codec, by: route, in: hierarchy, hasFeedback: hasFeedback)
    }
    /// The exchanges in one iteration. A graph that changes from round to round goes through its whole cycle, and its
    /// times and bytes are the mean of that cycle.
    var cycle: Int { gossip?.mixing.graph.period ?? 1 }
    /// Whether the machine's clock advances in steps, as under Hyper-V. Short exchanges are then timed in batches.
    package var hasCoarseClock = ClockCost.isCoarse

    /// The exchanges between two readings of the clock.
    package func exchangesPerTiming(bytes: Int) -> Int {
        // Several processes never batch, because the clocks of their machines could differ.
        let isBatched = hasCoarseClock && !clock.isModel && processes == nil && bytes <= 64 << 10
        // With steps of 100 ns, a batch resolves the time of one exchange to 3 ns.
        let cyclesPerBatch = 37
        return cycle * (isBatched ? cyclesPerBatch : 1)
    }

    package init(
        collective: SweptCollective, workers: Int, clock: FabricClock, computeSeconds: Double, straggler: Straggler,
        sizes: [Int], warmups: Int, keptEvents: Int
    ) {
        self.collective = collective
        self.workers = workers
        self.clock = clock
        self.computeSeconds = computeSeconds
        self.straggler = straggler
        self.sizes = sizes
        self.warmups = warmups
        self.keptEvents = keptEvents
    }

    /// The iterations at which the time limits ended the warm-up and the timing of one size. Iterations are counted
    /// from the first warm-up.
    ///
    /// Relaxed ordering suffices: rank 0 stores an iteration's number before the barrier that begins that iteration,
    /// and the other ranks load it after the barrier. They may see a later iteration's number early, but that does not
    /// change what they do.
    private final class Cutoffs: Sendable {
        /// The first timed iteration, and the first one that does not run. `Int.max` until a limit is reached.
        let firstTimed = Atomic(Int.max)
        let end = Atomic(Int.max)
    }

    /// The measurements of one rank at one size.
    private struct Times {
        /// When each timed iteration began and ended, in seconds.
        var starts: [Double] = []
        var ends: [Double] = []
        /// On the wall clock: the longest time by which a wait overshot its deadline, for each iteration.
        var lateness: [Double] = []
        var copySeconds: [Double] = []
        var check = CollectiveCheck(wrong: 0)
        var compressionRatio: Double?
        /// The bytes that the rank sent in the timed iterations.
        var sentBytes = 0
        /// The time that the rank spent on encoding and decoding in the timed iterations.
        var codingSeconds = 0.0

        init() {}

        /// Reads one rank's times. They have no codec metrics: the results need only those of rank 0.
        init(from message: inout ControlMessage) {
            starts = message.takeAll()
            ends = message.takeAll()
            copySeconds = message.takeAll()
            check.wrong = message.take()
            sentBytes = message.take()
        }

        func add(to message: inout ControlMessage) {
            for values in [starts, ends, copySeconds] { message.add(all: values) }
            message.add(check.wrong)
            message.add(sentBytes)
        }
    }

    /// Builds the graph of gossip, and finds the codec's properties. Throws if the graph or the codec does not suit the
    /// collective, N or a size. Errors about the collective name `place` as their source.
    package mutating func prepare(at place: String) throws(InputError) {
        if let mixing = try collective.graph(workers: workers, seed: seed, at: place)?.mixing {
            // `ring-exchange` is also run with thousands of workers, whose eigenvalues would take long.
            gossip = (mixing, GraphMixing(mixing, findsRho: collective != .ringExchange))
        }
        if let codec = exchange?.codec, let largest = sizes.max() {
            hasFeedback = try codec.needsFeedback(count: largest / 4)
            isLossless = try codec.makeCodec(count: largest / 4).relativeErrorBound == 0
        }
        // Build one rank's codecs for each size, only to see whether that throws.
        for bytes in sizes {
            do { _ = try codedMessages(rank: 0, elements: bytes / 4) } catch {
                guard error.place == "\(Setting.collective)" else { throw error }
                throw InputError(at: place, found: error.found, expected: error.expected)
            }
        }
    }

    /// Sets the iterations for real threads: enough for a stable median, but within `seconds` for each size and round.
    /// With many workers or on a busy machine, an iteration can take a thousand times as long as planned.
    package mutating func planIterations(rounds: Int, seconds: Double = .infinity) {
        iterations = sizes.map { bytes in
            // All rounds together move about 256 MiB. The overhead of an iteration counts as 16 KiB.
            let ofAllRounds = min(max((256 << 20) / (workers * bytes + (16 << 10)), 20), 5_000)
            return max(ofAllRounds / rounds, 4)
        }
        // The rounds share 0.2 seconds for each size. Rounds beyond the usual number add to that time.
        secondsPerSize = min(seconds, 0.2 / Double(min(rounds, BenchHarness.usualRounds)))
        warmupSeconds = secondsPerSize / 4
    }

    /// The same sweep with only some of its sizes.
    func restricted(to kept: [Int]) -> CollectiveSweep {
        var sweep = self
        sweep.sizes = sizes.filter(kept.contains)
        sweep.iterations = zip(sizes, iterations).filter { kept.contains($0.0) }.map(\.1)
        return sweep
    }

    /// The same sweep with one iteration on random vectors of at most `bytes`.
    func shortened(to bytes: Int) -> CollectiveSweep {
        var sweep = self
        sweep.sizes = [min(bytes, sizes.max() ?? 0)]
        sweep.iterations = [1]
        sweep.warmups = 0
        sweep.input = .normal
        return sweep
    }

    /// Whether a rank needs a second vector: for memcpy, for mixing, or to check a codec.
    private var needsSpare: Bool { !clock.isModel || collective.codec != nil || gossip != nil }

    /// The approximate memory for the ranks' vectors and the messages between them.
    package var memoryBytes: Int {
        // The virtual clock copies each message. Codecs have messages, their own buffers and residuals.
        let messageCopies = clock.isModel ? Int((gossip?.figures.degree ?? 1).rounded(.up)) : 0
        let codecVectors = collective.codec == nil ? 0 : 4
        var vectors = 1 + (needsSpare ? 1 : 0) + messageCopies + codecVectors
        switch collective {
        case .allReduce(.recursiveDoubling): vectors += 1
        // Chunks that wrap around are copied.
        case .allReduce(.halvingDoubling) where workers.nonzeroBitCount > 1: vectors += 4
        // An entry takes two floats, and a rank has up to six lists that are as long as the sum.
        case .lists(_, let density): vectors += 1 + Int(12 * density * Double(workers))
        default: break
        }
        if case .byWorker = input, collective.codec != nil { vectors += 2 }
        let ranks = min(collective.ranks(workers: workers), processes?.ranksPerProcess ?? .max)
        return (ranks * vectors).multiplied(by: sizes.max() ?? 0)
    }

    /// One rank's codecs; nil without a codec.
    func codedMessages(rank: Int, elements: Int) throws(InputError) -> CodedMessages? {
        if let exchange { return try average(by: exchange, rank: rank, elements: elements) }
        guard let codec = collective.codec else { return nil }
        return try CompressedGossip(
            codec: codec, elements: elements, rank: rank, workers: workers, seed: seed,
            codecTime: clock.isModel ? codecTime : .none)
    }

    /// One rank's codecs for an AllReduce.
    func average(by exchange: CompressedExchange, rank: Int, elements: Int) throws(InputError) -> CompressedAverage {
        try CompressedAverage(
            exchange, elements: elements, rank: rank, workers: workers, seed: seed,
            codecTime: clock.isModel ? codecTime : .none)
    }

    /// Runs one round, and returns a result for each size that was finished. `placement` places this process's ranks;
    /// it is nil if the process has no ranks. If there are several processes, only process 0 gets results.
    package func run(placement: Placement?, isChecked: Bool) throws -> (round: [CollectiveRound], timeline: Timeline?) {
        let fabric = try Fabric(
            count: collective.ranks(workers: workers), clock: clock, straggler: straggler, placement: placement,
            keptEvents: keptEvents, processes: processes)
        let team = try clock.isVirtual ? nil : placement.map(WorkerTeam.init)
        let cutoffs = sizes.map { _ in Cutoffs() }
        var times = try fabric.run(on: team) { try measureSizes($0, cutoffs, isChecked: isChecked) }
        if let group = processes?.group {
            // Each process sends its number of ranks, and their times at each size.
            var message = ControlMessage(times.count)
            for time in times.joined() { time.add(to: &message) }
            let all = try group.gather(message).flatMap { message in
                var message = message
                return (0..<message.take(Int.self)).map { _ in sizes.map { _ in Times(from: &message) } }
            }
            if !group.isLeader { return ([], nil) }
            // The leader's own times come first, and it has them already.
            times += all.dropFirst(times.count)
        }
        let rounds = times[0].indices.map { i in round(of: times.map { $0[i] }, bytes: sizes[i], isChecked: isChecked) }
        return (rounds, fabric.timeline)
    }

    /// Combines the times of all ranks at one size.
    private func round(of all: [Times], bytes: Int, isChecked: Bool) -> CollectiveRound {
        let activeRanks = all.prefix(collective.busyRanks(workers: workers))
        let iterations = all[0].starts.indices
        let batchLength = Double(exchangesPerTiming(bytes: bytes))
        let durations = activeRanks.map { rank in zip(rank.ends, rank.starts).map { ($0 - $1) / batchLength } }
        // On real clocks, compare durations and not moments, because the clocks of processes differ.
        let done = iterations.map { i in
            clock.isModel
                ? (all.map { $0.ends[i] }.max()! - all.map { $0.starts[i] }.min()!) / batchLength
                : durations.map { $0[i] }.max()!
        }
        let exchanges = batchLength * Double(iterations.count)
        var round = CollectiveRound(
            bytes: bytes, done: done, sentBytes: Double(all.reduce(0) { $0 + $1.sentBytes }) / exchanges)
        if !clock.isModel {
            round.seconds = iterations.map { i in durations.reduce(0) { $0 + $1[i] } / Double(durations.count) }
        }
        round.rankSeconds = durations.map { Samples($0).p50Seconds }
        if !all[0].lateness.isEmpty { round.lateSeconds = iterations.map { i in all.map { $0.lateness[i] }.max()! } }
        round.copySeconds = all.map { Samples($0.copySeconds).p50Seconds }.max()!
        round.compressionRatio = all[0].compressionRatio
        if codecTime == .measured { round.codingSeconds = all.map(\.codingSeconds).max()! / exchanges }
        if isChecked {
            round.wrong = all.reduce(0) { $0 + $1.check.wrong }
            round.relativeSquaredError = all[0].check.relativeSquaredError
        }
        return round
    }

    // MARK: One rank

    private func measureSizes(_ communicator: Communicator, _ cutoffs: [Cutoffs], isChecked: Bool) throws -> [Times] {
        var all: [Times] = []
        for i in sizes.indices {
            let vector = try Vector(count: sizes[i] / 4)
            let spare = try Vector(count: needsSpare ? vector.count : 0)
            func measureAll(_ timed: some TimedCollective) throws -> Times? {
                var times = try measure(
                    timed, communicator, count: iterations[i], batchLength: exchangesPerTiming(bytes: sizes[i]),
                    cutoffs[i])
                // A stop request may come before the first timed iteration.
                if times.ends.isEmpty { return nil }
                times.compressionRatio = timed.coded?.compressionRatio
                if !clock.isModel {
                    times.copySeconds = try unsafe measureCopy(communicator, from: vector.floats, to: spare.floats)
                }
                if isChecked {
                    times.check = try communicator.rank == 0 ? limitClock.measuringErrors(timed.check) : timed.check()
                }
                return times
            }
            guard let times = try measureAll(part(of: communicator, vector: vector, spare: spare)) else { break }
            all.append(times)
        }
        return all
    }

    /// This rank's side of the collective, as training would run it on such a vector.
    func part(of communicator: Communicator, vector: Vector, spare: Vector) throws -> any TimedCollective {
        let coded = try codedMessages(rank: communicator.rank, elements: vector.count)
        let gradient = coded == nil ? nil : try input.gradient(count: vector.count, seed: seed, rank: communicator.rank)
        if let mixing = gossip?.mixing {
            return GossipRound(
                mixing, through: coded as? CompressedGossip, input: gradient, communicator, vector: vector, spare: spare
            )
        }
        if let average = coded as? CompressedAverage, let gradient, let exchange {
            return CompressedAllReduce(average, input: gradient, communicator, vector: vector, spare: spare) {
                try self.average(by: exchange, rank: communicator.rank, elements: vector.count)
            }
        }
        guard case .lists(let algorithm, let density) = collective else {
            return ExactCollective(self, communicator, vector: vector, spare: spare)
        }
        // The remaining case sums sparse vectors as lists of their nonzeros. It needs an element for each worker.
        let elements = max(workers, vector.count)
        // The price is the size that a message counts as. A modelled clock charges only for the nonzeros.
        var price: SparseSum.Price = clock.isModel ? .list : .dense
        if clock.isModel, let route = CompressedCollective(rawValue: algorithm.rawValue) {
            price = .nonzeros(
                try CompressedAverage(
                    route, codec: CodecConfiguration(parsing: NonzerosCodec.facts.name), hasFeedback: false,
                    elements: elements, rank: communicator.rank, workers: workers, seed: seed))
        }
        let sum = SparseSum(
            by: .flat(algorithm), elements: elements, width: 1, workers: workers, price: price,
            isBetweenThreads: !clock.isModel && processes == nil)
        return ListAllReduce(sum, elements: elements, density: density, workers: workers, seed: seed, communicator)
    }

    /// Runs the warm-ups and up to `count` timed iterations on one rank. Each iteration has `batchLength` exchanges.
    private func measure(
        _ timed: some TimedCollective, _ communicator: Communicator, count: Int, batchLength: Int, _ cutoffs: Cutoffs
    ) throws -> Times {
        var times = Times()
        times.starts.reserveCapacity(count)
        times.ends.reserveCapacity(count)
        var warmupStart = 0.0
        var latestEnd = 0.0
        for iteration in 0..<warmups + count {
            // Without this barrier, ranks that finish early would rewrite their vectors while the others still need the
            // processors to meet the modelled times.
            if clock.isModel { try communicator.barrier() }
            timed.prepare(iteration: iteration)
            // Apply the time limits. Processes share no memory, so they agree on the end once, after four timed
            // iterations. Within one process, rank 0 decides before each iteration.
            if processes != nil {
                if times.ends.count == 4 { try agree(on: cutoffs, before: iteration, after: times, communicator) }
            } else if communicator.rank == 0 {
                if stop.isRequested {
                    cutoffs.end.min(iteration, ordering: .relaxed)
                } else if let timingStart = times.starts.first {
                    if latestEnd - timingStart > secondsPerSize { cutoffs.end.store(iteration, ordering: .relaxed) }
                } else if latestEnd - warmupStart > warmupSeconds {
                    cutoffs.firstTimed.store(iteration, ordering: .relaxed)
                }
            }
            let sentBefore = communicator.sent.bytes
            let codingBefore = timed.coded?.codecSeconds ?? 0
            // This is the barrier that begins the iteration.
            let start = try communicator.beginInOrder()
            if iteration >= cutoffs.end.load(ordering: .relaxed) { break }
            for step in iteration * batchLength..<(iteration + 1) * batchLength {
                if computeSeconds > 0, communicator.rank < workers {
                    try communicator.compute(seconds: computeSeconds) {}
                }
                latestEnd = try timed.perform(from: start, iteration: step)
            }
            if iteration == 0 { warmupStart = start }
            let isWarmup = iteration < min(warmups, cutoffs.firstTimed.load(ordering: .relaxed))
            if isWarmup { continue }
            times.starts.append(start)
            times.ends.append(latestEnd)
            times.sentBytes += communicator.sent.bytes - sentBefore
            times.codingSeconds += (timed.coded?.codecSeconds ?? 0) - codingBefore
            if case .wall = clock { times.lateness.append(communicator.largestLatenessSeconds) }
            if times.ends.count == count { break }
        }
        return times
    }

    /// Makes ranks in different processes agree on the last iteration. Rank 0 estimates from the iterations so far how
    /// many fit into `secondsPerSize`, and broadcasts that number.
    private func agree(on cutoffs: Cutoffs, before iteration: Int, after times: Times, _ communicator: Communicator)
        throws
    {
        let secondsPerIteration = (times.ends[times.ends.count - 1] - times.starts[0]) / Double(times.ends.count)
        // The limit may be infinite. The cap keeps the conversion to `Int` from trapping.
        var fittingIterations = [Float(min(secondsPerSize / secondsPerIteration, 1e7))]
        try unsafe fittingIterations.withUnsafeMutableBufferPointer { try unsafe communicator.broadcast($0) }
        cutoffs.end.store(max(iteration, warmups + Int(fittingIterations[0])) + 1, ordering: .relaxed)
    }

    /// Times a memcpy of the vector while all workers copy at once. The memcpy rate is the upper limit for the speed of
    /// a collective.
    private func measureCopy(_ communicator: Communicator, from source: FloatVector, to target: FloatVector) throws
        -> [Double]
    {
        // Unwritten pages would all map to one page of zeros.
        unsafe source.update(repeating: 1)
        let seconds = try (0..<8).map { _ in
            try communicator.barrier()
            return unsafe copySeconds(from: UnsafeRawBufferPointer(source), to: UnsafeMutableRawBufferPointer(target))
        }
        // The first batches fill the caches.
        return seconds.suffix(5)
    }
}
