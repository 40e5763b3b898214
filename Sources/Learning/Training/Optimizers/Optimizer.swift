// Defines the interface of optimizers. Only one thread at a time uses an optimizer: the thread of its rank, or the
// thread that holds a server's lock.

public import Messaging
public import Platform

/// A rule that moves parameters along gradients, with its state for one vector of parameters.
///
/// An optimizer can make a worker's steps, a server's steps, or the outer step after a round of local steps. In an
/// outer step, the gradient is the negative of the workers' mean change.
public protocol Optimizer: AnyObject {
    /// Makes one step on the elements of x in `range`. The step uses `gradient` multiplied by `share`. `gradient` has
    /// the same length as x.
    ///
    /// The ranges of any two calls are either equal or disjoint.
    func descend(_ x: Vector, along gradient: Vector, _ stepSize: Float, share: Float, in range: Range<Int>)

    /// Forgets all earlier steps. Federated clients do this in each round.
    func reset()
}

/// The inputs for creating an optimizer.
public struct OptimizerSetup: Sendable {
    /// The parameters of the model that x holds: all of them, the chunk of a server, or a fragment.
    public let parameters: Range<Int>
    /// The weight decay, at least 0. The optimizer has to apply it.
    public internal(set) var weightDecay: Float = 0
    /// Whether `sgd` with momentum uses Nesterov's variant.
    var isNesterov = false
    /// Whether `sgd` keeps the rounding errors of x.
    var keepsRoundingErrors = false
    /// Whether other workers change x at the same time. A built-in optimizer is then a `CoordinateOptimizer`.
    var isInPlace = false

    /// The length of x.
    public var count: Int { parameters.count }
}

/// The description of an optimizer: its name, its settings and its defaults.
public struct OptimizerFacts: Sendable {
    /// The unique name on the command line.
    public let name: String
    /// The update rule in one line.
    public let summary: String
    /// The settings that follow the name, such as `beta2=0.95`.
    public let settings: [SettingFacts]
    /// The step size `auto` of an adaptive optimizer such as Adam. Nil for other optimizers, which use the problem's
    /// automatic step size.
    public let stepSize: Double?
    /// Whether weight decay shrinks x directly. Otherwise it is an L2 term of the gradient.
    public let decouplesWeightDecay: Bool
    /// The step size of a host program's optimizer. It replaces `auto`.
    package internal(set) var ownStepSize: Double?
    /// Whether the user has chosen `ownStepSize`, so that no search may change it.
    package internal(set) var hasGivenStepSize = false
    /// Whether the optimizer makes the plain step x -= gamma g, unless it is given settings.
    var isPlainStep = false
    /// Whether its momentum is always Nesterov's.
    var isNesterov = false
    /// Whether it divides by the root of a sum of squares, as Adagrad does. A gradient of 0 then changes nothing, and
    /// a step that overshoots shortens the later ones.
    package internal(set) var sumsSquares = false
    /// Whether it is a `CoordinateOptimizer` if its setup `isInPlace`.
    var hasCoordinateRule = false
    /// Whether it has the built-in setting `lazy`.
    var canBeLazy = false

    /// Describes an optimizer. `name` selects it in text, and `settings` lists what may follow the name.
    public init(
        name: String, summary: String, settings: [SettingFacts] = [], stepSize: Double? = nil,
        decouplesWeightDecay: Bool = false
    ) {
        self.name = name
        self.summary = summary
        self.settings = settings
        self.stepSize = stepSize
        self.decouplesWeightDecay = decouplesWeightDecay
    }

    /// Whether the length of a step is independent of the gradient's scale, as with Adam.
    package var isAdaptive: Bool { stepSize != nil }

    package func hasSetting(_ key: String) -> Bool { settings.contains { $0.key == key } }
}

extension OptimizerSetup {
    static let lazySetting = SettingFacts(
        "lazy", default: "no", "with `yes`, a step changes only the coordinates that its rows touch")

    /// Reads the setting `lazy`.
    func isLazy(_ settings: inout NamedSettings) throws(InputError) -> Bool {
        enum Answer: String, CaseIterable { case no, yes }
        guard try settings.choice(Self.lazySetting.key, Answer.self) == .yes else { return false }
        guard weightDecay == 0 else {
            throw InputError(
                at: settings.place, found: "lazy=yes with weight decay, which changes every coordinate",
                expected: "only one of them")
        }
        return true
    }
}
