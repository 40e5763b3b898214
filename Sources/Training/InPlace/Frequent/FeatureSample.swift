// Finds the features that many rows have, from a sample of rows. The coordinator uses it before a run.

internal import Kernels
internal import Platform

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

/// Rows that are spread evenly over the data, and how many of them have each feature.
struct FeatureSample: ~Copyable {
    private static let mostRows = 4_096
    private static let mostEntries = 1 << 17

    let source: any SparseFeatures
    private var entries: [FeatureEntry] = []
    /// Where the entries of each row end.
    private var ends: [Int] = []
    private let counts: PageBuffer<UInt32>
    /// Entry k is the number of features that occur in exactly k rows of the sample.
    private var histogram: [Int]

    /// A sample of M `rows` with about `entriesPerRow` features each.
    init(_ source: any SparseFeatures, rows: Int, entriesPerRow: Double) throws(InputError) {
        let seen = min(rows, Self.mostRows, max(64, Int(Double(Self.mostEntries) / max(1, entriesPerRow))))
        self.source = source
        counts = try PageBuffer(count: source.tables.features, touching: min(source.tables.features, 1 << 24))
        histogram = [Int](repeating: 0, count: seen + 1)
        for i in 0..<seen {
            source.append(row: i * rows / seen, to: &entries)
            ends.append(entries.count)
        }
        // With ThreadSanitizer, Swift 6.3 cannot compile `+=` through the buffer's property here.
        let rowsOfFeature = unsafe counts.pointer
        for entry in entries { unsafe rowsOfFeature[Int(entry.feature)] += 1 }
        for entry in entries { unsafe histogram[Int(rowsOfFeature[Int(entry.feature)])] += 1 }
        for count in histogram.indices.dropFirst() { histogram[count] /= count }
    }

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

    /// The cache lines whose rare features together are in so many rows that N `workers` would queue for them. That
    /// happens if features are numbered by their frequency, or by their first row.
    private func crowdedLines(least: UInt32, perLine: UInt32, workers: Int) -> Set<UInt32> {
        let (counts, most) = unsafe (counts.pointer, max(16, Int(0.7 * Double(ends.count) / Double(workers))))
        var rows: [UInt32: Int] = [:]
        for entry in entries where unsafe counts[Int(entry.feature)] < least {
            rows[entry.feature / perLine, default: 0] += 1
        }
        return Set(rows.filter { $0.value > most }.keys)
    }

    /// The features that are frequent if copies are merged every `period` rows, and those on crowded cache lines.
    ///
    /// The curvature along feature j is c E(|x_j| sum_k |x_k| u_k) / u_j, with the sum over the frequent features. By Gershgorin's theorem these
    /// bound the second derivative, for any weights u > 0. Its diagonal does not: features that occur together would overshoot together.
    ///
    /// u_j = E(x_j^2)^(-1/4) moves the damping towards the most frequent features, which converge early anyway.
    func frequent(period: Int, workers: Int = 1) -> FrequentFeatures {
        let (least, counts) = unsafe (UInt32(leastCount(period: period)), counts.pointer)
        let perLine = UInt32(max(1, lineFloats / (source.tables.widths.min() ?? 1)))
        let crowded = crowdedLines(least: least, perLine: perLine, workers: workers)
        var places: [UInt32: Int] = [:]
        var squares: [Float] = []
        // The place of each entry's feature; -1 for a rare one.
        let placed = entries.map { entry in
            if unsafe counts[Int(entry.feature)] < least && !crowded.contains(entry.feature / perLine) { return -1 }
            let place = places[entry.feature] ?? squares.count
            if place == squares.count {
                places[entry.feature] = place
                squares.append(0)
            }
            squares[place] += entry.size * entry.size
            return place
        }
        let weights = squares.map { 1 / min(max($0, 1e-30), 1e30).squareRoot().squareRoot() }
        var sums = [Float](repeating: 0, count: weights.count)
        for (start, end) in zip([0] + ends, ends) {
            var length: Float = 0
            for k in start..<end where placed[k] >= 0 { length += entries[k].size * weights[placed[k]] }
            for k in start..<end where placed[k] >= 0 { sums[placed[k]] += entries[k].size * length }
        }
        let ascending = places.sorted { $0.key < $1.key }
        let rows = Float(max(1, ends.count))
        let (direction, weight) = meanRow(placed, count: weights.count)
        let bounds = ascending.map { sums[$0.value] / weights[$0.value] / rows }
        let looseness = bounds.reduce(0, +) * rows / max(1e-30, squares.reduce(0, +))
        return FrequentFeatures(
            source: source, features: ascending.map(\.key), weights: bounds,
            meanRow: (ascending.map { direction[$0.value] }, weight),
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
