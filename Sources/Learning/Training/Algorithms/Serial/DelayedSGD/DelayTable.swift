// Draws delays from a table of their weights.

internal import Measurement

/// A distribution of delays as its cumulative weights.
struct DelayTable: Sendable {
    private let taus: [Int]
    private var cumulative: [Double] = []
    let mean: Double

    /// `taus` must be in increasing order, and some weight must be positive.
    init(taus: [Int], weights: [Double]) {
        self.taus = taus
        for weight in weights { cumulative.append((cumulative.last ?? 0) + weight) }
        mean = zip(taus, weights).reduce(0) { $0 + Double($1.0) * $1.1 } / cumulative[weights.count - 1]
    }

    init(_ law: DelayDistribution) {
        let taus = Array(0...law.largest)
        self.init(taus: taus, weights: taus.map(law.probability))
    }

    var largest: Int { taus[taus.count - 1] }

    /// The smallest delay whose cumulative share exceeds `share`, which is in [0, 1).
    func quantile(_ share: Double) -> Int {
        var (low, high) = (0, taus.count - 1)
        let weight = share * cumulative[high]
        while low < high {
            let middle = (low + high) / 2
            if cumulative[middle] > weight { high = middle } else { low = middle + 1 }
        }
        return taus[low]
    }
}
