// The rules `trimmed-mean` and `median` (Yin et al. 2018). Runs on the server's thread.

internal import Messaging
internal import Platform

/// The mean of each coordinate without its f smallest and f largest values.
struct TrimmedMean: RobustRule {
    static let name = "trimmed-mean"
    private let f: Int

    init(_ request: RuleRequest) throws(InputError) { f = try request.tolerated(spare: 0) }

    func apply(to vectors: [Vector], updating result: Vector, scratch: Vector) -> Bool {
        result.takeMean(of: vectors, dropping: f)
        return true
    }
}

/// The median of each coordinate.
struct CoordinateMedian: RobustRule {
    static let name = "median"

    init(_ request: RuleRequest) throws(InputError) {
        try request.requireNoNumber()
        try request.requireHonestMajority()
    }

    func apply(to vectors: [Vector], updating result: Vector, scratch: Vector) -> Bool {
        result.takeMedian(of: vectors)
        return true
    }
}

extension Vector {
    /// Sets each element to the median of that element of `vectors`.
    func takeMedian(of vectors: [Vector]) { takeMean(of: vectors, dropping: (vectors.count - 1) / 2) }

    fileprivate func takeMean(of vectors: [Vector], dropping f: Int) {
        var values = [Float](repeating: 0, count: vectors.count)
        let kept = f..<vectors.count - f
        for j in 0..<count {
            for n in values.indices { values[n] = vectors[n][j] }
            values.sort()
            var sum = 0.0
            for n in kept { sum += Double(values[n]) }
            self[j] = Float(sum / Double(kept.count))
        }
    }
}
