// Derives the behaviour of ranks from the kind of clock.

internal import Messaging
internal import Platform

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

    /// Creates the fabric that connects `count` ranks. The last `passive` ranks run no program.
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

extension TrainingOptions {
    /// Whether evaluations would disturb asynchronous clients, by making all of them wait for the slowest.
    var pausesDelayClients: Bool {
        algorithm.type is any FederatedAlgorithm.Type && algorithm.facts.evaluates.countsUpdates
            && !clock.kind.isVirtual && evaluationsPerEpoch > 0
    }
}

extension RunPlan {
    /// Whether windows are vectors behind locks in shared memory. Otherwise each server is a rank of its own.
    var hasLockedWindows: Bool { !options.clock.sendsMessages }

    /// Whether mailboxes hold copies of the messages in flight.
    var hasMailboxes: Bool { !options.clock.kind.isVirtual }

    /// Whether only one rank runs at a time.
    var ranksTakeTurns: Bool { options.clock.kind.isVirtual }

    /// Whether messages wait for the ports of the switch model.
    var hasPorts: Bool { options.clock.kind.isModel }
}
