// Derives the facts of a run from the kind of its clock.

internal import Messaging

extension RunPlan {
    /// Whether the servers' vectors (windows) lie behind locks in shared memory. Otherwise each server is a rank.
    var hasLockedWindows: Bool { !options.clock.sendsMessages }

    /// Whether a push to a server also reads the model for the worker's next gradient.
    var readsWhilePushing: Bool { hasLockedWindows && options.replay == nil }

    /// Whether mailboxes hold copies of the messages in flight.
    var hasMailboxes: Bool { !options.clock.kind.isVirtual }

    /// Whether only one rank runs at a time.
    var ranksTakeTurns: Bool { options.clock.kind.isVirtual }

    /// Whether messages wait for the ports of a modelled network switch.
    var hasPorts: Bool { options.clock.kind.isModel }
}

extension TrainingOptions {
    /// Whether evaluations would disturb asynchronous clients, by making all of them wait for the slowest.
    var pausesDelayClients: Bool {
        algorithm.kind.isFederated && algorithm.facts.evaluates.countsUpdates
            && !clock.kind.isVirtual && evaluationsPerEpoch > 0
    }
}

extension RunPlan {
    /// Whether the workers have threads of their own. In virtual time, one thread runs them all.
    var hasThreads: Bool { !options.clock.kind.isVirtual }

    /// Whether the times of the run are measured, and not modelled.
    var hasRealTimes: Bool { !options.clock.kind.isModel }
}
