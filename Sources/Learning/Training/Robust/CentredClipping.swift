// The rule `centred-clipping` (Karimireddy et al. 2021). Runs on the server's thread.

internal import Messaging
internal import Platform

/// Moves the previous result towards the vectors, with each difference clipped to a radius: v + (1/N) sum_n (g_n - v)
/// min(1, radius / norm(g_n - v)), where v is the previous result.
struct CentredClipping: RobustRule {
    static let name = "centred-clipping"
    /// The clipping radius; nil to use the median distance from v in each step.
    private let radius: Double?

    init(_ request: RuleRequest) throws(InputError) {
        radius = request.number.map { Double($0) ?? .nan }
        if let radius, !(radius > 0 && radius.isFinite) { throw request.refusal("a radius above 0") }
        try request.requireHonestMajority()
    }

    func apply(to vectors: [Vector], updating result: Vector, scratch: Vector) -> Bool {
        let distances = vectors.map { $0.distance(from: result, scratch: scratch) }
        // Take the lower median, which Byzantine workers cannot raise above all honest distances.
        let radius = radius ?? distances.median!
        let weights = distances.map { ($0 > radius ? radius / $0 : 1) / Double(vectors.count) }
        result.scale(by: Float(1 - weights.reduce(0, +)))
        for (weight, vector) in zip(weights, vectors) { result.add(Float(weight), times: vector) }
        return true
    }
}
