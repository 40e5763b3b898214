// Computations that do not take the time of one minibatch each. The rank's thread calls these members.

internal import Messaging

extension RankWorker {
    /// Runs `body` as `steps` computations, of which number k takes `share(k)` of the time of a minibatch.
    ///
    /// If `body` returns false, a result was not finite, and the run ends as diverged.
    func compute(steps: Int, share: (Int) -> Double, body: () -> Bool) throws {
        let seconds = schedule.computeSeconds ?? 0
        try note(finite: run.communicator.compute(steps: steps, seconds: { seconds * share($0) }, body))
    }

    /// Like `computeGradient`, for a computation that began `lead` seconds ago, beside an exchange. Reduces `lead` by its time.
    func computeGradient(lead: inout Double) throws {
        if isServer { return try computeGradient() }
        try run.communicator.compute(seconds: schedule.computeSeconds, lead: &lead, computeGradientUnpriced)
    }

    /// Says that this worker begins local steps from the common model. `number` grows with that model.
    func beginRound(_ number: UInt64) { host?.beginRound(number, of: rank) }

    /// Does the work of `computeGradient`, for a caller that charges the time itself.
    func computeGradientUnpriced() {
        note(finite: minibatches.timedGradient(at: x, into: gradient))
    }
}
