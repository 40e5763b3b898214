// The optimizers adam and adamw. One thread at a time uses an instance.

internal import Glibc
internal import Kernels
internal import Losses
internal import Messaging
internal import Platform

/// The state of Adam (Kingma and Ba 2015): m and v, the moving averages of the gradient and of its square.
final class AdamMoments: SavableOptimizer {
    static let adam = kind("adam", "m, v: moving averages of g and g g; x -= gamma m / (sqrt(v) + epsilon)")
    /// Adam with decoupled weight decay (Loshchilov and Hutter 2019).
    static let adamW = kind("adamw", "x -= gamma (weight decay) x, then `adam` without an L2 term", decouples: true)

    static let biasCorrection = SettingFacts(
        "bias-correction", default: "yes", "`no` uses m and v uncorrected, and starts v at epsilon^2")

    private static func kind(_ name: String, _ rule: String, decouples: Bool = false) -> OptimizerKind {
        let lazy = decouples ? [] : [OptimizerSetup.lazySetting]
        var facts = OptimizerFacts(
            name: name, summary: rule,
            settings: Settings.facts + [biasCorrection, OptimizerConfiguration.weightDecaySetting] + lazy,
            stepSize: usualStepSize, decouplesWeightDecay: decouples)
        facts.canBeLazy = !decouples
        facts.hasCoordinateRule = true
        return OptimizerKind(facts) { given, setup throws(InputError) in
            enum Answer: String, CaseIterable { case yes, no }
            var settings = try Settings(&given)
            settings.correctsBias = try given.choice(biasCorrection.key, Answer.self) == .yes
            settings.decouplesWeightDecay = decouples
            let isLazy = try setup.isLazy(&given)
            if isLazy || setup.isInPlace {
                let rule = AdamRule(settings, isLazy: isLazy)
                return try CoordinateOptimizer(rule, setup, decouplesWeightDecay: decouples)
            }
            return try AdamMoments(settings, count: setup.count, weightDecay: Double(setup.weightDecay))
        }
    }

    struct Settings: Sendable {
        var beta1: Float = 0.9
        var beta2: Float = 0.999
        var epsilon: Float = 1e-8
        var correctsBias = true
        var decouplesWeightDecay = false

        static let facts = [
            SettingFacts("beta1", default: "0.9", "decay rate of m, the moving average of the gradient"),
            SettingFacts("beta2", default: "0.999", "decay rate of v, the moving average of the squared gradient"),
            SettingFacts("epsilon", default: "1e-8", "added to sqrt(v) to avoid a division by zero"),
        ]

        init() {}

        init(_ settings: inout NamedSettings) throws(InputError) {
            if let given = try settings.share("beta1") { beta1 = given }
            if let given = try settings.share("beta2") { beta2 = given }
            if let given = try settings.positiveFloat("epsilon") { epsilon = given }
        }
    }

    static let usualStepSize = 0.001

    let mean: Vector
    let meanSquare: Vector
    private let settings: Settings
    private let decay: Float
    /// The number of steps made so far on each range of parameters. The key is the range's first index.
    private var steps: [Int: Int] = [:]
    /// The steps before this run.
    private var earlierSteps = 0

    init(_ settings: Settings, count: Int, weightDecay: Double) throws(InputError) {
        self.settings = settings
        decay = Float(weightDecay)
        mean = try Vector(count: count)
        meanSquare = try Vector(count: count)
    }

    func reset() {
        mean.fill(with: 0)
        meanSquare.fill(with: 0)
        steps = [:]
        earlierSteps = 0
    }

    var family: OptimizerState.Family? { .adam }
    var stepCount: Int { steps.values.max() ?? earlierSteps }
    var vectors: [[Float]] { [mean.elements, meanSquare.elements] }

    func restore(_ vectors: [ArraySlice<Float>], steps: Int) {
        mean.load(vectors[0])
        meanSquare.load(vectors[1])
        earlierSteps = steps
    }

    /// Adam's bias correction, 1 - beta^steps. A moving average that starts at 0 has reached this share of its true
    /// size.
    static func reached(_ beta: Float, steps: Int) -> Float { Float(1 - pow(Double(beta), Double(steps))) }

    func descend(_ x: Vector, along gradient: Vector, _ stepSize: Float, share: Float, in range: Range<Int>) {
        if range.isEmpty { return }
        let step = (steps[range.lowerBound] ?? earlierSteps) + 1
        steps[range.lowerBound] = step
        let beta1 = settings.beta1
        let beta2 = settings.beta2
        let epsilon = settings.epsilon
        let l2: Float = settings.decouplesWeightDecay ? 0 : decay
        let shrinkFactor: Float = settings.decouplesWeightDecay ? 1 - stepSize * decay : 1
        let correctedSize: Float = settings.correctsBias ? stepSize / Self.reached(beta1, steps: step) : stepSize
        let squareCorrection: Float = settings.correctsBias ? 1 / Self.reached(beta2, steps: step) : 1
        let x = unsafe x.floats.baseAddress!
        let g = unsafe gradient.floats.baseAddress!
        let m = unsafe mean.floats.baseAddress!
        let v = unsafe meanSquare.floats.baseAddress!
        if step == 1 && !settings.correctsBias {
            unsafe (v + range.lowerBound).update(repeating: epsilon * epsilon, count: range.count)
        }
        // `share` is a factor on the gradient, and `flushed` turns tiny values into 0.
        for j in range {
            let slope: Float = unsafe share * g[j] + l2 * x[j]
            let firstMoment: Float = unsafe beta1 * m[j] + (1 - beta1) * slope
            let secondMoment: Float = unsafe beta2 * v[j] + (1 - beta2) * slope * slope
            unsafe m[j] = flushed(firstMoment)
            unsafe v[j] = flushed(secondMoment)
            let root: Float = (squareCorrection * secondMoment).squareRoot()
            unsafe x[j] = flushed(shrinkFactor * x[j] - correctedSize * firstMoment / (root + epsilon))
        }
    }
}
