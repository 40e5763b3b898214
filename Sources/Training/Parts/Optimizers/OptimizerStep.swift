// Makes a rank's steps with momentum or Adam, and weight decay. The rank's thread uses it.

internal import Kernels
internal import Messaging
internal import Platform

/// The optimizer of one rank: its step rule, its velocity and the rounding errors of x.
struct OptimizerStep {
    private let rule: StepRule
    /// Empty without momentum.
    private let velocity: Vector
    /// With a penalty or weight decay: the rounding errors of x, which the next step adds back. Otherwise changes that
    /// are too small for the precision of x would never have an effect. Nil if x needs none.
    private let lost: Vector?
    private let adam: AdamMoments?

    /// `count` is the number of parameters.
    init(_ rule: StepRule, count: Int, keepsLost: Bool) throws(InputError) {
        self.rule = rule
        velocity = try Vector(count: rule.momentum > 0 ? count : 0)
        lost = keepsLost && !rule.usesAdam ? try Vector(count: count) : nil
        adam = rule.usesAdam ? try AdamMoments(.init(), count: count, weightDecay: rule.weightDecay) : nil
    }

    /// Forgets all earlier steps.
    func reset() {
        velocity.fill(with: 0)
        lost?.fill(with: 0)
        adam?.reset()
    }

    /// Moves the parameters of x in `range` by one step along `share` times the gradient.
    func descend(_ x: Vector, along gradient: Vector, _ stepSize: Float, share: Float, in range: Range<Int>) {
        if let adam { return adam.descend(x, along: gradient, stepSize, share: share, in: range) }
        let (first, count) = (range.lowerBound, range.count)
        let (x, g) = unsafe (x.floats.baseAddress! + first, UnsafePointer(gradient.floats.baseAddress! + first))
        let lost = unsafe lost.map { unsafe $0.floats.baseAddress! + first }
        let decay = Float(rule.weightDecay)
        guard rule.momentum > 0 else {
            return unsafe Kernels.descend(
                x, along: g, scale: share, decay: decay, stepSize: stepSize, count: count, lost: lost)
        }
        let velocity = unsafe velocity.floats.baseAddress! + first
        let step = unsafe rule.isNesterov ? descendNesterov : descendHeavyBall
        unsafe step(x, velocity, g, share, decay, Float(rule.momentum), stepSize, count, lost)
    }
}
