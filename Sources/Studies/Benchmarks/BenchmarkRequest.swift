// Describes a benchmark in typed values. `Planning` checks and runs it, for Swift programs and for `relaxed bench`.

public import Collectives
public import Compression
public import Messaging
public import SwitchModel

/// A comparison of codecs, collectives or mailboxes. Nil and an empty list stand for the default of `relaxed bench`.
/// Errors and notes name a setting by its option there.
///
/// ```swift
/// let request = BenchmarkRequest(codecs: [try CodecConfiguration(parsing: "sign"), mine])
/// print(try request.run())
/// ```
public struct BenchmarkRequest: Sendable {
    /// Replaces the vector on every rank by the sum of all ranks' vectors.
    public typealias AllReduce = @Sendable (Vector, Communicator) throws -> Void

    /// What is timed.
    public enum Subject: String, Sendable, CaseIterable {
        /// Encoding and decoding, without any exchange.
        case codecs
        /// Exchanges of vectors among several workers, with or without a codec.
        case collectives
        /// Single messages between two threads.
        case mailboxes
    }

    /// The clock of collectives. With `mpi`, every process must run the same request, and only process 0 gets rows.
    public enum Clock: String, Sendable, CaseIterable {
        /// Real time, with threads that exchange data as fast as the machine allows.
        case native
        /// Real time, with threads that wait for a modelled network.
        case wall
        /// Simulated time on a modelled network.
        case virtual
        /// Real time, with messages between the processes of MPI.
        case mpi

        package var isModel: Bool { self == .wall || self == .virtual }
    }

    // MARK: Contestants

    /// Without collectives, the codecs are timed alone. Otherwise each collective is timed without a codec and with
    /// each.
    public var codecs: [CodecConfiguration] = []
    /// Names as for `relaxed bench collectives --algorithm`, such as `ring-allreduce` or `gossip:topology=torus`.
    public var collectives: [String] = []
    /// Your own AllReduce algorithms, by name. They get no codec, and their sums are always checked.
    public var ownCollectives: [String: AllReduce] = [:]
    /// Names as for `relaxed bench mailboxes --mailbox`.
    public var mailboxes: [String] = []
    /// The largest relative squared error with which a codec may win.
    public var maxError: Double?

    // MARK: Vectors

    /// The sizes of the vectors in bytes, which must be positive multiples of 4. They replace a range of sizes.
    public var sizes: [Int] {
        get { givenSizes ?? [4 << 20] }
        set { givenSizes = newValue }
    }
    /// The first size of a range of sizes, as with `-b`.
    public var smallestBytes: Int?
    /// The upper end of a range of sizes, as with `-e`.
    public var largestBytes: Int?
    /// The factor from one size of the range to the next, as with `-f`.
    public var sizeFactor: Int?
    /// The numbers that codecs encode, repeated to each size, or the gradient that collectives exchange. Default:
    /// heavy-tailed random numbers.
    public var input: [Float]?
    /// A kind of random numbers or a file, as for `--input`. Collectives also take several files, or a folder.
    public var inputNames: [String] = []
    /// The tensors to take from a file, as for `--tensors`.
    public var tensors: String?
    /// The seed of the random input and of the codecs' draws.
    public var seed: UInt64?

    // MARK: Workers and network

    /// The number of threads. Default: one for codecs alone, and one for each core for collectives.
    public var workers: Int? {
        get { workerCounts.max() }
        set { workerCounts = newValue.map { [$0] } ?? [] }
    }
    /// Several numbers of workers for collectives.
    public var workerCounts: [Int] = []
    /// Placements as for `--placement`. Collectives and mailboxes can compare several, such as `one-l3` and `spread`.
    public var placements: [String] = []
    /// The clock on which collectives are timed. Default: `native`.
    public var clock = Clock.native
    /// The networks of a modelled clock. Default: 10 Gbit/s with a latency of 50 us.
    public var networks: [NetworkCost] = []
    /// On a modelled clock, the time that a worker computes before each exchange.
    public var computeSeconds: Double?
    /// The slow workers of a modelled clock, in the notation of `Straggler`.
    public var straggler: String?
    /// The time that codecs take on a modelled clock. Default: `measured`.
    public var codecTime: CodecTime?
    /// With the clock `mpi`: the number of ranks in each process. Default: 1.
    public var ranksPerProcess = 1
    /// Whether to fit a latency and a bandwidth to the times of collectives.
    public var fitsNetwork = false

    // MARK: Effort and output

    /// How often all contestants are timed in turn, from 1 to 1,000. More rounds tell closer contestants apart. Unless
    /// you set it, undecided leaders get further rounds.
    public var rounds: Int {
        get { givenRounds ?? BenchHarness.usualRounds }
        set { givenRounds = newValue }
    }
    /// The number of timed iterations for each size.
    public var iterations: Int?
    /// The number of untimed iterations before the timed ones, for each size.
    public var warmUps: Int?
    /// The even number of encodings from which a codec's error is estimated. Default: 2 to 2,048, fewer for larger
    /// inputs.
    public var draws: Int?
    /// Whether to check that the contestants' results are correct. Default: true.
    public var checksResults = true
    /// The time to plan for, on the native clock.
    public var maxSeconds: Double?
    /// The memory that the benchmark may take besides its input, if that is less than the free memory.
    public var memoryLimitBytes: Int?
    /// Whether codecs are timed at many sizes by default.
    public var isExhaustive = false
    /// Each worker's gradient, and the shapes of its tensors. It replaces `input`.
    package var gradients: (numbers: CodecInput, shapes: [[Int]])?
    /// The factor on measured times of codecs, if the priced vectors stand for longer ones.
    package var codingScale = 1.0
    /// Whether the result's description has all rows and columns.
    public var isDetailed = false
    /// On the virtual clock, the number of events to keep in the result's timeline.
    public var timelineEvents = 0

    /// The subject that `init(_:)` got; nil if it follows from the lists of contestants.
    package private(set) var givenSubject: Subject?
    /// The values that were assigned to `sizes` and `rounds`; nil for the defaults.
    package var givenSizes: [Int]?
    package var givenRounds: Int?
    /// Whether the rows name their placement even if there is only one.
    package var namesPlacements = false

    /// A comparison of these contestants on vectors of 4 MiB.
    public init(codecs: [CodecConfiguration] = [], collectives: [String] = []) {
        self.codecs = codecs
        self.collectives = collectives
    }

    /// A benchmark with the contestants and sizes that `relaxed bench` has by default.
    public init(_ subject: Subject) { givenSubject = subject }
}
