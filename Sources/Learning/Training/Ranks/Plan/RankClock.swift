// Derives the behaviour of ranks from the kind of clock.

internal import Messaging
internal import Platform
internal import SwitchModel

/// The properties of a run's clock that its ranks need.
struct RankClock: Sendable {
    private let options: ClockOptions
    /// Whether each rank has a thread. Otherwise one thread runs all of them, and real time means nothing.
    let hasThreads: Bool
    /// Whether ranks really wait for the modelled delays, as on the wall clock. A signal cuts these waits short.
    let cutsWaitsShort: Bool
    /// Whether access to a window is a message. Otherwise workers access it in place.
    let sendsWindows: Bool
    /// The time that the clock charges for a minibatch; nil if it has to be measured first.
    let compute: ComputeTime?

    init(_ options: ClockOptions) {
        self.options = options
        hasThreads = !options.kind.isVirtual
        cutsWaitsShort = options.kind.isModel && hasThreads
        sendsWindows = options.sendsMessages
        // A trace gives computation times in seconds. They are applied as straggler factors, so the base time must be
        // one second.
        compute =
            if options.straggler.isTrace {
                ComputeTime(seconds: 1)
            } else if options.kind.isModel && options.computeSeconds == nil {
                nil
            } else {
                ComputeTime(seconds: options.computeSeconds, wasMeasured: options.computeWasMeasured)
            }
    }

    /// Creates the fabric that connects `count` ranks. The last `passive` ranks run no program. Each of the others can
    /// run `lanes` tasks concurrently. `keptEvents` is the number of events that are kept for a timeline.
    func fabric(count: Int, passive: Int, placement: Placement?, keptEvents: Int, lanes: Int) throws(InputError)
        -> Fabric
    {
        try Fabric(
            count: count, clock: options.kind, straggler: options.straggler, placement: placement,
            keptEvents: keptEvents, processes: options.processes, passiveRanks: passive, lanes: lanes,
            logsAllThreads: options.paddedSeconds != nil)
    }
}

/// The time of one minibatch on a modelled clock.
struct ComputeTime: Sendable {
    /// Nil if the clock charges nothing.
    var seconds: Double?
    /// Whether the time was measured on this machine. If so, the seed does not determine it.
    var wasMeasured = false
}

extension ClockOptions {
    /// Throws if an iteration of N workers would take more than an hour on the wall clock, on average. Such a setting
    /// is surely a mistake.
    ///
    /// For variable-length messages, the estimate counts only the latency. It ignores exchanges that have no
    /// communication pattern. Workers compute in parallel. If there are fewer `ranks` than workers, each rank computes
    /// for several workers in turn.
    func checkWait(_ shape: ExchangeShape, workers: Int, ranks: Int) throws(InputError) {
        guard case .wall(let network) = kind else { return }
        let cost = network.slowest
        let computingRanks = min(ranks, workers)
        let turns = Double((workers + computingRanks - 1) / computingRanks)
        // The factors of a trace are times in seconds.
        let baseSeconds: Double = straggler.isTrace ? 1 : computeSeconds ?? 0
        let compute = baseSeconds * straggler.meanFactor * turns
        let megabytes = shape.varies ? 0 : Double(shape.bytes) / 1e6
        let exchange =
            workers == 1
            ? 0
            : (shape.pattern?.closedForm(workers: workers, megabytes: megabytes, over: cost).seconds ?? 0)
                / Double(shape.period)
        let networkPlace = network.links?.name ?? "\(cost.latencySeconds > 0 ? Setting.latency : Setting.bandwidth)"
        let computePlace = straggler.meanFactor > 1 || straggler.isTrace ? "\(Setting.straggler)" : "\(Setting.compute)"
        let (place, seconds, activity) =
            exchange > compute ? (networkPlace, exchange, "messages") : (computePlace, compute, "computation")
        guard seconds > Self.longestWaitSeconds else { return }
        throw InputError(
            at: place,
            found: "\(seconds) seconds of \(activity) per iteration on the wall clock, for \(workers) workers",
            expected: "at most an hour in all, or \(Setting.clock) virtual")
    }

    private static let longestWaitSeconds = 3_600.0
}
