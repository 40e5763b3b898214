// Adam, coordinate by coordinate: for lazy steps, and for a model that workers share.

internal import Kernels

/// The rule of `AdamMoments`. Its state is m and v. If it skips zeros, it is `torch.optim.SparseAdam`.
struct AdamRule: CoordinateRule {
    let skipsZeros: Bool
    private let settings: AdamMoments.Settings
    /// One worker always has v >= `leastRatio` m m, by the Cauchy-Schwarz inequality. A lost write can pair one worker's
    /// m with another's tiny v. Without this bound, the step could then be as long as m / epsilon.
    private let leastRatio: Float
    /// The direction of the current step is `factor` m / (sqrt(v + `initialSquare`) + `epsilon`).
    private var factor: Float = 1
    private var initialSquare: Float = 0
    private var epsilon: Float

    init(_ settings: AdamMoments.Settings, skipsZeros: Bool) {
        self.settings = settings
        self.skipsZeros = skipsZeros
        epsilon = settings.epsilon
        let squared = settings.beta1 * settings.beta1
        let gain = 1 - settings.beta1
        leastRatio =
            squared < settings.beta2 ? (1 - settings.beta2) * (1 - squared / settings.beta2) / (gain * gain) : 0
    }

    var stateCount: Int { 2 }

    mutating func begin(step: Int) {
        let reached = Self.reached(settings.beta2, steps: step)
        guard settings.correctsBias else {
            initialSquare = epsilon * epsilon * (1 - reached)
            return
        }
        factor = reached.squareRoot() / Self.reached(settings.beta1, steps: step)
        // SparseAdam adds epsilon before it corrects v, and Adam afterwards.
        if !skipsZeros { epsilon = settings.epsilon * reached.squareRoot() }
    }

    /// Saves the power once it is below e^-20, because it takes as long as a short row.
    private static func reached(_ beta: Float, steps: Int) -> Float {
        Float(steps) * (1 - beta) > 20 ? 1 : AdamMoments.reached(beta, steps: steps)
    }

    @inline(never) func convert(_ gradient: GradientRuns, _ state: OptimizerState) {
        unsafe convertEach(gradient, state)
    }

    @inline(__always)
    func direction<Place: Lanes>(of g: Place.Floats, at place: Place, _ state: OptimizerState) -> Place.Floats {
        let oldMean = unsafe place.load(state.first)
        let oldSquare = unsafe place.load(state.second)
        let m = (settings.beta1 * oldMean).addingProduct(1 - settings.beta1, g)
        let v = (settings.beta2 * oldSquare).addingProduct(1 - settings.beta2, g * g)
        unsafe place.store(m.flushed.or(oldMean, where: g, isWithin: skipped), state.first)
        unsafe place.store(v.flushed.or(oldSquare, where: g, isWithin: skipped), state.second)
        let least: Place.Floats = leastRatio * m * m
        let root: Place.Floats = (v.atLeast(least) + initialSquare).squareRoot()
        let direction: Place.Floats = factor * m / (root + epsilon)
        return direction.or(.zero, where: g, isWithin: skipped)
    }
}
