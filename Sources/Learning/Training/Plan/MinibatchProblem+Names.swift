// Decides under which names a problem's gradient is saved.

extension MinibatchProblem {
    /// The names of the tensors in `parameterShapes`, as model files have them. They sort in the order of the parameters
    /// if the problem is a program's own.
    package var parameterNames: [String] {
        let indices = parameterShapes.indices
        if self is RatingsProblem { return ["users.factors", "items.factors", "users.bias", "items.bias"] }
        guard self is any SampledProblem else {
            return indices.map {
                "tensor" + String(repeating: "0", count: "\(indices.last!)".count - "\($0)".count) + "\($0)"
            }
        }
        // A network on sparse rows may end with unused floats.
        let hasPadding = self is SparseNetworkProblem && !indices.count.isMultiple(of: 2)
        return indices.map {
            hasPadding && $0 == indices.last
                ? "padding" : "layers.\($0 / 2).\($0.isMultiple(of: 2) ? "weight" : "bias")"
        }
    }
}
