// Momentum, coordinate by coordinate: for lazy steps, and for a model that workers share.

internal import Kernels
internal import Losses

/// The rule of `MomentumSGD`. Its state is the velocity.
struct MomentumRule: CoordinateRule {
    let momentum: Float
    let isNesterov: Bool
    let isLazy: Bool

    var stateCount: Int { 1 }
    var family: OptimizerState.Family { .momentum }
    var zeros: ZeroGradient { isLazy ? .isSkipped : .makesStep }

    @inline(never) func convert(_ gradient: GradientRuns, _ state: ParameterPointer) {
        unsafe convertEach(gradient, state)
    }

    @inline(never) func descend(along gradient: OuterProduct, _ write: ModelWrite, _ state: ParameterPointer) {
        unsafe descendEach(along: gradient, write, state)
    }

    @inline(__always)
    func direction<Place: Lanes>(of g: Place.Floats, at place: Place, _ state: ParameterPointer) -> Place.Floats {
        let sum = unsafe g.addingProduct(momentum, place.load(state))
        let velocity = sum.flushed(magnitudes: sum.magnitudes)
        unsafe place.store(velocity, state)
        return isNesterov ? g.addingProduct(momentum, velocity) : velocity
    }
}
