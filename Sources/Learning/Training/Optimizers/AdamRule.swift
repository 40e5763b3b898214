// Adam, coordinate by coordinate: for lazy steps, and for a model that workers share.

internal import Kernels
internal import Losses

/// The rule of `AdamMoments`. Its state is m and v, the moving averages of the gradient and of its square. A lazy rule
/// skips the coordinates that no row has touched, like `torch.optim.SparseAdam`.
struct AdamRule: CoordinateRule {
    private let isLazy: Bool
    private let settings: AdamMoments.Settings
    /// 1 - beta1 and 1 - beta2.
    private let gain1, gain2: Float
    /// One worker always has sqrt(v) >= `leastRatio` |m|, by the Cauchy-Schwarz inequality. A lost write can pair one
    /// worker's m with another's tiny v. Without this bound, the step could then be as long as m / epsilon.
    private let leastRatio: Float
    /// The direction of the current step is `factor` m / (sqrt(v + `initialSquare`) + `epsilon`).
    private var factor: Float = 1
    private var initialSquare: Float = 0
    private var epsilon: Float

    init(_ settings: AdamMoments.Settings, isLazy: Bool) {
        self.settings = settings
        self.isLazy = isLazy
        epsilon = settings.epsilon
        gain1 = 1 - settings.beta1
        gain2 = 1 - settings.beta2
        // m^2 <= v (1 - beta1)^2 / ((1 - beta2) (1 - beta1^2 / beta2)), if beta1^2 < beta2. Otherwise it has no bound.
        let beta1Squared = settings.beta1 * settings.beta1
        let bound = beta1Squared < settings.beta2 ? gain2 * (1 - beta1Squared / settings.beta2) : 0
        leastRatio = bound.squareRoot() / gain1
    }

    var stateCount: Int { 2 }
    var family: OptimizerState.Family { .adam }
    var zeros: ZeroGradient { isLazy ? .isSkipped : .makesStep }

    mutating func begin(step: Int) {
        let reached = Self.reached(settings.beta2, steps: step)
        guard settings.correctsBias else {
            // v starts at epsilon^2 instead of 0. This much of that is left.
            initialSquare = epsilon * epsilon * (1 - reached)
            return
        }
        factor = reached.squareRoot() / Self.reached(settings.beta1, steps: step)
        // SparseAdam adds epsilon before it corrects v, and Adam afterwards.
        if !isLazy { epsilon = settings.epsilon * reached.squareRoot() }
    }

    /// The bias correction 1 - beta^steps. Returns 1 once beta^steps is below e^-20, because computing the power takes
    /// as long as a step along a short row.
    private static func reached(_ beta: Float, steps: Int) -> Float {
        Float(steps) * (1 - beta) > 20 ? 1 : AdamMoments.reached(beta, steps: steps)
    }

    @inline(never) func convert(_ gradient: GradientRuns, _ state: ParameterPointer) {
        unsafe convertEach(gradient, state)
    }

    @inline(__always)
    func direction<Place: Lanes>(of g: Place.Floats, at place: Place, _ state: ParameterPointer) -> Place.Floats {
        // The state interleaves groups of eight m and eight v.
        let place = place.paired
        let squares = unsafe state + PairedState.group
        let m = unsafe (gain1 * g).addingProduct(settings.beta1, place.load(state))
        let v = unsafe (settings.beta2 * place.load(squares)).addingProduct(gain2 * g, g)
        unsafe place.store(m.flushed(magnitudes: m.magnitudes), state)
        unsafe place.store(v.flushed(magnitudes: v), squares)
        let root: Place.Floats = (v + initialSquare).squareRoot().atLeast(leastRatio * m.magnitudes)
        return factor * m / (root + epsilon)
    }
}
