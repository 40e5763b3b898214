internal import Measurement
package import Platform
internal import Training

/// The loss along the negative gradient from the starting point x_1, and the parabola that bounds this loss from above
/// (Figure 1.1 of the book).
package struct DescentProfile: Sendable {
    /// The Lipschitz constant L of the gradient: the larger of the survey's values, at x_1 and after gradient descent.
    package let lipschitz: Double
    /// The squared norm of the gradient at the starting point, norm(f'(x_1))^2.
    let gradientNormSquared: Double
    /// The loss f(x_1 - gamma f'(x_1)) for step sizes gamma from 0 to 2.5 / L. The range extends past 2 / L, where the
    /// upper bound rises above the initial loss.
    package let losses: [(stepSize: Double, loss: Double)]

    /// Takes one pass over the rows for each of 26 step sizes. Throws if the gradient or L is 0.
    package init(_ survey: ProblemSurvey) throws(InputError) {
        let lipschitz = try survey.constants().places.map(\.lipschitz.value).max() ?? 0
        let gradient = try survey.fullGradient(at: survey.start)
        self.lipschitz = lipschitz
        gradientNormSquared = gradient.reduce(0) { $0 + $1 * $1 }
        guard gradientNormSquared > 0, lipschitz > 0 else {
            throw InputError(
                at: survey.problem.summary.train.name, found: "a start without a gradient or without curvature",
                expected: "a problem with a direction of descent and L above 0")
        }
        losses = try (0...25).map { tenths throws(InputError) in
            let stepSize = Double(tenths) / 10 / lipschitz
            return (
                stepSize, try survey.loss(at: zip(survey.start, gradient).map { Float(Double($0) - stepSize * $1) })
            )
        }
    }

    /// The tangent of the loss at the starting point: f(x_1) - gamma norm(f'(x_1))^2. The loss falls no faster in any
    /// other direction.
    package func tangent(at stepSize: Double) -> Double { losses[0].loss - stepSize * gradientNormSquared }

    /// The upper bound on the loss: the tangent plus (L / 2) gamma^2 norm(f'(x_1))^2. It is smallest at gamma = 1 / L.
    package func bound(at stepSize: Double) -> Double {
        tangent(at: stepSize) + lipschitz / 2 * stepSize * stepSize * gradientNormSquared
    }
}
