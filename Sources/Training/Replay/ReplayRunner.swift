// Replays the updates of a recorded run in their order. The coordinator's thread uses it.

internal import Measurement
internal import Messaging
internal import Platform
internal import SwitchModel

/// Runs an algorithm's ordinary loop on a virtual clock, where each worker's `ReplayLink` follows the recorded order.
///
/// That clock only orders the updates. So the record has real seconds, and no figures about messages or modelled time.
final class ReplayRunner: FabricRunner {
    private let order: RecordedOrder

    init(
        _ algorithm: any GradientServerAlgorithm, _ plan: RunPlan, _ order: RecordedOrder, _ stepSize: StepSize,
        evaluators: WorkerTeam, stop: StopRequest
    ) throws(InputError) {
        try order.check(algorithm, stepSize)
        self.order = order
        // The algorithm keeps the original plan, so it computes its gradients as in the recorded run.
        var options = plan.options
        options.clock = ClockOptions()
        options.clock.kind = .virtual(try NetworkCost(latencySeconds: 0, secondsPerMegabyte: 0))
        options.clock.computeSeconds = 0
        options.maxSeconds = nil
        options.keptEvents = 0
        try super.init(
            algorithm, plan.with(options), stepSize, ranks: nil,
            evaluators: evaluators, stop: stop)
    }

    override func fill() throws(InputError) {
        try super.fill()
        var places = [[Int]](repeating: [], count: plan.workers)
        for (place, update) in order.updates.enumerated() { places[Int(update.worker)].append(place) }
        for (worker, own) in zip(workers, places) { worker.state = own }
    }

    override func train(
        segment: Int, of count: Int, _ state: inout TrainingState, _ progress: (TrainingProgress) -> Void
    ) throws -> SegmentEnd {
        let (begin, start) = (state.seconds, monotonicNanoseconds())
        var end = try super.train(segment: segment, of: count, &state, progress)
        state.seconds = begin + Double(monotonicNanoseconds() - start) / 1e9
        // A gradient that is not finite counts as 0 and does not end the replay: the recorded run also continued until
        // all workers knew of it.
        if end == .notFinite && state.updates < order.updateCount { end = .goesOn }
        return end
    }

    override func finish(_ state: TrainingState, _ status: RunStatus) throws -> RunnerResult {
        var result = try super.finish(state, status)
        result.placement.cpus = Array(repeating: nil, count: plan.workers)
        result.hasExactTime = false
        result.exchange = nil
        result.staleness.parts = nil
        result.staleness.meanSecondsUnderWay = nil
        return result
    }
}
