// The optimizer adagrad.

internal import Kernels
internal import Losses
internal import Platform

/// Adagrad (Duchi et al. 2011), as in `torch.optim.Adagrad`.
struct Adagrad: CoordinateRule {
    static let kind: OptimizerKind = {
        var facts = OptimizerFacts(
            name: "adagrad", summary: "s += g g; x -= gamma g / (sqrt(s) + epsilon)",
            settings: [
                SettingFacts("initial-sum", default: "0", "s before the first step"),
                SettingFacts("epsilon", default: "1e-10", "added to sqrt(s) to avoid a division by zero"),
            ], stepSize: 0.1)
        facts.sumsSquares = true
        facts.hasCoordinateRule = true
        return OptimizerKind(facts) { settings, setup throws(InputError) in
            try CoordinateOptimizer(Adagrad(&settings), setup)
        }
    }()

    /// The sum of squares before the first step. It is not stored in the state, so that the state starts as zeros,
    /// which take no memory.
    private let initialSum: Float
    private let epsilon: Float

    private init(_ settings: inout NamedSettings) throws(InputError) {
        let text = settings.take("initial-sum") ?? "0"
        guard let sum = Float(text), sum >= 0, sum.isFinite else {
            throw InputError(
                at: settings.place, found: "initial-sum=\(text)", expected: "initial-sum to be a number of at least 0")
        }
        initialSum = sum
        epsilon = try settings.positiveFloat("epsilon") ?? 1e-10
    }

    var stateCount: Int { 1 }
    var family: OptimizerState.Family { .adagrad }
    var zeros: ZeroGradient { .changesNothing }

    @inline(never) func convert(_ gradient: GradientRuns, _ state: ParameterPointer) {
        unsafe convertEach(gradient, state)
    }

    @inline(__always)
    func direction<Place: Lanes>(of g: Place.Floats, at place: Place, _ state: ParameterPointer) -> Place.Floats {
        let sum = unsafe place.load(state).addingProduct(g, g)
        unsafe place.store(sum, state)
        let root: Place.Floats = (sum + initialSum).squareRoot()
        return g / (root + epsilon)
    }
}
