// Defines how a record stores the theorem that gave the run its step size.

extension RunRecord {
    /// A step size from a theorem of the book, and the constants that it depends on.
    public struct Theory: Codable, Sendable, Equatable {
        /// The number of the theorem, such as `1.2.1`.
        public var theorem: String
        /// The number of iterations, T.
        public var iterations: Double
        /// The step size gamma by the corrected formula, which the run uses.
        public var stepSize: Double
        /// The step size that the formula printed in the book gives.
        public var stepSizeAsPrinted: Double
        /// The constants in the formula.
        public var letters: TheoremConstants
        /// The measurements from which `letters` were computed, with standard errors.
        public var constants: ProblemConstants

        package init(
            theorem: String, iterations: Double, stepSize: Double, stepSizeAsPrinted: Double,
            letters: TheoremConstants, constants: ProblemConstants
        ) {
            self.theorem = theorem
            self.iterations = iterations
            self.stepSize = stepSize
            self.stepSizeAsPrinted = stepSizeAsPrinted
            self.letters = letters
            self.constants = constants
        }
    }
}
