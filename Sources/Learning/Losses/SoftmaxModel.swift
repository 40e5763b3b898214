package import DataRows
internal import Kernels
internal import Platform

/// The objective of softmax regression (equation 1.1 of the book, for K classes):
/// f(W, b) = (1/M) sum_m [log sum_k exp(z_k) - z_(y_m)] + (l2 / 2) norm(W)^2 with z = W x_m + b.
///
/// The parameters are the K weights of the first feature, then those of the second, and so on, followed by the K
/// elements of b if there is an intercept. With this layout, the step of a sparse row touches few cache lines. b is not
/// penalised.
package struct SoftmaxObjective: Sendable, Codable, Equatable {
    /// K, the number of classes; at least 2.
    package let classes: Int
    /// The strength of the L2 penalty, at least 0.
    package var l2: Double
    package var intercept: Bool

    package init(classes: Int, l2: Double = 0, intercept: Bool = true) {
        precondition(classes >= 2, "a softmax over \(classes) class")
        self.classes = classes
        self.l2 = l2
        self.intercept = intercept
    }

    /// Returns the length of the parameter vector for `features` features.
    package func parameterCount(features: Int) -> Int { classes * (features + (intercept ? 1 : 0)) }

    /// Returns an upper bound on the smoothness constant L of the objective, from the mean squared norm of the rows,
    /// including the 1 for the intercept. The second derivative of log sum exp is at most 1/2.
    package func curvature(meanRowNormSquared: Double) -> Double { 0.5 * meanRowNormSquared + l2 }

    /// Returns the penalty, (l2 / 2) norm(W)^2.
    package func penalty(at parameters: Span<Float>, features: Int) -> Double {
        guard l2 > 0 else { return 0 }
        return unsafe parameters.withUnsafeBufferPointer {
            weights in
            let sum = Blocks.sum(of: classes * features, length: SharedParameters.blockLength) {
                unsafe sumOfSquares(weights.baseAddress! + $0.lowerBound, count: $0.count)
            }
            return l2 / 2 * sum
        }
    }
}

/// Softmax regression on sparse rows, with the labels of its classes.
package struct SoftmaxModel: Sendable, Equatable {
    package var attachment = ModelAttachment()
    /// The labels in the data for the classes 0, 1, ….
    package var labels: [Label]
    package var features: Int
    package var intercept: Bool
    /// The parameter vector, in the layout of `SoftmaxObjective`.
    package var parameters: [Float]
    /// The loss of the K binary models if the model is one-versus-rest, as LIBLINEAR's usually are. It is nil if all
    /// classes were trained together. In both cases the class with the highest score is predicted.
    package var oneVersusRest: LossKind?

    package init(labels: [Label], features: Int, intercept: Bool, parameters: [Float]) {
        precondition(
            parameters.count == labels.count * (features + (intercept ? 1 : 0)),
            "\(parameters.count) parameters for \(labels.count) classes and \(features) features")
        self.labels = labels
        self.features = features
        self.intercept = intercept
        self.parameters = parameters
    }

    package var objective: SoftmaxObjective { SoftmaxObjective(classes: labels.count, intercept: intercept) }
}
