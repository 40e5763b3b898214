// Finds the features that many rows have, from a sample of rows. Runs on the coordinator's thread before a run.

internal import Kernels
internal import Platform

/// The features that each worker keeps a copy of.
struct FrequentFeatures {
    let source: any SparseFeatures
    /// The frequent features, in ascending order.
    let features: [UInt32]
    /// For each frequent feature: the curvature of the mean loss along it, assuming that a row's loss has curvature 1.
    /// Together these values bound the curvature in any direction within the frequent features.
    let weights: [Float]
    /// The direction of the mean row, restricted to these features and scaled to length 1, and the curvature along it
    /// in the units of `weights`.
    let meanRow: (direction: [Float], weight: Float)
    var discount: DampingDiscount
}

/// A sample of rows, spread evenly over the data, that counts how often each feature occurs. Its cost does not grow
/// with the data or the model.
struct FeatureSample {
    static let usualRows = 4_096
    private static let mostEntries = 1 << 17
    /// The entries that one thread reads at a time. An entry is one feature of one row.
    private static let blockEntries = 1 << 13

    let source: any SparseFeatures
    /// The share of all rows that are not in the sample.
    private let unseenShare: Float
    private let entries: [FeatureEntry]
    /// Where the entries of each row end. Its count is the number of sampled rows.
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
        let affordableRows = max(64, Int(Double(Self.mostEntries) / max(1, entriesPerRow)))
        let sampledRows = min(rows, mostRows, affordableRows)
        let rowsPerBlock = 1 + Int(Double(Self.blockEntries) / max(1, entriesPerRow))
        let blocks = Blocks.map(of: sampledRows, length: rowsPerBlock) { block in
            var entries = [FeatureEntry]()
            var ends = [Int]()
            entries.reserveCapacity(Int(Double(block.count) * (entriesPerRow + 2)))
            for i in block {
                // Jitter the positions. With equal distances, a file that repeats itself would yield the same few rows
                // again and again.
                let jitter = i * i % (rows / sampledRows)
                source.append(row: i * rows / sampledRows + jitter, to: &entries)
                ends.append(entries.count)
            }
            return (entries: entries, ends: ends)
        }
        var entries = [FeatureEntry]()
        var ends = [Int]()
        entries.reserveCapacity(blocks.reduce(0) { $0 + $1.entries.count })
        for block in blocks {
            ends += block.ends.map { entries.count + $0 }
            entries += block.entries
        }
        self.source = source
        unseenShare = 1 - Float(sampledRows) / Float(max(1, rows))
        self.entries = entries
        self.ends = ends
        sorted = Self.ascending(entries, below: source.tables.features)
        histogram = Self.histogram(of: sorted, rows: sampledRows)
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
        // Turn the count of each digit into the position at which its occurrences start.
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
        let largestCount = histogram.lastIndex { $0 > 0 } ?? 0
        return Array(histogram[...largestCount])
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
        // For one feature, a merge transfers width / lineFloats cache lines, and the steps share * period * lines.
        let leastShare = 2 * Double(tables.width) / Double(lineFloats * tables.lines * period)
        return max(2, Int((leastShare * Double(ends.count)).rounded(.up)))
    }

    /// The number of frequent features, and the mean number of other features in a row.
    func split(period: Int) -> (frequent: Int, rarePerRow: Double) {
        let least = min(histogram.count, leastCount(period: period))
        let rareEntries = (0..<least).reduce(0) { sum, count in sum + count * histogram[count] }
        return (histogram[least...].reduce(0, +), Double(rareEntries) / Double(max(1, ends.count)))
    }

    /// The features to copy, as ranges in `sorted`: those that occur in at least `least` rows, and those on a crowded
    /// cache line.
    ///
    /// A cache line is crowded if its rare features together occur so often that the workers would queue for it. This
    /// happens if features are numbered by frequency, or in the order of their first occurrence.
    private func copied(least: Int, workers: Int) -> [Range<Int>] {
        let featuresPerLine = UInt32(max(1, lineFloats / (source.tables.widths.min() ?? 1)))
        // A line is crowded if its rare features occur more than 0.7 times in N rows, which is one row of each worker.
        let mostRareEntries = max(16, Int(0.7 * Double(ends.count) / Double(workers)))
        var copied: [Range<Int>] = []
        Self.forEachGroup(of: sorted, in: sorted.indices, width: featuresPerLine) { line in
            guard line.count >= min(least, mostRareEntries) else { return }
            var rareEntries = 0
            Self.forEachGroup(of: sorted, in: line, width: 1) { if $0.count < least { rareEntries += $0.count } }
            let isCrowded = rareEntries > mostRareEntries
            Self.forEachGroup(of: sorted, in: line, width: 1) {
                if isCrowded || $0.count >= least { copied.append($0) }
            }
        }
        return copied
    }

    /// The features that are frequent if copies are merged every `period` rows, and those on crowded cache lines.
    func frequent(period: Int, workers: Int = 1) -> FrequentFeatures {
        let copied = copied(least: leastCount(period: period), workers: workers)
        // The place of each entry's feature among the copied ones; -1 for a rare one.
        var places = [Int](repeating: -1, count: entries.count)
        for (place, range) in copied.enumerated() {
            for k in range { places[Int(sorted[k].entry)] = place }
        }
        let rows = FrequentRows(entries, ends: ends, places: places, features: copied.count)
        var bounds = rows.curvatureBounds
        // The sum of the bounds over the sum of the true curvatures, which are the features' mean squares.
        let looseness = bounds.reduce(0, +) * Float(max(1, ends.count)) / max(1e-30, rows.squares.reduce(0, +))
        // Tight bounds have no room for the sample's error. A feature that is more frequent than it seemed would be
        // damped too little, and diverge. So each count is raised by about 2.5 standard errors: `factor` squared.
        if looseness < 2.5 {
            for (place, range) in copied.enumerated() {
                let relativeError = (unseenShare / Float(range.count)).squareRoot()
                let factor = 1 + 1.25 * relativeError
                bounds[place] *= factor * factor
            }
        }
        return FrequentFeatures(
            source: source, features: copied.map { sorted[$0.lowerBound].feature }, weights: bounds,
            meanRow: rows.meanRow(hasIntercept: source.intercept != nil),
            discount: DampingDiscount(looseness: Double(looseness), groupSize: rows.groupSize))
    }
}
