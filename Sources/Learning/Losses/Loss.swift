public import Kernels

/// The loss F(z, y) of one row as a function of its prediction z = <w, x> + b and its target y.
///
/// Loops over many rows are generic over the loss and specialised for each. Other modules can inline a loss's
/// functions only because the protocol is `@usableFromInline`.
@usableFromInline package protocol Loss: Sendable {
    /// F(z, y), for evaluation.
    static func value(_ prediction: Double, _ target: Double) -> Double
    /// dF/dz in single precision, for the worker loops.
    static func derivative(_ prediction: Float, _ target: Float) -> Float
    /// dF/dz in double precision, for full gradients.
    static func derivative(_ prediction: Double, _ target: Double) -> Double
    /// The sum of F over rows.
    static func sum(_ predictions: UnsafePointer<Float>, targets: UnsafePointer<Float>, count: Int) -> Double
}

extension Loss {
    @usableFromInline
    package static func sum(_ predictions: UnsafePointer<Float>, targets: UnsafePointer<Float>, count: Int) -> Double {
        var sum = 0.0
        for row in 0..<count { unsafe sum += value(Double(predictions[row]), Double(targets[row])) }
        return sum
    }
}

/// The loss of logistic regression: log(1 + exp(-y z)) with y = -1 or +1. Its second derivative is at most 1/4.
@usableFromInline package enum LogisticLoss: Loss {
    @inlinable package static func value(_ z: Double, _ y: Double) -> Double { softplus(-y * z) }
    @inlinable @inline(__always)
    package static func derivative(_ z: Float, _ y: Float) -> Float { -y * sigmoid(-y * z) }
    @inlinable package static func derivative(_ z: Double, _ y: Double) -> Double { -y * sigmoid(-y * z) }
    @usableFromInline
    package static func sum(_ predictions: UnsafePointer<Float>, targets: UnsafePointer<Float>, count: Int) -> Double {
        unsafe sumOfLogisticLosses(predictions, labels: targets, count: count)
    }
}

/// The loss of support vector machines: max(0, 1 - y z) with y = -1 or +1. The derivative at the kink is 0.
@usableFromInline package enum HingeLoss: Loss {
    // A NaN must stay NaN. `max` or a simple comparison would turn it into a loss of 0.
    @inlinable package static func value(_ z: Double, _ y: Double) -> Double { y * z >= 1 ? 0 : 1 - y * z }
    @inlinable package static func derivative(_ z: Float, _ y: Float) -> Float { y * z >= 1 ? 0 : z.isNaN ? z : -y }
    @inlinable package static func derivative(_ z: Double, _ y: Double) -> Double { y * z >= 1 ? 0 : z.isNaN ? z : -y }
}

/// The loss of least squares: (z - y)^2 / 2 with any real y.
@usableFromInline package enum SquaredLoss: Loss {
    @inlinable package static func value(_ z: Double, _ y: Double) -> Double { 0.5 * (z - y) * (z - y) }
    @inlinable package static func derivative(_ z: Float, _ y: Float) -> Float { z - y }
    @inlinable package static func derivative(_ z: Double, _ y: Double) -> Double { z - y }
}

/// The loss that a run minimises, with its name on the command line.
public enum LossKind: String, CaseIterable, Codable, Sendable, BitwiseCopyable {
    /// log(1 + exp(-y z)), for a score z and a label y of -1 or 1.
    case logistic
    /// max(0, 1 - y z), for a score z and a label y of -1 or 1.
    case hinge
    /// (z - y)^2 / 2, for a prediction z and a label y.
    case squared

    /// Whether the targets are classes (-1 and +1) rather than real numbers.
    package var isClassification: Bool { self != .squared }

    /// dF/dz in single precision, for the worker loops. The processor predicts the branch, because it is the same for
    /// all rows.
    @inlinable @inline(__always) package func derivative(_ prediction: Float, _ target: Float) -> Float {
        switch self {
        case .logistic: LogisticLoss.derivative(prediction, target)
        case .hinge: HingeLoss.derivative(prediction, target)
        case .squared: SquaredLoss.derivative(prediction, target)
        }
    }
}
