// Finds the features that many rows have, from a sample of rows. The coordinator uses it before a run.

internal import Kernels

/// The features that each worker keeps a copy of.
struct FrequentFeatures {
    let source: any SparseFeatures
    /// Ascending.
    let features: [UInt32]
    /// For each of them, the curvature of the mean loss if that of a row's loss is 1.
    let weights: [Float]
    /// The mean of the rows in these features, scaled to length 1, and the same weight along it.
    let meanRow: (direction: [Float], weight: Float)
    var discount: DampingDiscount

    /// The curvature of the mean loss along a parameter of a feature. Together they bound the curvature in any direction of these features.
    func curvatures(in table: Int) -> [Float] { weights.map(curvature(in: table)) }

    /// Turns a weight into a curvature.
    func curvature(in table: Int) -> (_ weight: Float) -> Float {
        let (scale, penalty) = (source.curvatures[table], source.penaltyCurvature)
        return { scale * $0 + penalty }
    }
}

/// Rows that are spread evenly over the data, and how many of them have each feature. Its cost does not grow with the rows or the model.
struct FeatureSample {
    private static let mostRows = 4_096
    private static let mostEntries = 1 << 17

    let source: any SparseFeatures
    private let entries: [FeatureEntry]
    /// Where the entries of each row end.
    private let ends: [Int]
    /// The features of the sample, ascending, and the number of rows that have each.
    private let features: [UInt32]
    private let counts: [Int]
    /// For each entry, the position of its feature in `features`.
    private let positions: [UInt32]
    /// Entry k is the number of features that occur in exactly k rows of the sample.
    private let histogram: [Int]

    /// A sample of M `rows` with about `entriesPerRow` features each.
    init(_ source: any SparseFeatures, rows: Int, entriesPerRow: Double) {
        let seen = min(rows, Self.mostRows, max(64, Int(Double(Self.mostEntries) / max(1, entriesPerRow))))
        var (entries, ends) = ([FeatureEntry](), [Int]())
        entries.reserveCapacity(Int(Double(seen) * (entriesPerRow + 2)))
        for i in 0..<seen {
            // At equal distances, the sample would have the same few rows of a file that repeats itself.
            source.append(row: i * rows / seen + i * i % (rows / seen), to: &entries)
            ends.append(entries.count)
        }
        var (features, counts) = ([UInt32](), [Int]())
        var positions = [UInt32](repeating: 0, count: entries.count)
        for entry in Self.ascending(entries, below: source.tables.features) {
            if entry.feature != features.last {
                features.append(entry.feature)
                counts.append(0)
            }
            counts[counts.count - 1] += 1
            positions[Int(entry.index)] = UInt32(features.count - 1)
        }
        var histogram = [Int](repeating: 0, count: (counts.max() ?? 0) + 1)
        for count in counts { histogram[count] += 1 }
        (self.source, self.entries, self.ends) = (source, entries, ends)
        (self.features, self.counts, self.positions, self.histogram) = (features, counts, positions, histogram)
    }

    /// The features of `entries` with their indices, sorted by a radix sort. Counters for all features would be as large as the model.
    private static func ascending(_ entries: [FeatureEntry], below end: Int) -> [(feature: UInt32, index: UInt32)] {
        let (digitBits, bits) = (11, Int.bitWidth - max(1, end - 1).leadingZeroBitCount)
        let mask = UInt32(1 << digitBits - 1)
        var sorted = entries.indices.map { (feature: entries[$0].feature, index: UInt32(truncatingIfNeeded: $0)) }
        var next = sorted
        for shift in stride(from: 0, to: UInt32(bits), by: digitBits) {
            var starts = [Int](repeating: 0, count: 1 << digitBits + 1)
            for entry in sorted { starts[Int(entry.feature &>> shift & mask) + 1] &+= 1 }
            for digit in 1..<starts.count { starts[digit] &+= starts[digit - 1] }
            for entry in sorted {
                let digit = Int(entry.feature &>> shift & mask)
                next[starts[digit]] = entry
                starts[digit] &+= 1
            }
            swap(&sorted, &next)
        }
        return sorted
    }

    /// The mean number of features in a row.
    var featuresPerRow: Double { Double(entries.count) / Double(max(1, ends.count)) }
    /// The share of the rows that have the most frequent feature.
    var largestShare: Double { Double(histogram.count - 1) / Double(max(1, ends.count)) }

    /// The fewest rows of the sample that have a frequent feature, if copies are merged every `period` rows.
    ///
    /// A merge moves each cache line of the copy once. A feature is frequent if the steps of a period would move its lines twice as often.
    private func leastCount(period: Int) -> Int {
        let tables = source.tables
        let share = 2 * Double(tables.width) / Double(lineFloats * tables.lines * period)
        return max(2, Int((share * Double(ends.count)).rounded(.up)))
    }

    /// The number of frequent features, and the mean number of other features in a row.
    func split(period: Int) -> (frequent: Int, rarePerRow: Double) {
        let least = min(histogram.count, leastCount(period: period))
        let rare = (0..<least).reduce(0) { $0 + $1 * histogram[$1] }
        return (histogram[least...].reduce(0, +), Double(rare) / Double(max(1, ends.count)))
    }

    /// The positions in `features` of those with `least` rows, and of all on crowded cache lines.
    ///
    /// A line is crowded if its rare features together are in so many rows that N `workers` would queue for it. That
    /// happens if features are numbered by their frequency, or by their first row.
    private func copied(least: Int, workers: Int) -> [Int] {
        let perLine = UInt32(max(1, lineFloats / (source.tables.widths.min() ?? 1)))
        let most = max(16, Int(0.7 * Double(ends.count) / Double(workers)))
        var (copied, first) = ([Int](), 0)
        while first < features.count {
            let line = features[first] / perLine
            var (end, rareRows) = (first, 0)
            while end < features.count, features[end] / perLine == line {
                if counts[end] < least { rareRows += counts[end] }
                end += 1
            }
            for position in first..<end where rareRows > most || counts[position] >= least { copied.append(position) }
            first = end
        }
        return copied
    }

    /// The features that are frequent if copies are merged every `period` rows, and those on crowded cache lines.
    ///
    /// The curvature along feature j is c E(|x_j| sum_k |x_k| u_k) / u_j, with the sum over the frequent features. By Gershgorin's theorem these
    /// bound the second derivative, for any weights u > 0. Its diagonal does not: features that occur together would overshoot together.
    ///
    /// u_j = E(x_j^2)^(-1/4) moves the damping towards the most frequent features, which converge early anyway.
    func frequent(period: Int, workers: Int = 1) -> FrequentFeatures {
        let copied = copied(least: leastCount(period: period), workers: workers)
        var places = [Int](repeating: -1, count: features.count)
        for (place, position) in copied.enumerated() { places[position] = place }
        // The place of each entry's feature; -1 for a rare one.
        let placed = positions.map { places[Int($0)] }
        var squares = [Float](repeating: 0, count: copied.count)
        for (entry, place) in zip(entries, placed) where place >= 0 { squares[place] += entry.size * entry.size }
        let weights = squares.map { 1 / min(max($0, 1e-30), 1e30).squareRoot().squareRoot() }
        var sums = [Float](repeating: 0, count: weights.count)
        for (start, end) in zip([0] + ends, ends) {
            var length: Float = 0
            for k in start..<end where placed[k] >= 0 { length += entries[k].size * weights[placed[k]] }
            for k in start..<end where placed[k] >= 0 { sums[placed[k]] += entries[k].size * length }
        }
        let rows = Float(max(1, ends.count))
        let bounds = zip(sums, weights).map { $0 / $1 / rows }
        let looseness = bounds.reduce(0, +) * rows / max(1e-30, squares.reduce(0, +))
        return FrequentFeatures(
            source: source, features: copied.map { features[$0] }, weights: bounds,
            meanRow: meanRow(placed, count: weights.count),
            discount: DampingDiscount(looseness: Double(looseness), groupSize: groupSize(placed, squares: squares)))
    }

    /// The mean size of a frequent feature's group, weighted by `squares`. Features with the same first eight rows are a group.
    ///
    /// Features with fewer rows are left out. So are those in most rows, because the damping along the mean row covers them.
    private func groupSize(_ placed: [Int], squares: [Float]) -> Double {
        var firstRows = [SIMD8<UInt16>](repeating: .zero, count: squares.count)
        var seen = [Int](repeating: 0, count: squares.count)
        for (row, (start, end)) in zip([0] + ends, ends).enumerated() {
            for place in placed[start..<end] where place >= 0 {
                if seen[place] < 8 { firstRows[place][seen[place]] = UInt16(row) }
                seen[place] += 1
            }
        }
        let judged = seen.indices.filter { seen[$0] >= 8 && 2 * seen[$0] <= ends.count }
        let sizes = Dictionary(judged.map { (firstRows[$0], 1.0) }, uniquingKeysWith: +)
        let sum = judged.reduce(0) { $0 + Double(squares[$1]) * sizes[firstRows[$1], default: 1] }
        return sum / max(1e-30, judged.reduce(0) { $0 + Double(squares[$1]) })
    }

    /// The unit vector u along the mean of the rows in `count` frequent features, and the mean of (u x)^2. Both are 0
    /// if the mean is.
    private func meanRow(_ placed: [Int], count: Int) -> (direction: [Float], weight: Float) {
        var sums = [Double](repeating: 0, count: count)
        for (entry, place) in zip(entries, placed) where place >= 0 { sums[place] += Double(entry.value) }
        let length = max(1e-300, sums.reduce(0) { $0 + $1 * $1 }.squareRoot())
        let direction = sums.map { Float($0 / length) }
        var squares: Float = 0
        for (start, end) in zip([0] + ends, ends) {
            var product: Float = 0
            for k in start..<end where placed[k] >= 0 { product += entries[k].value * direction[placed[k]] }
            squares += product * product
        }
        return (direction, squares / Float(max(1, ends.count)))
    }
}
