// Special kinds of computation: several steps at once, and computation that overlaps a wait. Also lets servers ignore
// pauses. Only the rank's own thread may use these functions.

extension Communicator {
    /// Runs `body` once, and charges it as `steps` consecutive computations. Computation k takes `seconds(k)` times its
    /// own straggler factor.
    ///
    /// On the virtual clock no other rank runs during `body`, so ranks can share the buffers that it uses.
    ///
    /// A modelled clock begins at most one of them after the `deadline`. `body` gets the number that it has charged.
    package func compute<Result>(
        steps: Int, until deadline: Double? = nil, seconds: (Int) -> Double, _ body: (_ steps: Int) -> Result
    ) throws -> Result {
        guard isModel else { return unmodelled { body(steps) } }
        let secondsLeft = deadline.map { $0 - now } ?? .infinity
        var duration = 0.0
        var step = 0
        // The earlier steps run no code, and only contribute their durations.
        while step < steps - 1 && duration < secondsLeft {
            duration += try timed(seconds(step), isStep: true, {}).seconds
            step += 1
        }
        let (result, lastDuration) = try timed(seconds(step), isStep: true) { body(step + 1) }
        let start = now
        try call { () throws(FabricError) in try transport.endComputation(seconds: duration + lastDuration) }
        fabric.scheduler?.recorder?.note(rank, isCoding: false, from: start, to: now)
        return result
    }

    /// Like `compute(seconds:isStep:_:)`, but the computation counts as having begun `lead` seconds ago, while this
    /// rank was waiting for messages. Afterwards `lead` is reduced by the computation's duration, but not below 0. The
    /// native clock ignores `lead`.
    package func compute(seconds: Double?, lead: inout Double, _ body: () -> Void) throws {
        guard isModel else { return unmodelled(body) }
        let start = now - lead
        let duration = try timed(seconds, isStep: true, body).seconds
        let remainingSeconds = max(0, duration - lead)
        lead = max(0, lead - duration)
        try call { () throws(FabricError) in try transport.endComputation(seconds: remainingSeconds) }
        fabric.scheduler?.recorder?.note(rank, isCoding: false, from: start, to: start + duration)
    }

    /// Runs `body`. Meanwhile, a pause of the run does not wait for this rank to call `pause`. This is for servers,
    /// which have no steps of their own.
    ///
    /// Whenever another rank pauses, this rank must be waiting for a message, or be about to wait.
    package func withoutPauses(_ body: () throws -> Void) rethrows {
        if let processes {
            // Across processes this rank must still join each pause, because it may be the only rank in its process.
            processes.followsPauses = true
            defer { processes.followsPauses = false }
            return try body()
        }
        fabric.gate.beginWait()
        defer { fabric.gate.endWait { [signals] in signals.isOver } }
        try body()
    }
}
