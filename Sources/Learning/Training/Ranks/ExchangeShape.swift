// Describes what the ranks of an algorithm send. The switch model, the cost model of the network, predicts the time of
// a step from this description.

internal import Compression
public import SwitchModel

/// What the ranks send in one step of an algorithm.
public struct ExchangeShape: Sendable {
    /// The name in records; nil if nothing is sent.
    public var name: String?
    /// The AllReduce that the run has chosen for its modelled network; nil if it had no such choice.
    var chosenCollective: String?
    /// A choice that the algorithm made by itself, and the reason for it. It is printed below tables.
    var note: String?
    /// The codec that compresses the messages; nil for plain floats.
    public var codec: String?
    /// How the codec is applied. Setting it also sets `codec`.
    var coding: MessageCoding? { didSet { codec = coding?.codec.description } }
    /// Whether the workers exchange vectors with dedicated servers, and not with each other.
    var hasServer: Bool
    /// Steps from one exchange to the next, at least 1. The last step of each period ends with the exchange described
    /// here; the other steps only compute.
    public var period = 1
    /// The computation of a worker in one step, in minibatch gradients.
    var minibatches = 1.0
    /// The communication pattern; nil if the switch model has none for this exchange.
    var pattern: Pattern?
    /// The number of ordered pairs of ranks that exchange messages, if `pattern` does not determine it.
    var pairs: Int?
    /// The bytes of one worker's vector as it is sent.
    public var bytes = 0
    /// Whether messages can be shorter than `bytes`.
    var varies = false
    /// Whether workers do not wait for each other. A step is then one worker's update.
    package var isAsynchronous = false
    /// The traffic between the workers and each server of an asynchronous algorithm. The switch model predicts the time
    /// from it.
    var servers: ServerLoads?
    /// Whether a worker always averages its model with neighbours' models of the same iteration.
    var isInStep = false
    /// Whether gradients can be dropped: see `RankWorker.recordDropped`.
    var mayDrop = false
    /// The messages that all ranks send and receive in a step, from which the switch model predicts the time. Nil, or
    /// returning nil, if it cannot.
    ///
    /// `worker` supplies the sizes of variable-length messages from an actual run. It is nil if no run has taken place.
    var programs: (@Sendable (_ worker: RankWorker?, _ coding: CodingPrice) -> [any RankPrograms]?)?

    /// The largest number of messages in flight at the same time. Only set if that is less than `pairs`.
    var mostUnderWay: Int?
    /// For each of `programs`, the share of the gradient computation that must be done before it can start: see
    /// `LayerSizes.shares(overlaps:)`.
    var computeShares = [1.0]
    /// Whether messages are lists of nonzeros, and are counted as such.
    var sendsLists = false
    /// Whether these lists have a factor for each row instead: see `RowFactors`.
    var sendsRowFactors = false
    /// Whether all workers have the same x in memory.
    var sharesModel = false
    /// Whether the exchange averages models by `RankWorker.modelWeights`.
    var weighsModels = false
    /// The seconds that a step spends on fetching and updating, in addition to computing the gradient.
    var stageSeconds = 0.0

    /// Describes an exchange by its name in tables, its communication pattern and its size in bytes.
    public init(name: String? = nil, pattern: Pattern? = nil, bytes: Int = 0) {
        self.name = name
        self.pattern = pattern
        self.bytes = bytes
        hasServer = pattern == .parameterServer
    }

    /// An exchange in which workers pull the model from a server, and push vectors of `elements` floats to it.
    static func server(_ pattern: Pattern? = nil, elements: Int) -> ExchangeShape {
        var shape = ExchangeShape(name: "server", pattern: pattern, bytes: MemoryLayout<Float>.size * elements)
        shape.hasServer = true
        return shape
    }

    /// The time that a modelled clock charges for encoding and decoding.
    package struct CodingPrice: Sendable {
        /// Seconds for encoding or decoding a megabyte of floats once.
        let secondsPerMegabyte: Double
        /// The slowdown factor of each worker.
        let factors: [Double]
    }

    /// An exchange of uncompressed vectors of `elements` floats that follows `pattern`.
    static func plain(
        _ name: String, _ pattern: Pattern?, elements: Int, workers: Int
    ) -> ExchangeShape {
        var shape = ExchangeShape(name: name, pattern: pattern, bytes: MemoryLayout<Float>.size * elements)
        if let pattern {
            let chunks = VectorChunks(elements: elements, count: pattern.chunks(workers: workers))
            shape.programs = { _, _ in [PatternPrograms(pattern, workers: workers, chunks: chunks)] }
        }
        return shape
    }
}
