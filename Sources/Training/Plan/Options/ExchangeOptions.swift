// Defines the options of algorithms that exchange messages. Any thread may use these plain values.

public import Collectives
internal import CommandOptions
public import Compression
public import Messaging
public import Platform
internal import SwitchModel

/// What workers send, and how.
public struct ExchangeOptions: Sendable {
    /// The name of the collective, or of the method that averages compressed vectors; nil for the default of the algorithm and the clock.
    public var collective: String?
    /// The codec Q; nil for the algorithm's default.
    public var codec: CodecConfiguration?
    /// Error feedback: whether the error of each compression is added to the next vector that is compressed at the same
    /// place. ec-sgd always does this.
    public var hasErrorFeedback = false
    /// Whether csgd accepts a biased codec, for which the results of section 3.2 do not hold.
    public var allowsBias = false
    /// Whether sparse gradients are sent as dense vectors, zeros included.
    public var sendsZeros = false

    public init() {}
}

/// How a worker steps along a gradient.
public struct StepRule: Sendable {
    /// mu of heavy-ball or Nesterov momentum, in 0..<1.
    public var momentum = 0.0
    public var isNesterov = false
    /// L2 weight decay, at least 0: this multiple of x, intercepts and biases included, is added to the gradient.
    public var weightDecay = 0.0
    /// The largest norm of a worker's minibatch gradient; longer gradients are scaled down to it. Nil for no clipping.
    public var clipNorm: Double?
    /// Epochs in which the step size grows linearly from 0 to its schedule, at least 0.
    public var warmUpEpochs = 0.0
    /// Whether steps follow Adam (Kingma and Ba 2015). `momentum` must then be 0.
    public var usesAdam = false

    public init() {}

    /// Whether a step is plain SGD: x -= gamma g.
    public var isPlain: Bool { momentum == 0 && weightDecay == 0 && clipNorm == nil && warmUpEpochs == 0 && !usesAdam }
}

/// The clock of a run, and the times that a modelled clock charges.
public struct ClockOptions: Sendable {
    public var kind: FabricClock = .native
    /// Seconds that a worker takes for one minibatch on a modelled clock; nil to measure them on this machine before the run.
    public var computeSeconds: Double?
    /// Whether `computeSeconds` was measured by an earlier run.
    public var computeWasMeasured = false
    public var straggler: Straggler = .none
    /// The time that coding takes on a modelled clock.
    public var codecTime: CodecTime = .none
    /// The clock charges messages and their coding as if the model had this many parameters; nil for the actual number.
    public private(set) var pricedParameters: Int?
    /// The factor on the time that a byte takes on the network; `price` changes it.
    private(set) var messageScale = 1.0
    /// The processes among which the ranks are divided; nil for this process alone. `kind` must then be native.
    package var processes: RankLayout?

    /// Whether ranks share no memory: on a modelled clock, and across processes.
    var sendsMessages: Bool { kind.isModel || processes != nil }
    /// Whether this process evaluates the model. Of several processes, only process 0 does.
    var evaluatesHere: Bool { processes?.group.isLeader ?? true }
    /// The value of `--clock`.
    var name: String { processes == nil ? kind.name : "mpi" }

    public init() {}

    /// Makes the clock charge messages and their coding as if the model had `priced` floats instead of `parameters`.
    /// The time for message headers is scaled, too.
    ///
    /// Can be called once, and only with a modelled clock.
    public mutating func price(_ parameters: Int, as priced: Int) throws(InputError) {
        guard let cost = kind.cost, pricedParameters == nil, (1...1_000_000_000_000).contains(priced) else {
            throw InputError(
                at: "\(Options.clock.asParameters)", found: "\(priced) with \(Options.clock.clock) \(kind.name)",
                expected: "1 to 1e12, with \(Options.clock.clock) virtual or wall")
        }
        messageScale = Double(priced) / Double(parameters)
        pricedParameters = priced
        let scaled = try cost.scalingTransfers(by: messageScale)
        kind = kind.isVirtual ? .virtual(scaled) : .wall(scaled)
        if case .perMegabyte(let seconds) = codecTime { codecTime = .perMegabyte(seconds: seconds * messageScale) }
    }

    /// The longest allowed time of a computation or a latency, and of transferring or coding a megabyte. With longer
    /// times, sums would lose precision.
    public static let longestSeconds = 1e9

    /// Throws if a time is longer than `longestSeconds`.
    func checkTimes() throws(InputError) {
        let cost = kind.cost?.slowest
        let coding: Double = if case .perMegabyte(let seconds) = codecTime { seconds } else { 0 }
        for (option, seconds) in [
            ("\(Options.clock.compute)", computeSeconds ?? 0), ("\(Options.clock.latency)", cost?.latencySeconds ?? 0),
            ("\(Options.clock.transferPerMb)", cost?.secondsPerMegabyte ?? 0), ("\(Options.clock.codecTime)", coding),
        ] where !(0...Self.longestSeconds).contains(seconds) {
            throw InputError(at: option, found: "\(seconds)", expected: "seconds, 0 to 1e9")
        }
    }

    private static let longestWaitSeconds = 3_600.0

    /// Throws if an iteration of N workers would take more than an hour on the wall clock on average, which is surely a
    /// mistake. Messages of varying length only count with their latency, and exchanges without a pattern do not count.
    ///
    /// Workers compute at the same time, but if there are fewer `ranks`, each of them computes for several workers.
    func checkWait(_ shape: ExchangeShape, workers: Int, ranks: Int) throws(InputError) {
        guard case .wall(let network) = kind else { return }
        let cost = network.slowest
        let turns = Double((workers + min(ranks, workers) - 1) / min(ranks, workers))
        let compute = (straggler.isTrace ? 1 : computeSeconds ?? 0) * straggler.meanFactor * turns
        let exchange =
            workers == 1
            ? 0
            : (shape.pattern?.closedForm(
                workers: workers, megabytes: shape.varies ? 0 : Double(shape.bytes) / 1e6, over: cost
            ).seconds ?? 0) / Double(shape.period)
        let (place, seconds, what) =
            exchange > compute
            ? (
                network.links?.name
                    ?? "\(cost.latencySeconds > 0 ? Options.clock.latency.facts : Options.clock.bandwidth.facts)",
                exchange, "messages"
            )
            : (
                straggler.meanFactor > 1 || straggler.isTrace
                    ? "\(Options.clock.straggler)" : "\(Options.clock.compute)", compute, "computation"
            )
        guard seconds > Self.longestWaitSeconds else { return }
        throw InputError(
            at: place, found: "\(seconds) seconds of \(what) per iteration on the wall clock, for \(workers) workers",
            expected: "at most an hour in all, or \(Options.clock.clock) virtual")
    }
}

extension FabricClock {
    /// `native`, `wall` or `virtual`.
    var name: String {
        switch self {
        case .native: "native"
        case .wall: "wall"
        case .virtual: "virtual"
        }
    }
}
