// Looks up the step sizes of one rank. Only that rank's thread changes this state.

/// Provides the step sizes of one rank. It caches the schedule of the current epoch, so that a step needs no lookup.
@safe struct StepSizes {
    /// Computing a changing step size takes a sixth of the time of a short step, because the step waits for a division.
    /// So a block of step sizes is computed at a time, and their divisions overlap.
    private static let longestBlock = 32

    private var schedule: Unmanaged<RankSchedule>?
    private var cachedEpoch: EpochStepSize?
    /// The steps for which `cachedEpoch` is known to hold.
    private var cachedSteps: Range<UInt64> = 0..<0
    /// The step size of all `cachedSteps`; nil if it is not constant.
    private var constant: Float?
    /// The step sizes of `stepsOfBlock`, if they are not constant.
    private var block: [Float] = []
    private var stepsOfBlock: Range<UInt64> = 0..<0
    /// The length of a block for the rank's own steps.
    private var ownBlockLength = 1

    init() {}

    /// Keeps no reference to `schedule`, which must live as long as the run.
    init(_ schedule: RankSchedule) {
        unsafe self.schedule = .passUnretained(schedule)
        // If several workers share the updates, each would need few of a block's step sizes.
        let sharesUpdates = schedule.countsUpdates && schedule.workers > 1
        ownBlockLength = sharesUpdates ? 1 : Self.longestBlock
        block = Array(repeating: 0, count: Self.longestBlock)
    }

    /// The step size of this rank's next step, which is at position t of the schedule.
    @inline(__always) mutating func size(of t: UInt64) -> Float {
        if let known = knownSize(of: t) { return known }
        lookUp(from: t, count: ownBlockLength)
        return block[0]
    }

    /// gamma of update t, if this rank will probably apply the following updates, too.
    @inline(__always) mutating func size(ofNext t: UInt64) -> Float {
        let known = knownSize(of: t)
        if _fastPath(known != nil) { return known! }
        lookUp(from: t, count: Self.longestBlock)
        return block[0]
    }

    /// gamma of update t, whichever epoch it belongs to. Other workers wait for the window's lock during this call.
    @inline(__always) func size(ofUpdate t: UInt64) -> Float {
        unsafe knownSize(of: t)
            ?? Self.size(ofUpdate: t, in: cachedSteps.contains(t) ? cachedEpoch : nil, of: schedule!)
    }

    @inline(__always) private func knownSize(of t: UInt64) -> Float? {
        if let constant, cachedSteps.contains(t) { return constant }
        return stepsOfBlock.contains(t) ? block[Int(truncatingIfNeeded: t &- stepsOfBlock.lowerBound)] : nil
    }

    /// Fills `block` with the step sizes of at most `most` steps from t on. It always includes step t, as `block[0]`.
    @inline(never) private mutating func lookUp(from t: UInt64, count most: Int) {
        // All ranks get here at about the same time, so avoid contention on the schedule's reference count.
        unsafe schedule!._withUnsafeGuaranteedRef { schedule in
            // t can also fall below the cached range, when a `WorkerPace` corrects it downwards.
            if !cachedSteps.contains(t) {
                let (next, end) = schedule.schedule(at: t)
                cachedEpoch = next
                cachedSteps = t..<end
                constant = schedule.constantStepSize(from: t, next)
            }
            let blockEnd = min(t + UInt64(most), cachedSteps.upperBound, schedule.stepCount)
            stepsOfBlock = t..<max(t + 1, blockEnd)
            let epoch = cachedEpoch!
            let count = stepsOfBlock.count
            var sizes = block.mutableSpan
            for i in 0..<count { sizes[i] = schedule.stepSize(t &+ UInt64(i), epoch) }
        }
    }

    /// Computes gamma of update t. If `epoch` is nil, finding it costs a division and `pow`. This function is static,
    /// because calling a method would copy the struct.
    @inline(never) private static func size(
        ofUpdate t: UInt64, in epoch: EpochStepSize?, of schedule: Unmanaged<RankSchedule>
    ) -> Float {
        unsafe schedule._withUnsafeGuaranteedRef { $0.stepSize(t, epoch ?? $0.schedule(at: t).0) }
    }
}
