// Charges modelled time for computations other than one plain minibatch. The rank's thread calls these members.

internal import DataRows
internal import Messaging

extension RankWorker {
    /// The number of this worker's own rows.
    var rowCount: Int { sampler.partition.rowCount }

    /// Runs `body`, and charges it to the clock as `steps` computations. Computation k takes `share(k)` times as long
    /// as a minibatch. `body` gets the number of steps to make, which is smaller if a modelled clock reaches the time
    /// limit.
    ///
    /// If `body` returns false, a result was not finite, and the run ends as diverged.
    func compute(steps: Int, share: (Int) -> Double, body: (_ steps: Int) -> Bool) throws {
        let seconds = schedule.computeSeconds ?? 0
        let isFinite = try run.communicator.compute(
            steps: steps, until: run.deadline, seconds: { seconds * share($0) }, body)
        note(finite: isFinite, minibatches: (0..<steps).reduce(0) { $0 + share($1) })
    }

    /// Like `computeGradient`, for a computation that overlaps with an exchange and so began `lead` seconds ago.
    /// Subtracts its duration from `lead`.
    func computeGradient(lead: inout Double) throws {
        if isServer { return try computeGradient() }
        try run.communicator.compute(seconds: schedule.computeSeconds, lead: &lead, computeGradientUnpriced)
    }

    /// Tells a model written in C or Python that this worker starts local steps from the common model. `number`
    /// increases with each new common model.
    func beginRound(_ number: UInt64) { host?.beginRound(number, of: rank) }

    /// Does the work of `computeGradient`, for a caller that charges the time itself.
    func computeGradientUnpriced() {
        note(finite: minibatches.timedGradient(at: x, into: gradient))
    }
}
