// The optimizers sgd, momentum and nesterov. One thread at a time uses an instance.

internal import Kernels
internal import Losses
internal import Messaging
internal import Platform

/// SGD with L2 weight decay, and with heavy-ball or Nesterov momentum.
final class MomentumSGD: SavableOptimizer {
    static let plain = kind("sgd", "x -= gamma g", momentum: 0)
    static let heavyBall = kind("momentum", "v = mu v + g; x -= gamma v", momentum: 0.9)
    static let nesterov = kind("nesterov", "v = mu v + g; x -= gamma (g + mu v)", momentum: 0.9, isNesterov: true)

    private static func kind(_ name: String, _ rule: String, momentum: Float, isNesterov: Bool = false) -> OptimizerKind
    {
        let hasMomentum = momentum != 0
        let setting = SettingFacts(
            "momentum", default: hasMomentum ? "\(momentum)" : "0",
            "mu, the factor by which the velocity v decays in each step")
        let lazySettings = hasMomentum ? [OptimizerSetup.lazySetting] : []
        var facts = OptimizerFacts(name: name, summary: rule, settings: [setting] + lazySettings)
        facts.canBeLazy = hasMomentum
        facts.isPlainStep = !hasMomentum
        facts.isNesterov = isNesterov
        facts.hasCoordinateRule = true
        return OptimizerKind(facts) { settings, setup throws(InputError) in
            let rule = MomentumRule(
                momentum: try settings.momentum(setting.key) ?? momentum, isNesterov: isNesterov || setup.isNesterov,
                isLazy: try setup.isLazy(&settings))
            // Lazy steps, and steps on a model that workers share, go coordinate by coordinate.
            if rule.isLazy || setup.isInPlace { return try CoordinateOptimizer(rule, setup) }
            return try MomentumSGD(momentum: rule.momentum, isNesterov: rule.isNesterov, setup)
        }
    }

    private let momentum, weightDecay: Float
    private let isNesterov: Bool
    /// The velocity; empty without momentum.
    private let velocity: Vector
    /// The rounding errors of x, which the next step adds back. Otherwise the tiny changes that a penalty or weight
    /// decay makes would be rounded away every time. Nil if the run does not need this compensation.
    private let roundingErrors: Vector?

    private init(momentum: Float, isNesterov: Bool, _ setup: OptimizerSetup) throws(InputError) {
        self.momentum = momentum
        self.isNesterov = isNesterov
        weightDecay = setup.weightDecay
        velocity = try Vector(count: momentum != 0 ? setup.count : 0)
        roundingErrors = setup.keepsRoundingErrors ? try Vector(count: setup.count) : nil
    }

    func reset() {
        velocity.fill(with: 0)
        roundingErrors?.fill(with: 0)
    }

    var family: OptimizerState.Family? { momentum != 0 ? .momentum : nil }
    /// Always 0, because a momentum step does not depend on the number of earlier steps.
    var stepCount: Int { 0 }
    var vectors: [[Float]] { [velocity.elements] }
    func restore(_ vectors: [ArraySlice<Float>], steps: Int) { velocity.load(vectors[0]) }

    func descend(_ x: Vector, along gradient: Vector, _ stepSize: Float, share: Float, in range: Range<Int>) {
        let first = range.lowerBound
        let count = range.count
        let x = unsafe x.floats.baseAddress! + first
        let g = unsafe UnsafePointer(gradient.floats.baseAddress! + first)
        let roundingErrors = unsafe roundingErrors.map { unsafe $0.floats.baseAddress! + first }
        guard momentum != 0 else {
            return unsafe Kernels.descend(
                x, along: g, scale: share, decay: weightDecay, stepSize: stepSize, count: count, lost: roundingErrors)
        }
        let velocity = unsafe velocity.floats.baseAddress! + first
        let step = unsafe isNesterov ? descendNesterov : descendHeavyBall
        unsafe step(x, velocity, g, share, weightDecay, momentum, stepSize, count, roundingErrors)
    }
}

// Momentum steps are linear, so an outer step can be written as a correction to the workers' mean model. With eta = 1
// and mu = 0, the result is then exactly that mean, bit for bit.
extension MomentumSGD: OuterOptimizer {
    func move(_ x: Vector, by change: Vector, _ eta: Float) {
        guard momentum != 0 else { return x.add(eta, times: change) }
        velocity.decay(by: momentum)
        velocity.add(times: change)
        if isNesterov { x.add(eta, times: change) }
        x.add(isNesterov ? eta * momentum : eta, times: velocity)
    }

    func move(from start: Vector, towards mean: Vector, _ eta: Float, unit: Float) {
        // Let x_0 be `start`, x_H be `mean`, and delta = x_0 - x_H. The new model is
        //     x_0 - eta (delta + unit mu v) = x_H + (1 - eta) delta - eta unit mu v,
        // where v is the old velocity for the heavy ball, and the new one for Nesterov.
        let delta = start
        delta.add(-1, times: mean)
        mean.add(1 - eta, times: delta)
        if momentum != 0 {
            if !isNesterov { mean.add(-eta * unit * momentum, times: velocity) }
            velocity.decay(by: momentum)
            velocity.add(1 / unit, times: delta)
            if isNesterov { mean.add(-eta * unit * momentum, times: velocity) }
        }
    }
}

extension NamedSettings {
    /// Reads the setting `key`, which must be above -1 and below 1. Returns nil if the setting is absent.
    mutating func momentum(_ key: String) throws(InputError) -> Float? {
        guard let text = take(key) else { return nil }
        if let value = Float(text), abs(value) < 1 { return value }
        throw InputError(at: place, found: "\(key)=\(text)", expected: "\(key) to be a number above -1 and below 1")
    }
}
