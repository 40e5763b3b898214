// Builds updates without delay from the parts with which ranks compute their gradients. One thread at a time uses them.

internal import Messaging
internal import Platform

/// Computes the gradient of a worker's next minibatch at the current model, and applies it at once. There is an
/// initialiser for each way to store a gradient, so that a twin has the arithmetic of its run.
struct FreshUpdate {
    /// Returns whether the gradient was finite.
    let apply: (_ rank: Int, _ stepSize: Float) -> Bool

    /// With one derivative for each row of a linear model.
    init(of x: Vector, _ samplers: [RowSampler], _ problem: LinearProblem, _ run: RunPlan) throws(InputError) {
        let whole = ModelServers().chunks(parameters: x.count)
        let steps = try samplers.indices.map { rank throws(InputError) in
            try SparseSteps(problem, run, samplers[rank], rank: rank, chunks: whole, pipelined: 1)
        }
        // The whole model is one chunk, number 0.
        for worker in steps { worker.bind(to: x, chunk: 0) }
        apply = { rank, stepSize in
            let worker = steps[rank]
            worker.chooseNext(samplers[rank])
            worker.readNext(0)
            let isFinite = worker.computeDerivatives()
            worker.descend(stepSize, 0)
            return isFinite
        }
    }

    /// With sparse gradients. `make` creates a worker's store for one pending gradient, which is in slot 0.
    init(
        of x: Vector, _ samplers: [RowSampler], make: (RowSampler) throws(InputError) -> any PendingGradients
    ) throws(InputError) {
        let gradients = try samplers.map(make)
        let zeros = try Vector(count: x.count)
        apply = { rank, stepSize in
            let pending = gradients[rank]
            pending.choose(samplers[rank], 0)
            let isFinite = pending.compute(0, at: x, zeros)
            pending.descend(x, stepSize, 0)
            return isFinite
        }
    }

    /// With dense gradients, which `descend` applies to x.
    init(
        of x: Vector, _ samplers: [RowSampler], _ plan: RankPlan,
        descend: @escaping (_ gradient: Vector, _ stepSize: Float) -> Void
    ) throws(InputError) {
        let minibatches = try Minibatches([samplers[0]], plan)
        let gradient = try Vector(count: x.count)
        apply = { rank, stepSize in
            let isFinite = minibatches.weightedGradient(of: samplers[rank], at: x, into: gradient)
            descend(gradient, stepSize)
            return isFinite
        }
    }
}
