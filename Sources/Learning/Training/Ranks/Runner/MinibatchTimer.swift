// Measures the time that a modelled clock charges for a minibatch. The coordinator's thread runs this before the run.

internal import Messaging
internal import Platform

/// Times the gradient of one worker alone, in the form in which the run will compute it.
struct MinibatchTimer: @unchecked Sendable {
    // Sendable: only one thread calls `computeGradient`, while the coordinator waits.

    private static let timings = 11
    /// The first timings are dropped, because they run with cold caches.
    private static let coldTimings = 2

    private let team: WorkerTeam
    private let computeGradient: () -> Bool

    init(_ ranks: LocalRanks) throws(InputError) {
        let plan = ranks.plan
        let run = plan.run
        let sampler = try run.sampler(ranks.partitions, worker: 0)
        let worker = ranks.workers[0]
        // Federated clients, and workers that push sparse gradients, have no buffers of their own.
        let hasVectors = worker.x.count > 0
        let x = hasVectors ? worker.x : try Vector(count: run.problem.parameterCount)
        if !hasVectors { x.begin(at: try run.startParameters()) }
        team = ranks.evaluators
        if let rows = plan.listedRows {
            let steps = try SparseDescent(rows, for: run)
            computeGradient = { steps.computeGradient(of: sampler, at: x) }
        } else if let problem = plan.sparseRows {
            let stepper = try SparseStepper(problem, for: run, rank: 0, access: .own, optimizer: nil, makesRuns: true)
            let gradient = problem.makeGradient()
            computeGradient = { stepper.compute(gradient, of: sampler, at: x) }
        } else {
            let gradient = hasVectors ? worker.gradient : try Vector(count: x.count)
            if !hasVectors { worker.minibatches.source = try run.makeGradients(batchSize: run.options.batchSize) }
            computeGradient = { worker.minibatches.nextGradient(of: sampler, at: x, into: gradient) }
        }
    }

    /// The median time of a minibatch on the first evaluation thread.
    func medianSeconds() -> Double {
        let times = Locked<[Double]>([])
        team.run { rank in
            guard rank == 0 else { return }
            for _ in 0..<Self.timings {
                let start = monotonicNanoseconds()
                _ = computeGradient()
                let end = monotonicNanoseconds()
                times.withLock { $0.append(Double(end - start) / 1e9) }
            }
        }
        return times.withLock { $0.dropFirst(Self.coldTimings).median! }
    }
}
