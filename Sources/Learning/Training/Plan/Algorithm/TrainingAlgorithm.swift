// Defines what every algorithm has.

public import Platform

/// An algorithm: its description, and an initialiser that rejects unsupported runs. `SharedAlgorithm` and
/// `MessageAlgorithm` add the training loop.
public protocol TrainingAlgorithm: Sendable {
    /// The algorithm's name, its settings and the options that it supports.
    static var facts: AlgorithmFacts { get }

    /// Creates the algorithm with its settings for one run.
    ///
    /// Throws if the algorithm does not support a setting, an option, a codec or the kind of data.
    init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError)
}
