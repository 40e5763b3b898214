// Momentum, coordinate by coordinate: for lazy steps, and for a model that workers share.

internal import Kernels
internal import Losses

/// The rule of `MomentumSGD`. Its state is the velocity v. For the gradient g, a step computes:
///
///     v = momentum v + g
///     x -= gamma v, or with Nesterov momentum, x -= gamma (g + momentum v)
struct MomentumRule: CoordinateRule {
    let momentum: Float
    let isNesterov: Bool
    /// Whether a step leaves alone the coordinates that its rows do not touch.
    let isLazy: Bool

    var stateCount: Int { 1 }
    var family: OptimizerState.Family { .momentum }
    /// Where the gradient is 0, the velocity still moves the coordinate, unless the rule is lazy.
    var zeros: ZeroGradient { isLazy ? .isSkipped : .makesStep }

    // `convert` and `descend` only call the shared loops, which apply `direction` to each coordinate. Each rule declares
    // them itself, because the loops are slow within a protocol witness: see `CoordinateRule.convert`.

    /// Replaces the gradient by the direction of the step.
    @inline(never) func convert(_ gradient: GradientRuns, _ state: ParameterPointer) {
        unsafe convertEach(gradient, state)
    }

    /// Updates the velocity at the coordinates `place`, and returns the direction of the step there.
    @inline(__always)
    func direction<Place: Lanes>(of g: Place.Floats, at place: Place, _ state: ParameterPointer) -> Place.Floats {
        let sum = unsafe g.addingProduct(momentum, place.load(state))
        // Round tiny values to 0, because subnormal floats are slow.
        let velocity = sum.flushed(magnitudes: sum.magnitudes)
        unsafe place.store(velocity, state)
        return isNesterov ? g.addingProduct(momentum, velocity) : velocity
    }
}
