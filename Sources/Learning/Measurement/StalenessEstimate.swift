/// Estimates the mean staleness of all updates, although only a sample of them has time stamps.
///
/// Workers stamp their updates in short windows of time, and keep a coarse log of their progress at all times.
/// The estimate uses these quantities:
/// - f: the share of a worker's time that lies between the start of a read and the write.
/// - fe: the share of the other workers' updates that fall between this worker's reads and writes.
/// - C: the number of updates that other workers make while this worker is running, per update of its own.
///
/// The mean staleness has two parts:
/// - Concurrency is the product fe * C.
/// - Interruption comes from absences, in which the operating system has paused a worker. Take the absences between a
///   read and a write, count the updates that others make in them, and divide by the number of updates. An absence at
///   an unknown place in the loop counts with weight f.
package struct StalenessEstimate: Sendable {
    /// The share of absences that are assigned to the wrong side of the write. A worker reads its `InterruptionMark`
    /// some nanoseconds before it writes, and misses an absence between the two. With all updates stamped, this
    /// happened in 9 of 742 absences.
    package static let misplaced = 0.012
    /// The systematic relative error of fe, which does not shrink with more windows. It was measured in runs that
    /// stamped all updates: the estimate from the windows was 1.0 to 1.4 percent too low on one virtual machine, and
    /// closer on others.
    static let windowBias = 0.01
    /// The least standard error of fe, and of the interruption.
    private static let errorFloor = 0.0015
    /// The part of the interruption's standard error that is proportional to it.
    private static let relativeInterruptionError = 0.005

    /// Estimates of f and fe over all windows.
    private var timeShare = RatioEstimate()
    private var updateShare = RatioEstimate()

    package init() {}

    /// Adds the windows of the latest stretch of training. The workers' values for one window are correlated, so they
    /// are summed into one sample.
    package mutating func add(windowsOf results: [UpdateMerge.Result]) {
        var windows: [UInt64: WindowSums] = [:]
        for window in results.flatMap(\.windows) { windows[window.index, default: .init(window.index)].add(window) }
        for window in windows.values.sorted(by: { $0.index < $1.index }) {
            timeShare.add(window.ticks.inFlight, over: window.ticks.whole)
            updateShare.add(window.updates.inFlight, over: window.updates.whole)
        }
    }

    /// Estimates the matrix of who delayed whom. Row i, column j counts the updates by rank j between the reads and the
    /// writes of worker i. Nil if no updates were stamped in any window.
    package func delayedBy(_ results: [UpdateMerge.Result]) -> [[UInt64]]? {
        guard let f = timeShare.value else { return nil }
        let fe = updateShare.value ?? f
        return results.map { result in
            let logged = result.logged
            return logged.peerUpdatesWhileRunning.indices.map { rank in
                let concurrent = fe * logged.peerUpdatesWhileRunning[rank]
                let interrupted = Double(logged.missedInUpdate[rank]) + f * Double(logged.missedAtUnknownPlace[rank])
                return UInt64((concurrent + interrupted).rounded())
            }
        }
    }

    /// The mean staleness and its parts. Nil if no updates were stamped in any window.
    ///
    /// - Parameters:
    ///   - results: what each worker recorded.
    ///   - logPeriod: ticks between two entries of a log.
    package func parts(_ results: [UpdateMerge.Result], logPeriod: UInt64) -> StalenessParts? {
        let logs = results.map(\.logged)
        let updates = Double(logs.reduce(0) { $0 + $1.updates })
        guard let f = timeShare.value, updates > 0 else { return nil }
        func sum(_ figure: (LoggedDelays) -> [UInt64]) -> Double {
            logs.reduce(0) { $0 + Double(figure($1).reduce(0, +)) }
        }
        let inUpdate = sum(\.missedInUpdate)
        let atUnknownPlace = sum(\.missedAtUnknownPlace)
        let missed = inUpdate + atUnknownPlace + sum(\.missedBetweenUpdates)
        let peerUpdatesPerUpdate = (sum(\.peerUpdates) - missed) / updates
        let concurrency = (updateShare.value ?? f) * peerUpdatesPerUpdate
        let interruption = (inUpdate + f * atUnknownPlace) / updates

        // The error of interpolating between two log entries: an absence may begin and end anywhere between them.
        // Each of its two ends has the variance logPeriod^2 / 12, and `missed / absentTicks` converts ticks to updates.
        let absences = Double(logs.reduce(0) { $0 + $1.absences })
        let absentTicks = logs.reduce(0) { $0 + $1.absentTicks }
        let interpolation =
            absences > 0 ? Double(logPeriod) * missed / max(1, absentTicks) * (absences / 6).squareRoot() / updates : 0
        /// The standard error of a sum of independent errors.
        func inQuadrature(_ errors: Double...) -> Double { errors.reduce(0) { $0 + $1 * $1 }.squareRoot() }
        // An absence with m missed updates that counts with probability p adds the variance p (1 - p) m^2. At an
        // unknown place p is f. At a known place p (1 - p) is about `misplaced`.
        let placeVariance = logs.reduce(0) {
            $0 + f * (1 - f) * $1.squaresAtUnknownPlace + Self.misplaced * $1.squaresAtKnownPlace
        }
        let concurrencyError = inQuadrature(
            peerUpdatesPerUpdate * updateShare.standardError, interpolation, Self.errorFloor * peerUpdatesPerUpdate,
            Self.windowBias * concurrency)
        let interruptionError = inQuadrature(
            interpolation, Self.errorFloor, Self.relativeInterruptionError * interruption,
            placeVariance.squareRoot() / updates)
        let interrupted = logs.reduce(0.0) {
            $0 + Double($1.stalenessInUpdate.count) + f * Double($1.stalenessAtUnknownPlace.count)
        }
        return StalenessParts(
            concurrency: .init(concurrency, standardError: concurrencyError),
            interruption: .init(interruption, standardError: interruptionError),
            total: .init(
                concurrency + interruption, standardError: inQuadrature(concurrencyError, interruptionError)),
            interruptedUpdates: UInt64(interrupted.rounded()))
    }

    /// Estimates the distribution of staleness over all updates of one worker. The worker's log gives the staleness of
    /// its interrupted updates. All other updates are assumed to have the same distribution as `stamped`.
    func distribution(_ stamped: StalenessRecorder, _ result: UpdateMerge.Result) -> StalenessRecorder {
        let all = StalenessRecorder()
        let logged = result.logged
        all.merge(logged.stalenessInUpdate)
        let f = timeShare.value ?? 0
        let interruptedAtUnknownPlace = UInt64((f * Double(logged.stalenessAtUnknownPlace.count)).rounded())
        all.merge(logged.stalenessAtUnknownPlace, as: interruptedAtUnknownPlace)
        let uninterrupted = logged.updates - min(logged.updates, all.count)
        all.merge(stamped, as: uninterrupted)
        return all
    }
}

extension StalenessSummary {
    /// Estimates the staleness of all updates of a run from `estimate` and the workers' `results`. `stamped` and
    /// `readSpans` only hold the stamped updates.
    package init(
        every: Int, _ estimate: StalenessEstimate, _ results: [UpdateMerge.Result], stamped: [StalenessRecorder],
        readSpans: [StalenessRecorder], logPeriod: UInt64
    ) {
        self.init(sampledEvery: every, estimate, results, stamped: stamped, readSpans: readSpans, logPeriod: logPeriod)
        fitLaw()
    }

    /// The same estimate without a fitted distribution. `fitLaw` adds that.
    package init(
        sampledEvery every: Int, _ estimate: StalenessEstimate, _ results: [UpdateMerge.Result],
        stamped: [StalenessRecorder], readSpans: [StalenessRecorder], logPeriod: UInt64
    ) {
        guard var delayedBy = estimate.delayedBy(results),
            let parts = estimate.parts(results, logPeriod: logPeriod)
        else {
            // The windows or the logs are empty, so report only what was stamped.
            self.init(.staleness, method: .sampled, every: every, recorders: stamped, readSpans: readSpans)
            delayedBy = results.map(\.delayedBy)
            return
        }
        // A worker that was paused in all windows gets the distribution of all workers.
        let allStamped = StalenessRecorder(all: stamped)
        self.init(
            .staleness, method: .sampled, every: every,
            recorders: zip(stamped, results).map { estimate.distribution($0.count > 0 ? $0 : allStamped, $1) },
            readSpans: readSpans)
        // The logs give a better mean than the histogram does: a row of `delayedBy` sums a worker's staleness.
        for (rank, row) in delayedBy.enumerated() {
            if perWorker[rank].count > 0 {
                perWorker[rank].mean = Double(row.reduce(0, +)) / Double(perWorker[rank].count)
            } else {
                // Nothing can have delayed a worker without updates.
                delayedBy[rank] = row.map { _ in 0 }
            }
        }
        self.delayedBy = delayedBy
        if self.all.count > 0 {
            self.all.mean = Double(delayedBy.joined().reduce(0, +)) / Double(self.all.count)
            concurrencyMean = self.all.mean + 1
        }
        self.parts = parts.adding(upTo: self.all.mean)
    }

    /// Sets `overlap` and `successiveCorrelation`. The overlap of an update is its tau plus the writes of others that
    /// were in progress when it began to write. `estimate` is nil if all updates were stamped.
    package mutating func addOverlap(_ results: [UpdateMerge.Result], _ estimate: StalenessEstimate?) {
        let stampedOverlap = StalenessRecorder(all: results.map(\.overlap))
        guard stampedOverlap.count > 0 else { return }
        successiveCorrelation = SuccessiveDelays.correlation(of: results.map(\.successive))
        guard let estimate else {
            overlap = Distribution(stampedOverlap)
            return
        }
        let ofWorkers = results.map { estimate.distribution($0.overlap.count > 0 ? $0.overlap : stampedOverlap, $0) }
        overlap = Distribution(StalenessRecorder(all: ofWorkers))
        // As for tau, the logs give a better mean than the histogram does.
        let writesInFlight = results.reduce(0) { $0 + $1.writesUnderWay } / Double(stampedOverlap.count)
        overlap?.mean = all.mean + writesInFlight
    }
}
