// The rule `mean`. Runs on the server's thread.

internal import Messaging
internal import Platform

/// The mean of all vectors. It gives no protection against Byzantine workers, but is always allowed as a baseline.
struct ArithmeticMean: RobustRule {
    static let name = "mean"

    init(_ request: RuleRequest) throws(InputError) { try request.requireNoNumber() }

    func apply(to vectors: [Vector], updating result: Vector, scratch: Vector) -> Bool {
        result.fill(with: 0)
        for vector in vectors { result.add(times: vector) }
        result.scale(by: 1 / Float(vectors.count))
        return true
    }
}
