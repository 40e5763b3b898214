// Replays the updates of a recorded run in their order. The coordinator's thread uses this code.

internal import Losses
internal import Measurement
internal import Platform

/// Runs an algorithm's ordinary loop on a virtual clock, where each worker's `ReplayLink` follows the recorded order.
///
/// That clock only orders the updates. So the record has real seconds, and no figures about messages or modelled time.
final class ReplayRunner: Runner {
    private let runner: RankRunner
    private let order: RecordedOrder

    init(_ runner: RankRunner, _ order: RecordedOrder) {
        self.runner = runner
        self.order = order
    }

    func train(
        segment: Int, of count: Int, _ state: inout TrainingState, _ progress: (TrainingProgress) -> Void
    ) throws -> SegmentEnd {
        let begin = state.seconds
        let start = monotonicNanoseconds()
        let end = try runner.train(segment: segment, of: count, &state, progress)
        state.seconds = begin + Double(monotonicNanoseconds() - start) / 1e9
        // A gradient that is not finite counts as 0 and does not end the replay: the recorded run also continued until
        // all workers knew of it.
        return end == .notFinite && state.updates < order.updateCount ? .goesOn : end
    }

    func finish(_ state: TrainingState, _ status: RunStatus) throws -> RunnerResult {
        var result = try runner.finish(state, status)
        result.placement.cpus = Array(repeating: nil, count: result.workers)
        result.hasExactTime = false
        result.exchange = nil
        result.staleness.parts = nil
        result.staleness.meanSecondsUnderWay = nil
        return result
    }

    func fill() throws(InputError) { try runner.fill() }
    func segmentsPerEpoch(evaluations: Int) -> Int { runner.segmentsPerEpoch(evaluations: evaluations) }
    func segmentCount(perEpoch: Int, epochs: Int) -> Int { runner.segmentCount(perEpoch: perEpoch, epochs: epochs) }
    func isProbe(_ segment: Int) -> Bool { runner.isProbe(segment) }
    func keep() { runner.keep() }
    var hasChanged: Bool { runner.hasChanged }
    var isFinite: Bool { runner.isFinite }

    func figures(_ wanted: EvaluationFigures, ofKept: Bool) throws(InputError) -> ModelFigures {
        try runner.figures(wanted, ofKept: ofKept)
    }
}
