// The rule `krum` (Blanchard et al. 2017). Runs on the server's thread.

internal import Messaging
internal import Platform

/// The vector with the smallest sum of squared distances to its N - f - 2 nearest others.
///
/// It does poorly if attackers send zeros: where the true gradient is smaller than the noise, zero is closest.
struct Krum: RobustRule {
    static let name = "krum"
    /// The number of Byzantine workers that the rule tolerates. It needs N > 2 f + 2.
    private let f: Int

    init(_ request: RuleRequest) throws(InputError) { f = try request.tolerated(spare: 2) }

    func apply(to vectors: [Vector], updating result: Vector, scratch: Vector) -> Bool {
        var squaredDistances = [[Double]](repeating: [], count: vectors.count)
        for i in vectors.indices {
            for j in 0..<i {
                let length = vectors[i].distance(from: vectors[j], scratch: scratch)
                squaredDistances[i].append(length * length)
                squaredDistances[j].append(length * length)
            }
        }
        let scores = squaredDistances.map { $0.sorted().prefix(vectors.count - f - 2).reduce(0, +) }
        result.copy(from: vectors[scores.indices.min { scores[$0] < scores[$1] }!])
        return true
    }
}
