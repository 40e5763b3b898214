// Trains the twin of a run of ranks. One thread at a time uses it.

internal import Measurement
internal import Messaging
internal import Platform

/// Applies the workers' minibatches to one vector, without ranks, messages or a clock.
final class RankTwin: Twin, @unchecked Sendable {
    // Sendable: one thread at a time uses a twin, and starting or ending the team of threads orders the accesses.

    private let x: Vector
    private let samplers: [RowSampler]
    private let fresh: FreshUpdate
    /// How the step size depends on the staleness that the update had in the run.
    private let delayed: DelayedStep
    /// Stored only because `stepSizes` does not keep its schedule alive.
    private let schedule: RankSchedule
    private var stepSizes: StepSizes

    init(_ algorithm: any TwinnedByRanks, _ plan: RankPlan, stop: StopRequest) throws(InputError) {
        let run = plan.run
        let partitions = try run.partitions()
        samplers = try (0..<run.workers).map { rank throws(InputError) in try run.sampler(partitions, worker: rank) }
        x = try Vector(count: run.problem.parameterCount)
        fresh = try algorithm.freshUpdate(of: x, samplers, plan)
        delayed = algorithm.delayed
        schedule = RankSchedule(plan, segments: 1, computeSeconds: nil, stop: stop, workerRows: [])
        stepSizes = StepSizes(schedule)
        x.begin(at: try run.startParameters())
    }

    func follow(_ order: AppliedOrder, stop: StopRequest) -> Bool {
        let staleness = order.staleness
        var dropped = order.droppedMinibatches.map { $0[...] }
        var nextMinibatch = [UInt64](repeating: 0, count: samplers.count)
        for (t, rank) in order.ranks.lazy.map(Int.init).enumerated() {
            // Skip the minibatches whose gradients the run has dropped. The lists are missing if it records none.
            while rank < dropped.count && dropped[rank].first == nextMinibatch[rank] {
                dropped[rank].removeFirst()
                samplers[rank].advance()
                nextMinibatch[rank] += 1
            }
            nextMinibatch[rank] += 1
            let tau = staleness.isEmpty ? 0 : UInt64(staleness[t])
            let stepSize = delayed.size(stepSizes.size(of: UInt64(t)), tau: tau)
            if stop.isRequested || !fresh.apply(rank, stepSize) { return false }
        }
        return true
    }

    var parameters: [Float] { x.elements }
}
