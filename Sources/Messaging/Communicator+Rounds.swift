// Computations of several steps, computations beside messages, and ranks that only answer. Only the rank's own thread
// may use them.

extension Communicator {
    /// Runs `body` as `steps` computations in a row, of which computation k takes `seconds(k)`.
    ///
    /// Each has a factor of the straggler model. No other rank of the virtual clock runs during `body`, so ranks can
    /// share the buffers that it uses.
    package func compute<Result>(steps: Int, seconds: (Int) -> Double, _ body: () -> Result) throws -> Result {
        guard isModel else { return unmodelled(body) }
        var duration = 0.0
        for step in 0..<steps - 1 { duration += try timed(seconds(step), true) {}.seconds }
        let (result, last) = try timed(seconds(steps - 1), true, body)
        let start = now
        try call { () throws(FabricError) in try transport.endComputation(seconds: duration + last) }
        fabric.scheduler?.recorder?.note(rank, isCoding: false, from: start, to: now)
        return result
    }

    /// Like `compute(seconds:isStep:_:)`, for a computation that began `lead` seconds ago, while this rank waited for
    /// messages. Reduces `lead` by the time of the computation. The native clock overlaps nothing.
    package func compute(seconds: Double?, lead: inout Double, _ body: () -> Void) throws {
        guard isModel else { return unmodelled(body) }
        let start = now - lead
        let duration = try timed(seconds, true, body).seconds
        let left = max(0, duration - lead)
        lead = max(0, lead - duration)
        try call { () throws(FabricError) in try transport.endComputation(seconds: left) }
        fabric.scheduler?.recorder?.note(rank, isCoding: false, from: start, to: start + duration)
    }

    /// Runs `body`, during which pauses do not wait for this rank. Whenever another rank pauses, this one must be
    /// waiting for a message, or be about to.
    package func withoutPauses(_ body: () throws -> Void) rethrows {
        if let processes {
            // Its process may have no other rank that could pause.
            processes.followsPauses = true
            defer { processes.followsPauses = false }
            return try body()
        }
        fabric.gate.beginWait()
        defer { fabric.gate.endWait { [signals] in signals.isOver } }
        try body()
    }
}
