// Finds the point with the smallest sum of distances to some vectors. The server's thread uses this code.

internal import Messaging
internal import Platform

/// Finds the geometric median by Weiszfeld's iteration. If an iterate equals one of the vectors, it uses the step of
/// Vardi and Zhang (2000). It computes in double precision, because float32 cannot resolve the last steps.
struct GeometricMedian {
    /// The stopping tolerance. A point counts as the median if the unit vectors from it towards all vectors have a mean
    /// of at most this length.
    private static let tolerance = 1e-5

    let vectors: [Vector]

    /// Moves `result` from its present value to the median. Returns false if `mostIterations` were not enough.
    func improve(_ result: Vector, mostIterations: Int = 1_000) -> Bool {
        var point = result.elements.map { Double($0) }
        defer { for j in point.indices { result[j] = Float(point[j]) } }
        let limit = Self.tolerance * Double(vectors.count)
        var testedVectors: Set<Int> = []
        for _ in 0..<mostIterations {
            let here = pull(at: point)
            if here.excess <= limit { return true }
            // If one of the vectors is itself the median, the iteration would only approach it. So test the nearest
            // vector directly.
            if let nearest = here.nearest, testedVectors.insert(nearest).inserted {
                let candidate = vectors[nearest].elements.map { Double($0) }
                if pull(at: candidate).excess <= limit {
                    point = candidate
                    return true
                }
            }
            // Weiszfeld's step is sum / inverseDistanceSum. Vardi and Zhang shorten it by the factor excess / length,
            // which is 1 unless the point equals a vector.
            let step = here.excess / here.length / here.inverseDistanceSum
            for j in point.indices { point[j] += step * here.sum[j] }
        }
        return false
    }

    /// The sum of the unit vectors from a point towards each of the vectors. Vectors that equal the point are left out.
    private struct Pull {
        var sum: [Double]
        var length = 0.0
        /// `length` minus the number of vectors that equal the point. It is at most 0 at the median.
        var excess = 0.0
        /// The sum of 1 / distance from the point to each vector.
        var inverseDistanceSum = 0.0
        /// The index of the nearest vector that differs from the point.
        var nearest: Int?
    }

    private func pull(at point: [Double]) -> Pull {
        var pull = Pull(sum: Array(repeating: 0, count: point.count))
        var coincident = 0.0
        var leastDistance = Double.infinity
        for (index, vector) in vectors.enumerated() {
            vector.withSpan { values in
                var squares = 0.0
                for j in point.indices {
                    let difference = Double(values[j]) - point[j]
                    squares += difference * difference
                }
                let distance = squares.squareRoot()
                if distance == 0 { coincident += 1 }
                guard distance > 0, distance.isFinite else { return }
                let weight = 1 / distance
                for j in point.indices { pull.sum[j] += weight * (Double(values[j]) - point[j]) }
                pull.inverseDistanceSum += weight
                if distance < leastDistance {
                    leastDistance = distance
                    pull.nearest = index
                }
            }
        }
        pull.length = pull.sum.reduce(0) { $0 + $1 * $1 }.squareRoot()
        pull.excess = pull.length - coincident
        return pull
    }
}

/// The rule `geometric-median` (Pillutla et al. 2022).
struct GeometricMedianRule: RobustRule {
    static let name = "geometric-median"

    init(_ request: RuleRequest) throws(InputError) {
        try request.requireNoNumber()
        try request.requireHonestMajority()
    }

    func apply(to vectors: [Vector], updating result: Vector, scratch: Vector) -> Bool {
        // Start from the median of each coordinate. Byzantine workers could move the mean arbitrarily far away.
        result.takeMedian(of: vectors)
        return GeometricMedian(vectors: vectors).improve(result)
    }
}
