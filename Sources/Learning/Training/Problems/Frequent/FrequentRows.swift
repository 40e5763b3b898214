// Computes the statistics by which merges of frequent features are damped. Runs on the coordinator's thread before a
// run.

/// A sample of rows, restricted to their frequent features.
struct FrequentRows {
    /// For each frequent feature, the sum of its squared values.
    let squares: [Float]
    /// `place` is the position of an entry's feature among the frequent ones.
    private let entries: [(place: Int, value: Float)]
    /// The entries of each row.
    private let rows: [Range<Int>]

    /// `ends` says where the entries of each row end. `places` is -1 for the entries of rare features.
    init(_ all: [FeatureEntry], ends: [Int], places: [Int], features: Int) {
        var entries: [(place: Int, value: Float)] = []
        entries.reserveCapacity(all.count)
        var rows: [Range<Int>] = []
        for (start, end) in zip([0] + ends, ends) {
            let first = entries.count
            for k in start..<end where places[k] >= 0 { entries.append((places[k], all[k].value)) }
            rows.append(first..<entries.count)
        }
        var squares = [Float](repeating: 0, count: features)
        for (place, value) in entries { squares[place] += value * value }
        self.squares = squares
        self.entries = entries
        self.rows = rows
    }

    /// Merges are damped by a curvature for each feature j, which is c E(|x_j| sum_k |x_k| u_k) / u_j. Here c is the
    /// curvature of a row's loss, and the sum is over the frequent features. By Gershgorin's theorem, these values
    /// bound the Hessian for any weights u > 0. The Hessian's diagonal is no such bound: with it, features that occur
    /// together would overshoot together.
    ///
    /// The weights u_j = E(x_j^2)^(-1/4) shift the damping towards the most frequent features, which converge early
    /// anyway.
    var curvatureBounds: [Float] {
        let weights = squares.map { 1 / min(max($0, 1e-30), 1e30).squareRoot().squareRoot() }
        var sums = [Float](repeating: 0, count: weights.count)
        for row in rows {
            var weightedSum: Float = 0
            for k in row { weightedSum += abs(entries[k].value) * weights[entries[k].place] }
            for k in row { sums[entries[k].place] += abs(entries[k].value) * weightedSum }
        }
        return zip(sums, weights).map { sum, weight in sum / weight / Float(max(1, rows.count)) }
    }

    /// Estimates how many frequent features usually occur together, as a mean weighted by `squares`. Features count as
    /// a group if they first occur in the same eight rows.
    ///
    /// Features in fewer than eight rows are left out. So are features in more than half of the rows, because the
    /// damping along the mean row covers them.
    var groupSize: Double {
        var firstRows = [SIMD8<UInt16>](repeating: .zero, count: squares.count)
        var occurrences = [Int](repeating: 0, count: squares.count)
        for (row, range) in rows.enumerated() {
            for k in range {
                let place = entries[k].place
                if occurrences[place] < 8 { firstRows[place][occurrences[place]] = UInt16(row) }
                occurrences[place] += 1
            }
        }
        let included = occurrences.indices.filter { occurrences[$0] >= 8 && 2 * occurrences[$0] <= rows.count }
        let groupSizes = Dictionary(included.map { (firstRows[$0], 1.0) }, uniquingKeysWith: +)
        var weightedSizes = 0.0
        var totalWeight = 0.0
        for place in included {
            weightedSizes += Double(squares[place]) * groupSizes[firstRows[place], default: 1]
            totalWeight += Double(squares[place])
        }
        return weightedSizes / max(1e-30, totalWeight)
    }

    /// The unit vector u in the direction of the mean row, and the mean of (u x)^2. Both are 0 if the mean row is 0, or
    /// if the rows have too little of it in common.
    ///
    /// Merges damp the direction u separately, which is only stable if u is nearly an eigenvector of the Hessian. That
    /// fails if each row has exactly one of several items that differ in popularity. Merges then overshoot along the
    /// most popular item, and diverge.
    func meanRow(hasIntercept: Bool) -> (direction: [Float], weight: Float) {
        var sums = [Double](repeating: 0, count: squares.count)
        for (place, value) in entries { sums[place] += Double(value) }
        let length = max(1e-300, sums.reduce(0) { $0 + $1 * $1 }.squareRoot())
        let direction = sums.map { Float($0 / length) }
        var squaredProjections: Float = 0
        for row in rows {
            var projection: Float = 0
            for k in row { projection += entries[k].value * direction[entries[k].place] }
            squaredProjections += projection * projection
        }
        let count = Float(max(1, rows.count))
        let mean = Float(length) / count
        let meanSquare = squaredProjections / count
        // Without an intercept, the variance of u x may be at most a quarter of its mean square.
        let isCommon = hasIntercept || mean * mean >= 0.75 * meanSquare
        return isCommon ? (direction, meanSquare) : (direction.map { _ in 0 }, 0)
    }
}
