// Finds the features that many rows have, from a sample of rows. Runs on the coordinator's thread before a run.

internal import Kernels

/// The features that each worker keeps a copy of.
struct FrequentFeatures {
    let source: any SparseFeatures
    /// The frequent features, in ascending order.
    let features: [UInt32]
    /// For each frequent feature: the curvature of the mean loss along it, assuming that a row's loss has curvature 1.
    let weights: [Float]
    /// The direction of the mean row, restricted to these features and scaled to length 1, and the curvature along it
    /// in the units of `weights`.
    let meanRow: (direction: [Float], weight: Float)
    var discount: DampingDiscount

    /// For each frequent feature: the curvature of the mean loss along its parameters in `table`. Together these values
    /// bound the curvature in any direction within the frequent features.
    func curvatures(in table: Int) -> [Float] { weights.map(curvature(in: table)) }

    /// Returns a function that converts an element of `weights` to the curvature along a parameter in `table`.
    func curvature(in table: Int) -> (_ weight: Float) -> Float {
        let (scale, penalty) = (source.curvatures[table], source.penaltyCurvature)
        return { scale * $0 + penalty }
    }
}

/// A sample of rows, spread evenly over the data, that counts how often each feature occurs. Its cost does not grow
/// with the data or the model.
struct FeatureSample {
    static let usualRows = 4_096
    private static let mostEntries = 1 << 17

    let source: any SparseFeatures
    /// The share of all rows that are not in the sample.
    private let unseenShare: Float
    private let entries: [FeatureEntry]
    /// Where the entries of each row end.
    private let ends: [Int]
    /// All entries, sorted by feature. The entries of one feature are therefore adjacent, and so are those of one cache
    /// line.
    private let sorted: [Occurrence]
    /// Entry k is the number of features that occur in exactly k rows of the sample. The last entry is not 0.
    private let histogram: [Int]

    /// A feature, and the index of one of its `entries`.
    private typealias Occurrence = (feature: UInt32, entry: UInt32)

    /// A sample of at most `mostRows` of M `rows`, which have about `entriesPerRow` features each.
    init(_ source: any SparseFeatures, rows: Int, entriesPerRow: Double, mostRows: Int = usualRows) {
        let seen = min(rows, mostRows, max(64, Int(Double(Self.mostEntries) / max(1, entriesPerRow))))
        var (entries, ends) = ([FeatureEntry](), [Int]())
        entries.reserveCapacity(Int(Double(seen) * (entriesPerRow + 2)))
        for i in 0..<seen {
            // Jitter the positions. With equal distances, a file that repeats itself would yield the same few rows
            // again and again.
            source.append(row: i * rows / seen + i * i % (rows / seen), to: &entries)
            ends.append(entries.count)
        }
        self.source = source
        unseenShare = 1 - Float(seen) / Float(max(1, rows))
        self.entries = entries
        self.ends = ends
        sorted = Self.ascending(entries, below: source.tables.features)
        histogram = Self.histogram(of: sorted, rows: seen)
    }

    /// Sorts `entries` by feature. It uses a radix sort, because a counting sort would need one counter per feature, as
    /// much memory as the model.
    private static func ascending(_ entries: [FeatureEntry], below end: Int) -> [Occurrence] {
        var sorted = entries.indices.map { Occurrence(entries[$0].feature, UInt32(truncatingIfNeeded: $0)) }
        var next = sorted
        let bits = Int.bitWidth - max(1, end - 1).leadingZeroBitCount
        for shift in stride(from: 0, to: bits, by: digitBits) {
            distribute(sorted, to: &next, byDigitAt: UInt32(shift))
            swap(&sorted, &next)
        }
        return sorted
    }

    private static var digitBits: Int { 11 }

    /// One pass of the radix sort. Occurrences with equal digits keep their order.
    private static func distribute(_ from: [Occurrence], to sorted: inout [Occurrence], byDigitAt shift: UInt32) {
        func digit(_ occurrence: Occurrence) -> Int { Int(occurrence.feature &>> shift) & ((1 << digitBits) - 1) }
        var counts = [Int](repeating: 0, count: 1 << digitBits)
        var starts = counts.mutableSpan
        for occurrence in from { starts[digit(occurrence)] &+= 1 }
        var total = 0
        for digit in starts.indices {
            let count = starts[digit]
            starts[digit] = total
            total += count
        }
        var to = sorted.mutableSpan
        for occurrence in from {
            to[starts[digit(occurrence)]] = occurrence
            starts[digit(occurrence)] &+= 1
        }
    }

    /// Divides the features into groups of `width` consecutive numbers. For each group that occurs in `range` of
    /// `sorted`, calls `body` with the positions of the group's entries.
    @inline(__always)
    private static func forEachGroup(
        of sorted: [Occurrence], in range: Range<Int>, width: UInt32,
        _ body: (Range<Int>) -> Void
    ) {
        var first = range.lowerBound
        while first < range.upperBound {
            let group = sorted[first].feature / width
            var end = first + 1
            while end < range.upperBound, sorted[end].feature / width == group { end += 1 }
            body(first..<end)
            first = end
        }
    }

    private static func histogram(of sorted: [Occurrence], rows: Int) -> [Int] {
        var histogram = [Int](repeating: 0, count: rows + 1)
        forEachGroup(of: sorted, in: sorted.indices, width: 1) { histogram[min(rows, $0.count)] += 1 }
        return Array(histogram[...(histogram.lastIndex { $0 > 0 } ?? 0)])
    }

    /// The mean number of features in a row.
    var featuresPerRow: Double { Double(entries.count) / Double(max(1, ends.count)) }
    /// The share of the rows that have the most frequent feature.
    var largestShare: Double { Double(histogram.count - 1) / Double(max(1, ends.count)) }

    /// The number of sampled rows in which a feature must occur to count as frequent, if copies are merged every
    /// `period` rows.
    ///
    /// A merge transfers each cache line of the copy once. A feature is worth copying if, without a copy, the steps
    /// between two merges would cause at least twice as many transfers.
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

    /// The features to copy, as ranges in `sorted`: those that occur in at least `least` rows, and those on a crowded
    /// cache line.
    ///
    /// A cache line is crowded if its rare features together occur so often that the workers would queue for it. This
    /// happens if features are numbered by frequency, or in the order of their first occurrence.
    private func copied(least: Int, workers: Int) -> [Range<Int>] {
        let perLine = UInt32(max(1, lineFloats / (source.tables.widths.min() ?? 1)))
        let most = max(16, Int(0.7 * Double(ends.count) / Double(workers)))
        var copied: [Range<Int>] = []
        Self.forEachGroup(of: sorted, in: sorted.indices, width: perLine) { line in
            guard line.count >= min(least, most) else { return }
            var rareRows = 0
            Self.forEachGroup(of: sorted, in: line, width: 1) { if $0.count < least { rareRows += $0.count } }
            Self.forEachGroup(of: sorted, in: line, width: 1) {
                if rareRows > most || $0.count >= least { copied.append($0) }
            }
        }
        return copied
    }

    /// The features that are frequent if copies are merged every `period` rows, and those on crowded cache lines.
    ///
    /// Merges are damped by a curvature for each feature j, which is c E(|x_j| sum_k |x_k| u_k) / u_j. Here c is the
    /// curvature of a row's loss, and the sum is over the frequent features. By Gershgorin's theorem, these values
    /// bound the Hessian for any weights u > 0. The Hessian's diagonal is no such bound: with it, features that occur
    /// together would overshoot together.
    ///
    /// The weights u_j = E(x_j^2)^(-1/4) shift the damping towards the most frequent features, which converge early
    /// anyway.
    func frequent(period: Int, workers: Int = 1) -> FrequentFeatures {
        let copied = copied(least: leastCount(period: period), workers: workers)
        // The place of each entry's feature among the copied ones; -1 for a rare one.
        var placed = [Int](repeating: -1, count: entries.count)
        for (place, range) in copied.enumerated() {
            for k in range { placed[Int(sorted[k].entry)] = place }
        }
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
        var bounds = zip(sums, weights).map { $0 / $1 / rows }
        let looseness = bounds.reduce(0, +) * rows / max(1e-30, squares.reduce(0, +))
        // Bounds this tight have no room for the sample's error. A feature that is more frequent than it seemed would be
        // damped too little, and diverge. So each count is raised by about 2.5 standard errors.
        if looseness < 2.5 {
            for (place, range) in copied.enumerated() {
                let factor = 1 + 1.25 * (unseenShare / Float(range.count)).squareRoot()
                bounds[place] *= factor * factor
            }
        }
        return FrequentFeatures(
            source: source, features: copied.map { sorted[$0.lowerBound].feature }, weights: bounds,
            meanRow: meanRow(placed, count: weights.count),
            discount: DampingDiscount(looseness: Double(looseness), groupSize: groupSize(placed, squares: squares)))
    }

    /// Estimates how many frequent features usually occur together, as a mean weighted by `squares`. Features count as
    /// a group if they first occur in the same eight rows.
    ///
    /// Features in fewer than eight rows are left out. So are features in more than half of the rows, because the
    /// damping along the mean row covers them.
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

    /// The unit vector u in the direction of the mean row, restricted to the `count` frequent features, and the mean of
    /// (u x)^2. Both are 0 if the mean row is 0, or if the rows have too little of it in common.
    ///
    /// Merges treat u apart, which is only stable if u is nearly an eigenvector of the Hessian. It is not if each row has
    /// one of some items that differ in popularity. Merges then overshoot along the most popular one, and diverge.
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
        let rows = Float(max(1, ends.count))
        let (mean, meanSquare) = (Float(length) / rows, squares / rows)
        let isCommon = source.intercept != nil || mean * mean >= 0.75 * meanSquare
        return isCommon ? (direction, meanSquare) : (direction.map { _ in 0 }, 0)
    }
}
