// The protocol of algorithms whose workers exchange messages. The thread of each rank calls `MessageAlgorithm.run`.

public import Graphs
public import Measurement
public import Messaging
public import Platform

/// An algorithm whose workers exchange messages: a program that every rank runs over a communicator.
///
/// Each algorithm is one file with its facts and its loop, written as in the book or the paper. The algorithm owns the
/// loop, and `RankWorker.nextStep` ends it.
public protocol MessageAlgorithm: TrainingAlgorithm {
    /// The number of ranks for N workers, servers included. Default: N. With fewer ranks than workers, each rank does
    /// the work of several workers.
    func ranks(workers: Int) -> Int

    /// The workers whose partitions rank `rank` of `ranks` takes minibatches from. Its gradient is the sum of theirs.
    ///
    /// Default: the rank's own partition and, with fewer ranks than workers, every `ranks`-th one after it. A rank
    /// beyond the workers is a server and has none.
    func partitions(rank: Int, of ranks: Int, workers: Int) -> [Int]

    /// An upper bound (at least 1) on the steps until a stop request has reached every rank. Nil if the ranks never
    /// wait for each other; each then stops as soon as it learns of the request.
    ///
    /// A rank may have to stop because of a signal, a time limit or a gradient that is not finite. It tells the others
    /// through the messages that it sends anyway. All ranks then stop at the same step, `stopLatency` steps after the
    /// first request.
    ///
    /// - 1 (the default) if all ranks communicate in every step.
    /// - H if they communicate in every H-th step.
    /// - N/2 on a ring in which each rank hears from its two neighbours in every step.
    ///
    /// If the value is too small, some ranks stop while others still wait for them. If it is too large, the run stops
    /// later than necessary.
    var stopLatency: UInt64? { get }

    /// Whether the server alone decides when the run ends. Default: false.
    ///
    /// This is for algorithms in which each worker waits for the server in every step, but the server does not wait for
    /// every worker. A worker's stop request reaches the server with the worker's messages.
    var serverEnds: Bool { get }

    /// Whether the step size schedule advances in steps per worker instead of updates of the model. Default: false.
    ///
    /// If the workers update a server's model, one that is far ahead or behind takes its position in the schedule from
    /// the mean step count of all workers.
    var countsOwnSteps: Bool { get }

    /// What the ranks send in a step. The time of a step and the memory of messages in flight are predicted from it,
    /// and tables and records show its name.
    var exchange: ExchangeShape { get }

    /// How the model is split into windows. Default: one chunk on server 0.
    ///
    /// Chunks are consecutive and may be empty. Workers visit them in this order, and an update counts once it has
    /// reached the last one. Server k is rank N + k if the algorithm has more ranks than workers; otherwise rank 0 owns
    /// all chunks.
    func chunks(parameters: Int) -> [ModelChunk]

    /// Bytes that rank `rank` allocates in addition to x and the gradient: see `Vector.byteCount`. Default: 0.
    ///
    /// The run counts the buffers that `prepare` allocates, so most algorithms can keep the default. Bytes beyond those
    /// buffers count as memory that `run` allocates later.
    func memoryBytes(rank: Int) -> Int

    /// Floats of server state next to the window of the parameters: see `Window.serverState`. Default: 0.
    var serverStateCount: Int { get }

    /// Extra windows that the run opens for the algorithm, filled with zeros. Default: none.
    ///
    /// Ranks access them through `communicator.window(_:on:)`. Their updates do not count as steps of the model. The
    /// window of the parameters is called `parameters`, and the windows of one owner need different names.
    var ownWindows: [OwnWindow] { get }

    /// For algorithms that keep the model in a window: the number of minibatch gradients in one update of that window.
    /// The run uses it to convert between updates and epochs. Default: 1.
    var gradientsPerUpdate: Int { get }

    /// The largest staleness that the algorithm allows, tau in Assumption 5 of the book. Nil (the default) if it sets
    /// no bound.
    var largestStaleness: Int? { get }

    /// The mixing matrix W of Assumption 7 of the book. Nil (the default) if the algorithm does not average models with
    /// one.
    var mixing: Mixing? { get }

    /// The number of steps until one worker's update has reached all models. Only algorithms without a mixing matrix
    /// need to give it. Default: nil.
    var stepsUntilMixed: Int? { get }

    /// For algorithms whose steps use only some workers' gradients: how many a step averages, such as m in
    /// `backup-workers:take=m`. Default: nil, which means all of them.
    var gradientsTaken: Int? { get }

    /// Returns a warning for the user about the workers' final models, which are in the order of their ranks. Default:
    /// nil.
    func warning(about models: [[Float]]) -> String?

    /// Named values that the algorithm adds to the run record and to tables. The coordinator calls this after the run.
    /// Default: none. A `StatefulAlgorithm` computes them from its reports.
    func figures(of workers: [RankWorker]) -> [AlgorithmFigure]

    /// Allocates a rank's buffers before the run. The coordinator calls it for each rank. A `StatefulAlgorithm` has
    /// `makeState` instead.
    ///
    /// The buffers start as zeros. Do not write to them here: they take no memory until they are written, and the run
    /// has not yet checked that they fit.
    func prepare(_ worker: RankWorker) throws(InputError)

    /// The program of one rank. Servers run it too, unless the parameters are in a window: then servers are passive.
    func run(_ worker: RankWorker, over communicator: Communicator) throws
}

extension MessageAlgorithm {
    public func ranks(workers: Int) -> Int { workers }
    public func partitions(rank: Int, of ranks: Int, workers: Int) -> [Int] {
        rank < workers ? Array(stride(from: rank, to: workers, by: min(ranks, workers))) : []
    }
    public var stopLatency: UInt64? { 1 }
    public var serverEnds: Bool { false }
    public var countsOwnSteps: Bool { false }
    public var exchange: ExchangeShape { ExchangeShape() }
    public func chunks(parameters: Int) -> [ModelChunk] { [ModelChunk(server: 0, range: 0..<parameters)] }
    public func memoryBytes(rank: Int) -> Int { 0 }
    public var serverStateCount: Int { 0 }
    public var ownWindows: [OwnWindow] { [] }
    public var gradientsPerUpdate: Int { 1 }
    public var largestStaleness: Int? { nil }
    public var mixing: Mixing? { nil }
    public var stepsUntilMixed: Int? { nil }
    public var gradientsTaken: Int? { nil }
    public func warning(about models: [[Float]]) -> String? { nil }
    public func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { [] }
    public func prepare(_ worker: RankWorker) throws(InputError) {}
}

/// A chunk of the model, with a window of its own.
public struct ModelChunk: Sendable, Equatable {
    /// The index, from 0, of the server that owns the chunk's window. `MessageAlgorithm.chunks` says which rank that is.
    public let server: Int
    /// The parameters in the chunk.
    public let range: Range<Int>

    /// Assigns the parameters in `range` to the server with the index `server`.
    public init(server: Int, range: Range<Int>) {
        self.server = server
        self.range = range
    }
}

/// An extra window for an algorithm's own use.
public struct OwnWindow: Sendable {
    /// The name with which ranks open the window.
    public let name: WindowName
    /// The rank that owns the window.
    let owner: Int
    /// The number of floats.
    public let count: Int

    /// Describes a window of `count` floats on the rank `owner`.
    public init(_ name: String, on owner: Int, count: Int) {
        self.name = WindowName(name)
        self.owner = owner
        self.count = count
    }
}
