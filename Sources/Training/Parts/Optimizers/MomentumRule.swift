// Momentum, coordinate by coordinate: for lazy steps, and for a model that workers share.

internal import Kernels

/// The rule of `MomentumSGD`. Its state is the velocity.
struct MomentumRule: CoordinateRule {
    let momentum: Float
    let isNesterov: Bool
    let skipsZeros: Bool

    var stateCount: Int { 1 }

    @inline(never) func convert(_ gradient: GradientRuns, _ state: OptimizerState) {
        unsafe convertEach(gradient, state)
    }

    @inline(__always)
    func direction<Place: Lanes>(of g: Place.Floats, at place: Place, _ state: OptimizerState) -> Place.Floats {
        let old = unsafe place.load(state.first)
        let velocity = g.addingProduct(momentum, old).flushed
        unsafe place.store(velocity.or(old, where: g, isWithin: skipped), state.first)
        let direction = isNesterov ? g.addingProduct(momentum, velocity) : velocity
        return direction.or(.zero, where: g, isWithin: skipped)
    }
}
