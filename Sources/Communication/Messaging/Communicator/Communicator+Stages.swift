// Computations that overlap messages, and the named stages of an iteration. Only the rank's own thread may use them.

package import SwitchModel

extension Communicator {
    /// Like `compute(seconds:isStep:_:)`, but models a computation that overlaps with communication.
    ///
    /// All of `body` runs first. The modelled clock then charges its time in parts, whose `shares` add up to 1. It
    /// calls `meanwhile(k)` once part k has passed and the previous call has returned. On the native clock nothing
    /// overlaps.
    public func compute(
        seconds: Double?, shares: [Double], _ body: () -> Void, meanwhile: (_ part: Int) throws -> Void
    ) throws {
        guard isModel else {
            unmodelled(body)
            return try shares.indices.forEach(meanwhile)
        }
        // `dueSeconds` is the current time, without any lag of this machine behind the model.
        var partEnd = transport.dueSeconds
        let duration = try timed(seconds, isStep: true, body).seconds
        fabric.scheduler?.recorder?.note(rank, isCoding: false, from: partEnd, to: partEnd + duration)
        for (part, share) in shares.enumerated() {
            partEnd += share * duration
            // For the first part, `timed` has already begun the computation.
            if part > 0 { transport.beginComputation() }
            enter(.computing)
            // A later part has been running during the previous call of `meanwhile`, so only its rest is charged.
            let remainingSeconds = part == 0 ? share * duration : max(0, partEnd - transport.dueSeconds)
            try call { () throws(FabricError) in try transport.endComputation(seconds: remainingSeconds) }
            try meanwhile(part)
        }
    }

    /// Runs a computation in real time. Across processes, a service thread finishes the pending transfers meanwhile.
    @inline(__always) func unmodelled<Result>(_ body: () throws -> Result) rethrows -> Result {
        enter(.computing)
        guard let processes else { return try body() }
        processes.driver.delegateTransfers()
        return try processes.activity.compute(body)
    }

    /// Whether the run records a timeline.
    package var keepsTimeline: Bool { fabric.scheduler?.recorder != nil }

    /// Runs `body` as a named stage of the timeline. With `seconds` above 0, a modelled clock charges that time for
    /// `body`, times the straggler's factor; `body` must then not communicate.
    package func stage(_ kind: RankStage.Kind, _ name: String, seconds: Double, _ body: () throws -> Void) throws {
        let start = now
        if seconds > 0 && isModel {
            let duration = try timed(seconds, isStep: false, body).seconds
            try call { () throws(FabricError) in try transport.endComputation(seconds: duration) }
        } else {
            try body()
        }
        fabric.scheduler?.recorder?.note(RankStage(rank: rank, kind, name: name, start: start, end: now))
    }
}
