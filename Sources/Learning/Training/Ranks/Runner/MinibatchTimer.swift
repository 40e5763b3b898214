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
        // A federated client has no buffers of its own, so allocate them for this measurement.
        let isClient = plan.federation != nil
        let x = isClient ? try Vector(count: run.problem.parameterCount) : worker.x
        let gradient = isClient ? try Vector(count: x.count) : worker.gradient
        if isClient { x.begin(at: try run.startParameters()) }
        team = ranks.evaluators

        /// Computes a sparse gradient into slot 0 of `rows`. The dense `gradient` is only scratch space.
        func sparsely(_ rows: some PendingGradients) -> () -> Bool {
            {
                rows.choose(sampler, 0)
                return rows.compute(0, at: x, gradient)
            }
        }
        if let rows = plan.listedRows {
            let steps = try SparseDescent(rows, for: run)
            computeGradient = { steps.computeGradient(of: sampler, at: x) }
            return
        }
        switch plan.store {
        case .derivatives(let problem)?: computeGradient = sparsely(try LinearRowGradients(problem, x: x, slots: 1))
        case .coordinates(let problem)?: computeGradient = sparsely(try SparseGradients(problem, run, sampler))
        case .vectors?, nil:
            if isClient { worker.minibatches.source = try run.makeGradients(batchSize: run.options.batchSize) }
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
