// Lists the built-in optimizers, and makes each from its settings.

public import Platform

/// An optimizer that can be named in text: its facts and its factory.
public struct OptimizerKind: Sendable {
    /// Creates an optimizer from the settings that follow its name. The caller rejects any setting that the factory did
    /// not read.
    ///
    /// The factory must not write to its vectors, because the run has not yet checked that they fit into memory. It is
    /// also called with zero parameters, just to check the settings.
    public typealias Factory =
        @Sendable (_ settings: inout NamedSettings, _ setup: OptimizerSetup) throws(InputError) -> any Optimizer

    /// The optimizer's name, settings and defaults.
    public let facts: OptimizerFacts
    let makeOptimizer: Factory

    /// Creates a kind whose name is that in `facts`, and whose instances come from `makeOptimizer`.
    public init(_ facts: OptimizerFacts, makeOptimizer: @escaping Factory) {
        self.facts = facts
        self.makeOptimizer = makeOptimizer
    }

    /// The optimizers that come with the library.
    public static let builtIn = [
        MomentumSGD.plain,
        MomentumSGD.heavyBall,
        MomentumSGD.nesterov,
        AdamMoments.adam,
        AdamMoments.adamW,
        Adagrad.kind,
    ]
}
