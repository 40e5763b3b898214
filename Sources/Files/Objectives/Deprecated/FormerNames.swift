// Former names of public symbols. Programs written against earlier versions use them.

public import Kernels
public import Platform

extension DenseEvaluator {
    @available(*, deprecated, message: "runs count the memory that they lay out")
    public static func gradientBytes(parameters: Int, rowCount: Int) -> Int {
        4 * parameters * min(16, 1 + rowCount / blockRows)
    }
}

extension LinearEvaluator {
    @available(*, deprecated, message: "runs count the memory that they lay out")
    public static func memoryBytes(rowCount: Int, parameters: Int) -> Int { 16 * rowCount + 8 * parameters }
}

extension SoftmaxEvaluator {
    @available(*, deprecated, message: "runs count the memory that they lay out")
    public static func memoryBytes(rowCount: Int, classes: Int, workers: Int, withGradient: Bool) -> Int {
        4 * classes * (256 * workers + (withGradient ? rowCount : 0))
    }
}

extension DenseEvaluator {
    @available(*, deprecated, message: "Use evaluate(_:) and gradient(at:into:).")
    public func evaluate(_ parameters: Span<Float>, gradient: inout [Double]) throws(InputError) -> Evaluation {
        try self.gradient(at: parameters, into: &gradient)
        return evaluate(parameters)
    }
}

extension LinearEvaluator {
    @available(*, deprecated, message: "Use evaluate(_:team:) and gradient(of:team:into:).")
    public func evaluate(
        _ model: SharedParameters, team: WorkerTeam, gradient: inout [Double]
    ) throws(InputError) -> Evaluation {
        try self.gradient(of: model, team: team, into: &gradient)
        return evaluate(model, team: team)
    }
}

extension SafeTensors.Tensor {
    @available(*, deprecated, message: "Pass values as Double.") @_disfavoredOverload
    public init(shape: [Int], values: [Float]) { self.init(shape: shape, values: values.map(Double.init)) }

    @available(*, deprecated, message: "Pass values as Double.") @_disfavoredOverload
    public init(_ values: [Float]) { self.init(values.map(Double.init)) }
}

@_documentation(visibility: internal)
public enum MatrixProducts {
    @available(*, deprecated, message: "matrix products need no preparation")
    public static func prepare() throws(InputError) {}
}
