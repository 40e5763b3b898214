// Runs algorithms whose workers exchange messages, one segment at a time. This code runs on the coordinator's thread,
// and the ranks run the algorithm's loop.

internal import Losses
internal import Measurement
internal import Messaging
internal import Platform
internal import Synchronization

/// The runner of algorithms whose workers exchange messages. A segment is the steps between two possible evaluations.
final class RankRunner: Runner {
    let group: any RankGroup
    private let plan: RankPlan
    private let modelSource: any EvaluatedModelSource
    private let recorder: RankRecorder
    /// The initial model x_0.
    private var start: [Float] = []
    /// The model that the run returns, as of the last call of `keep`.
    private var kept: [Float] = []
    /// The workers' models at the latest pause, if each has its own.
    private(set) var own: OwnModels?
    private var hasCutWaitsShort = false
    /// Whether the latest pause was a probe: an extra evaluation within a segment. The recorder ignores probes.
    private var isAtProbe = false

    init(_ group: any RankGroup) throws(InputError) {
        self.group = group
        plan = group.local.plan
        recorder = try RankRecorder(group)
        modelSource = try plan.modelSource.init(group.local)
        for window in plan.algorithm.ownWindows {
            try group.local.fabric.openWindow(window.name, on: window.owner, count: window.count, isCounted: false)
        }
    }

    func fill() throws(InputError) {
        try group.fill()
        start = try plan.run.startParameters()
        let workers = group.local.workers
        for worker in workers where worker.rank == 0 || !plan.exchange.sharesModel { worker.x.begin(at: start) }
        // An algorithm may have another vector than x evaluated.
        for worker in workers where worker.pauses.model !== worker.x { worker.pauses.model.begin(at: start) }
        modelSource.fill(with: start)
        // Generate the initial models of all workers, including those of other processes, because they are centred and
        // scaled together.
        try plan.startSpread?.scatter(
            workers.map { worker throws(InputError) in
                plan.localRanks.contains(worker.rank) ? worker.x : try Vector(count: start.count)
            }, around: start)
        try group.collect()
        if group.isLeader { own = modelSource.ownModels(in: group, atEndOf: nil) }
    }

    // MARK: Segments

    func segmentsPerEpoch(evaluations: Int) -> Int { min(evaluations, plan.steps.perEpoch) }
    func segmentCount(perEpoch: Int, epochs: Int) -> Int { plan.steps.segmentCount(perEpoch: perEpoch) }

    func isProbe(_ segment: Int) -> Bool { plan.steps.probes.place(of: segment).probe != nil }

    func train(
        segment: Int, of count: Int, _ state: inout TrainingState, _ progress: (TrainingProgress) -> Void
    ) throws -> SegmentEnd {
        let schedule = try group.begin(segments: count)
        let lastSegment = schedule.segmentCount - 1
        // Threads keep making updates until all ranks have paused, so they can run past the end of a later segment. The
        // ranks of a `CountingAlgorithm` cannot: they skip no pause, and their progress is not counted in updates.
        let mayOvershoot = segment < lastSegment && plan.counting == nil
        if mayOvershoot && schedule.end(ofSegment: segment) <= state.updates {
            // If the last pause was a probe, the recorder has not yet seen the steps before it.
            recorder.endSegment(updates: state.updates, hasSteps: isAtProbe)
            isAtProbe = false
            return .goesOn
        }
        if !schedule.hasPause(atEndOf: segment) { return .goesOn }
        let secondsBefore = state.seconds
        let startNanoseconds = monotonicNanoseconds()
        /// Runs the ranks until they pause or end, and reports their progress meanwhile.
        func proceed(_ instruction: Advance) throws -> PauseReason {
            let pauseReason = try group.advance(instruction) {
                let done = schedule.done.value.load(ordering: .relaxed)
                // The counters of a `CountingAlgorithm` may only be read in pauses, so `done` estimates its progress.
                if plan.counting == nil {
                    note(done, in: &state)
                } else {
                    state.epochs = Double(done) / Double(plan.steps.perEpoch)
                }
                if plan.clock.hasThreads {
                    state.seconds = secondsBefore + Double(monotonicNanoseconds() - startNanoseconds) / 1e9
                }
                if schedule.stop.isRequested || isPastWallDeadline(schedule) { cutWaitsShort() }
                progress(state.progress)
            }
            try group.collect()
            return pauseReason
        }
        // Free the workers' old models before the new ones are collected.
        own?.dropModels()
        var pauseReason = try proceed(Advance(segmentsPerEpoch: count, evaluated: segment))
        // If all updates have been made, or those in flight will be discarded, let the ranks run to their end. That
        // does not count as training time.
        var secondsAtFirstPause: Double?
        while pauseReason == .paused,
            hasCutWaitsShort || (mayOvershoot && modelSource.steps >= schedule.end(ofSegment: lastSegment))
        {
            secondsAtFirstPause = secondsAtFirstPause ?? schedule.reachedSeconds
            // Close the windows, or workers with their own models would make further updates.
            pauseReason = try proceed(
                Advance(segmentsPerEpoch: count, evaluated: lastSegment, closesWindows: plan.steps.areUpdates))
        }
        state.seconds = secondsAtFirstPause ?? schedule.reachedSeconds
        note(modelSource.steps, in: &state)
        isAtProbe = isProbe(segment)
        if !isAtProbe { recorder.endSegment(updates: state.updates, hasSteps: true) }
        own = nil
        own = modelSource.ownModels(in: group, atEndOf: pauseReason == .paused ? segment : nil)
        if pauseReason == .overflowed || group.local.workers.contains(where: \.sawNonFinite) { return .notFinite }
        return pauseReason == .ended ? .over : .goesOn
    }

    /// Other processes do not measure suspensions, and all ranks must have the same deadline.
    var timeLimit: TimeLimit? { plan.processes == nil ? group.local.timeLimit : nil }

    private func isPastWallDeadline(_ schedule: RankSchedule) -> Bool {
        guard let deadline = schedule.deadline, let now = group.local.fabric.wallSeconds else { return false }
        return now >= deadline
    }

    /// Ends all modelled delays, so that the ranks reach their next step at once and agree to stop. Work in flight is
    /// discarded.
    private func cutWaitsShort() {
        guard plan.clock.cutsWaitsShort, !hasCutWaitsShort else { return }
        hasCutWaitsShort = true
        if plan.steps.areUpdates { group.local.fabric.closeWindows() }
        group.local.fabric.endWallWaits()
    }

    private func note(_ steps: UInt64, in state: inout TrainingState) {
        state.updates = steps
        state.epochs = plan.visitedRows(after: steps) / Double(plan.run.rowCount)
    }

    // MARK: The model

    private var parameters: [Float] { modelSource.parameters(own) }
    func keep() { kept = parameters }

    /// Gossip with empty messages counts as no change, although each worker has moved its own model.
    var hasChanged: Bool {
        if CodecHarm(group).sentNothing { return false }
        let parameters = parameters
        let start = start
        guard parameters.count == start.count else { return true }
        return !Blocks.allSatisfy(of: start.count) { parameters[$0] == start[$0] }
    }

    var isFinite: Bool {
        let parameters = parameters
        return Blocks.allSatisfy(of: parameters.count) { parameters[$0].allSatisfy(\.isFinite) }
    }

    func figures(_ wanted: EvaluationFigures, ofKept: Bool) throws(InputError) -> ModelFigures {
        let evaluation = try group.evaluate(ofKept ? kept : parameters, wanted)
        var figures = ModelFigures(train: evaluation.train, test: evaluation.test, penalty: evaluation.penalty)
        if wanted.contains(.gradient) {
            figures.gradientNormSquared = Blocks.sum(of: evaluation.gradient.count) {
                evaluation.gradient[$0].reduce(0) { $0 + $1 * $1 }
            }
        }
        if ofKept { return figures }
        figures.consensusDistance = own.map { $0.mean.consensusDistance(of: $0.present, team: group.local.evaluators) }
        figures.bytesSent = recorder.exchange.traffic.bytes
        figures.pricedBytesSent = figures.bytesSent.flatMap(plan.priced)
        return figures
    }

    // MARK: The end

    func checkpoint(_ state: TrainingState) -> RunnerResult? {
        plan.processes.map { _ in recorder.result(state, kept: kept, own: own) }
    }

    func finish(_ state: TrainingState, _ status: RunStatus) throws -> RunnerResult {
        if isAtProbe { recorder.endSegment(updates: state.updates, hasSteps: true) }
        try group.end()
        var result = try recorder.finalResult(state, status, start: start, kept: kept, own: own)
        try group.complete(&result)
        return result
    }

    func follow() throws { try group.follow() }
}
