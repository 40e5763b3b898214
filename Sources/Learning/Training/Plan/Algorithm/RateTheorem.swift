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
    case errorCompensation = "3.4.2"
    case asynchrony = "4.2.2"
    case decentralization = "5.2.6"
}
