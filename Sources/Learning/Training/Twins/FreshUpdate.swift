// Builds updates without delay from the parts with which ranks compute their gradients. One thread at a time uses them.

internal import Messaging
internal import Platform

/// Computes the gradient of a worker's next minibatch at the current model, and applies it at once. There is an
/// initialiser for each way to store a gradient, so that a twin has the arithmetic of its run.
struct FreshUpdate {
    /// Returns whether the gradient was finite.
    let apply: (_ rank: Int, _ stepSize: Float) -> Bool

    /// With sparse gradients. `makeStepper` gets a worker's rank.
    init(
        of x: Vector, _ samplers: [RowSampler], _ problem: any SparseRowProblem,
        makeStepper: (Int) throws(InputError) -> SparseStepper
    ) throws(InputError) {
        let steppers = try samplers.indices.map(makeStepper)
        let gradient = problem.makeGradient()
        apply = { rank, stepSize in
            let stepper = steppers[rank]
            let isFinite = stepper.compute(gradient, of: samplers[rank], at: x)
            stepper.descend(x, along: gradient, stepSize)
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
