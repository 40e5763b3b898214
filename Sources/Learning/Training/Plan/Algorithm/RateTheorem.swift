// Lists the book's convergence theorems by name. The module Theory has their formulas.

/// The theorem that holds for an algorithm, or for the kind of relaxation it belongs to. The command `theory` derives
/// the step size from this theorem.
public enum RateTheorem: String, Sendable, CaseIterable, Codable {
    /// Theorem 1.1.1.
    case gradientDescent = "1.1.1"
    /// Theorem 1.2.1. Equations 1.20 and 2.2 extend it to N workers with minibatches.
    case stochasticGradient = "1.2.1"
    /// Equation 3.6.
    case compression = "3.6"
    /// Theorem 3.4.2 of the book, for compression with error feedback.
    case errorCompensation = "3.4.2"
    /// Theorem 4.2.2 of the book, for asynchronous SGD with bounded staleness.
    case asynchrony = "4.2.2"
    /// Theorem 5.2.6 of the book, for decentralized SGD on a graph.
    case decentralization = "5.2.6"
}
