/// The time windows in which workers measure their updates. All workers use the same windows.
///
/// Each period has one window at a random time, in which workers record time stamps for their updates.
package struct ProbeWindows: Sendable, Equatable {
    /// When the first period begins, which may be before the first update. All times are in clock ticks.
    let start: UInt64
    let period: UInt64
    /// The length of a window. It equals `period` if all updates are stamped.
    let length: UInt64
    /// A stamped update is evaluated only if its read starts within this range, in ticks after the window opened.
    ///
    /// Just after a window opens and just before it closes, some workers are not stamping. Their updates are then
    /// faster, which would distort the result.
    let counted: Range<UInt64>
    /// The number of updates between two checks of the clock while the worker does not stamp.
    let updatesPerLook: Int
    /// The seed for the random times of the windows. If it is nil, a window opens at the start of each period.
    let seed: UInt64?

    package init(
        start: UInt64, period: UInt64, length: UInt64, counted: Range<UInt64>? = nil, updatesPerLook: Int
    ) {
        self.init(
            start: start, period: period, length: length, counted: counted, updatesPerLook: updatesPerLook, seed: nil)
    }

    package init(
        start: UInt64, period: UInt64, length: UInt64, counted: Range<UInt64>?, updatesPerLook: Int, seed: UInt64?
    ) {
        precondition(length >= 1 && period >= length && updatesPerLook >= 1, "windows of \(length) in \(period)")
        self.start = start
        self.period = period
        self.length = length
        self.counted = counted ?? 0..<length
        self.updatesPerLook = updatesPerLook
        self.seed = seed
    }

    /// Creates the windows for a stretch of training that begins about now. About one update in `every` gets time
    /// stamps.
    ///
    /// - `now`: the time in ticks.
    /// - `updateTicks`: about how long one update of one worker takes.
    /// - `segment`: the number of the stretch. It shifts the windows, so that they fall at different places in
    ///   different stretches. If stretches are short, most of them get no window.
    /// - `shortest`: the minimum length of a window, in ticks.
    package init(every: Int, now: UInt64, updateTicks: Double, segment: Int, shortest: UInt64) {
        /// The duration of this many updates. The upper limit keeps the period from overflowing.
        func ticks(updates: Double) -> UInt64 { UInt64(min(max(1, updates * updateTicks), 1e15 / Double(every))) }
        let countedTicks = max(shortest, ticks(updates: 64))
        let period = countedTicks * UInt64(every)
        // A check of the clock costs some nanoseconds, but a worker notices only at its next check that a window has
        // opened. So it checks about 2.5 times in the shortest window, and at least every 64 updates.
        let ticksPerLook = Double(shortest) / 2.5
        let updatesPerLook = shortest == 0 ? 16 : min(max(1, Int(ticksPerLook / max(1, updateTicks))), 64)
        if every == 1 {
            self.init(start: now, period: period, length: period, updatesPerLook: updatesPerLook)
            return
        }
        // Within 1.5 intervals between clock checks, every worker has started stamping. The window stays open for two
        // more updates, until the last update to be evaluated has been applied.
        let lead = ticks(updates: 1.5 * Double(updatesPerLook))
        let tail = ticks(updates: 2)
        // The fractional parts of multiples of the golden ratio are spread evenly over the period, however many
        // stretches there are.
        let elapsedShare = (Double(segment) * 0.618_033_988_749_895).truncatingRemainder(dividingBy: 1)
        let start = now &- min(UInt64(elapsedShare * Double(period)), now)
        self.init(
            start: start, period: period, length: lead + countedTicks + tail,
            counted: lead..<lead + countedTicks, updatesPerLook: updatesPerLook, seed: UInt64(segment))
    }

    var isAlwaysOpen: Bool { length == period }

    /// When the window of period `index` opens, in ticks from the period's start.
    private func opening(_ index: UInt64) -> UInt64 {
        guard let seed else { return 0 }
        let latestOpening = period - length
        return Self.mixed((seed << 32) ^ index) % (latestOpening + 1)
    }

    /// The output function of SplitMix64: every bit of the result depends on every bit of `value`.
    private static func mixed(_ value: UInt64) -> UInt64 {
        var z = value &+ 0x9E37_79B9_7F4A_7C15
        z = (z ^ (z >> 30)) &* 0xBF58_476D_1CE4_E5B9
        z = (z ^ (z >> 27)) &* 0x94D0_49BB_1331_11EB
        return z ^ (z >> 31)
    }

    /// The number of the period that contains `time`; 0 before `start`.
    func index(of time: UInt64) -> UInt64 { (time &- min(start, time)) / period }

    /// A worker's mode at time `now`, and when that mode ends. A stamped update is evaluated if its read starts within
    /// the returned `counted`, which holds absolute times. Between windows, the mode is `away`.
    package func phase(at now: UInt64) -> (mode: UpdateProbe.Mode, until: UInt64, counted: Range<UInt64>) {
        if isAlwaysOpen { return (.stamping, .max, 0..<UInt64.max) }
        let (index, ticksIntoPeriod) = (now &- min(start, now)).quotientAndRemainder(dividingBy: period)
        let periodStart = now &- ticksIntoPeriod
        let opensAt = opening(index)
        if ticksIntoPeriod >= opensAt && ticksIntoPeriod < opensAt + length {
            // The worker's first updates are not evaluated: its code and log are not in the caches yet.
            let warmUpTicks = counted.lowerBound / 8
            let end = periodStart + opensAt + counted.upperBound
            let begin = max(periodStart + opensAt + counted.lowerBound, now + warmUpTicks)
            return (.stamping, periodStart &+ opensAt &+ length, min(begin, end)..<end)
        }
        return (.away, periodStart &+ (ticksIntoPeriod < opensAt ? opensAt : period), 0..<0)
    }
}
