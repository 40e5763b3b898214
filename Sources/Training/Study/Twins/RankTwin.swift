// Trains the twin of a run of ranks. One thread at a time uses it.

internal import Messaging
internal import Platform

/// Applies the workers' minibatches to one vector, without ranks, messages or a clock.
final class RankTwin: Twin, @unchecked Sendable {
    // Sendable: one thread at a time uses a twin, and starting or ending the team of threads orders the accesses.

    private let x: Vector
    private let fresh: FreshUpdate
    private let delayed: DelayedStep
    /// `stepSizes` does not keep its schedule alive.
    private let schedule: RankSchedule
    private var stepSizes: StepSizes

    init(_ algorithm: any TwinnedByRanks, _ plan: RankPlan, stop: StopRequest) throws(InputError) {
        let run = plan.run
        let partitions = try run.partitions()
        let samplers = try (0..<run.workers).map { rank throws(InputError) in try run.sampler(partitions, worker: rank)
        }
        x = try Vector(count: run.problem.parameterCount)
        fresh = try algorithm.freshUpdate(of: x, samplers, plan)
        delayed = algorithm.delayed
        schedule = RankSchedule(plan, segments: 1, computeSeconds: nil, stop: stop, workerRows: [])
        stepSizes = StepSizes(schedule)
        x.begin(at: try run.startParameters())
    }

    func update(_ t: UInt64, as rank: Int, tau: UInt64) -> Bool {
        fresh.apply(rank, delayed.size(stepSizes.size(of: t), tau: tau))
    }

    var parameters: [Float] { x.elements }
}
