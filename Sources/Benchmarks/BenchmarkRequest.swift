// Runs the benchmarks for a Swift program, with the same parts as `relaxed bench`. The caller's thread waits for them.

public import Compression
public import Messaging
import Platform
import Reporting
import SwitchModel
public import Training

/// A comparison of codecs, or of collectives between pinned threads.
///
/// ```swift
/// let request = BenchmarkRequest(codecs: [try CodecConfiguration(parsing: "sign"), mine])
/// print(try request.run())
/// ```
public struct BenchmarkRequest: Sendable {
    /// Replaces the vector on every rank by the sum of all ranks' vectors.
    public typealias AllReduce = @Sendable (Vector, Communicator) throws -> Void

    /// Without collectives, the codecs are timed alone. Otherwise each collective is timed without a codec and with
    /// each.
    public var codecs: [CodecConfiguration]
    /// Names as for `relaxed bench collectives --algorithm`, such as `ring-allreduce` or `gossip:topology=torus`.
    public var collectives: [String]
    /// Your own AllReduce algorithms, by name. They get no codec.
    public var ownCollectives: [String: AllReduce] = [:]
    /// The sizes of the vectors in bytes, which must be positive multiples of 4.
    public var sizes = [4 << 20]
    /// The number of threads. Default: one for codecs alone, and one for each core for collectives.
    public var workers: Int?
    /// How often all contestants are timed in turn, from 1 to 1,000. More rounds tell closer contestants apart.
    public var rounds = BenchHarness.usualRounds
    /// The numbers that codecs alone encode, repeated to each size. Default: heavy-tailed random numbers.
    public var input: [Float]?

    public init(codecs: [CodecConfiguration] = [], collectives: [String] = []) {
        self.codecs = codecs
        self.collectives = collectives
    }

    /// Measures all contestants. When `stop` is requested, it returns what it has. Throws `InputError` if the request
    /// is unusable or does not fit into memory.
    public func run(stop: StopRequest = StopRequest()) throws -> BenchmarkResult {
        let timesCodecsAlone = collectives.isEmpty && ownCollectives.isEmpty
        try require(!timesCodecsAlone || !codecs.isEmpty, "codecs", "needs a codec, unless there is a collective")
        try require(
            !sizes.isEmpty && sizes.allSatisfy { $0 > 0 && $0 < 1 << 34 && $0.isMultiple(of: 4) }, "sizes",
            "needs positive multiples of 4, below 16 GiB")
        try require((1...1_000).contains(rounds), "rounds", "needs a number from 1 to 1000")
        try require((1...65_536).contains(workers ?? 1), "workers", "needs a number from 1 to 65536")
        try require(input == nil || timesCodecsAlone, "input", "cannot be combined with collectives")
        try require(input.map { !$0.isEmpty && $0.allSatisfy(\.isFinite) } ?? true, "input", "needs finite numbers")
        var harness = BenchHarness(rounds: rounds, stop: stop)
        return try timesCodecsAlone ? timeCodecs(in: &harness) : timeCollectives(in: &harness)
    }

    private func require(_ condition: Bool, _ place: String, _ problem: String) throws(InputError) {
        if !condition { throw InputError(at: place, problem) }
    }

    private func timeCodecs(in harness: inout BenchHarness) throws -> BenchmarkResult {
        let workers = workers ?? 1
        let largest = sizes.max() ?? 0
        try BenchHarness.requireMemory(largest * CodecBench.vectorsPerWorker * workers, at: largest, for: "sizes")
        let placement = try Placement(.physicalFirst, workers: workers, on: .ofThisMachine())
        let bench = try CodecBench(count: largest / 4, team: WorkerTeam(placement: placement))
        let values: CodecInput = input.map { .recorded($0, path: "input") } ?? .heavyTailed
        let sweeps = codecs.flatMap { codec in
            Set(sizes).sorted().map {
                CodecSweep(configuration: codec, shape: [$0 / 4], seed: 1, effort: CodecEffort(vectorOf: $0 / 4))
            }
        }
        let outcomes = try bench.run(sweeps, of: values, in: &harness).compactMap(\.self)
        return BenchmarkResult(
            answer: Contest(ofCodecs: outcomes.map { [$0] }, limit: ErrorLimit()).lines,
            rows: outcomes.map(BenchmarkResult.Row.init), warnings: harness.warnings)
    }

    private func timeCollectives(in harness: inout BenchHarness) throws -> BenchmarkResult {
        let machine = try Topology.ofThisMachine()
        let place = "collectives"
        let workers = workers ?? machine.defaultWorkerCount
        let own = ownCollectives.sorted { $0.key < $1.key }.map { SweptCollective.own(.init(name: $0, sum: $1)) }
        let named = try SweptCollective.all(named: collectives, codecs: codecs, at: place)
        try require(!named.contains(.library), place, "cannot include MPI's own AllReduce")
        let parts = try (named.flatMap { $0.contestants(workers: workers, seed: 1) } + own).map { collective in
            let placement = try Placement(.physicalFirst, workers: collective.ranks(workers: workers), on: machine)
            var sweep = CollectiveSweep(
                collective: collective, workers: workers, clock: .native, computeSeconds: 0, straggler: .none,
                sizes: collective == .barrier ? [0] : Set(sizes).sorted(), warmups: 5, keptEvents: 0)
            if case .hierarchical(let groups) = collective {
                sweep.hierarchy = try Hierarchy(groups: groups, following: placement.workers, at: place)
            }
            try BenchHarness.requireMemory(sweep.memoryBytes, at: sizes.max() ?? 0, for: "sizes")
            try sweep.prepare(at: place)
            sweep.planIterations(rounds: rounds)
            return CollectivePart(sweep: sweep, placement: placement)
        }
        let placement = try Placement(.physicalFirst, workers: workers, on: machine)
        let rows = try harness.rows(of: parts, on: placement).flatMap(\.self)
        return BenchmarkResult(
            answer: Contest(ofCollectives: rows).lines, rows: rows.map(BenchmarkResult.Row.init),
            warnings: placement.notices + harness.warnings)
    }
}
