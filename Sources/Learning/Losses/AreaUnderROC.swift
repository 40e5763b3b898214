// Computes the area under the ROC curve (AUC) on all cores. The coordinator uses it.

internal import Kernels
internal import Platform

/// The AUC of one score for each row, with the classes 0 and 1; nil if a score is not finite.
func areaUnderROC(scores: [Float], classes: [Float]) -> Double? {
    guard Blocks.allSatisfy(of: scores.count, { block in scores[block].allSatisfy(\.isFinite) }) else { return nil }
    return areaUnderROC(rows: classes.count) { RankKey(score: scores[$0], label: classes[$0]) }
}

/// The AUC of a softmax of the classes 0 and 1; nil if a score is not finite. `pairs` has the two scores of each row,
/// and rows are ranked by their difference.
func areaUnderROC(pairs: [Float], classes: [Float]) -> Double? {
    guard Blocks.allSatisfy(of: pairs.count, { block in pairs[block].allSatisfy(\.isFinite) }) else { return nil }
    return areaUnderROC(rows: classes.count) { RankKey(score: pairs[2 * $0 + 1] - pairs[2 * $0], label: classes[$0]) }
}

/// The AUC of the rows `0..<rows`; nil if one class is missing. `key` is called on several threads at once.
package func areaUnderROC(rows: Int, key: (Int) -> RankKey) -> Double? {
    let count = max(1, min(256, rows / ScoreBuckets.rowsPerTask))
    return areaUnderROC(parts: (0..<count).map { rows * $0 / count..<rows * ($0 + 1) / count }, key: key)
}

/// The AUC of the rows in `parts`, of which there may be a few hundred. `key` is called on several threads at once.
func areaUnderROC(parts: [Range<Int>], key: (Int) -> RankKey) -> Double? {
    let rows = parts.reduce(0) { $0 + $1.count }
    guard rows >= ScoreBuckets.fewestRows else {
        var words = parts.joined().map { key($0).word }
        return PairCounts(sorting: &words).area
    }
    return ScoreBuckets(parts: parts, rows: rows, key: key).pairs(key: key).area
}

/// A sort key for a row: its score as an order-preserving integer, followed by one bit for its class.
package struct RankKey {
    let word: UInt64

    @inline(__always) package init(score: Float, label: Float) {
        let bits = (score + 0).bitPattern  // + 0: -0 becomes 0
        // Flip all bits of a negative float, and only the sign bit of others. The integers then sort like the floats.
        let ordered = bits ^ (UInt32(bitPattern: Int32(bitPattern: bits) &>> 31) | 0x8000_0000)
        word = UInt64(ordered) &<< 1 | (label > 0 ? 1 : 0)
    }

    fileprivate var score: UInt64 { word &>> 1 }
}

/// Counts the positive and the negative rows of a set, and the pairs of them that are ranked correctly.
private struct PairCounts {
    var positives = 0
    var negatives = 0
    /// Twice the Mann-Whitney statistic. Each pair of a positive and a negative row counts 2 if the positive row has
    /// the higher score, and 1 if they tie.
    var twicePairs = 0.0

    /// The counts for rows that all have the same score.
    init(tiedPositives: Int = 0, tiedNegatives: Int = 0) {
        positives = tiedPositives
        negatives = tiedNegatives
        twicePairs = Double(tiedPositives) * Double(tiedNegatives)
    }

    /// Sorts the keys of some rows in place, and counts their pairs.
    init(sorting words: inout [UInt64]) {
        sortByKey(&words)
        var start = 0
        while start < words.count {
            var end = start
            // Collect the rows with the same score. The lowest bit of a word is the class, and the rest is the score.
            var tiedPositives = 0
            while end < words.count && words[end] >> 1 == words[start] >> 1 {
                tiedPositives += Int(words[end] & 1)
                end += 1
            }
            append(higher: PairCounts(tiedPositives: tiedPositives, tiedNegatives: end - start - tiedPositives))
            start = end
        }
    }

    /// Adds the counts of other rows, whose scores must all be higher than those counted so far.
    mutating func append(higher: PairCounts) {
        twicePairs += higher.twicePairs + 2 * Double(higher.positives) * Double(negatives)
        positives += higher.positives
        negatives += higher.negatives
    }

    var area: Double? {
        positives > 0 && negatives > 0 ? twicePairs / 2 / Double(positives) / Double(negatives) : nil
    }
}

/// Divides the scores into buckets of similar size, which threads sort separately (sample sort).
///
/// Bucket 2k + 1 has the scores that equal bound k, and bucket 2k those between the bounds k - 1 and k. A score that
/// many rows share becomes a bound, so ties never need sorting.
private struct ScoreBuckets {
    /// Fewer rows are sorted on one thread, without buckets.
    static let fewestRows = 1 << 15
    static let rowsPerTask = 4_096
    /// With two buckets for each bound, the number of a bucket then fits a byte.
    private static let mostBounds = 128
    private static let rowsPerBound = 8_192
    private static let samplesPerBound = 16

    private let parts: [Range<Int>]
    /// The bounds between buckets, in ascending order. Their number is a power of two, and the last one exceeds all
    /// scores.
    private let bounds: [UInt64]
    private let partsPerTask: Int

    init(parts: [Range<Int>], rows: Int, key: (Int) -> RankKey) {
        self.parts = parts
        var count = 4
        while count < Self.mostBounds && count * Self.rowsPerBound < rows { count *= 2 }
        // The `count` bounds are quantiles of a sample of the scores.
        let filled = parts.filter { !$0.isEmpty }
        let samplesPerPart = (Self.samplesPerBound * count + filled.count - 1) / filled.count
        let sample = filled.flatMap { part in
            (0..<samplesPerPart).map { key(part.lowerBound + $0 * part.count / samplesPerPart).score }
        }
        .sorted()
        bounds = (1..<count).map { sample[$0 * sample.count / count] } + [.max]
        partsPerTask = max(1, Self.rowsPerTask * parts.count / rows)
    }

    /// Counts the pairs of all rows: finds each row's bucket, groups the keys by bucket, and sorts each bucket.
    func pairs(key: (Int) -> RankKey) -> PairCounts {
        let tasks = Blocks.map(of: parts.count, length: partsPerTask) { classify(parts[$0], key) }
        // Only the even buckets need sorting, so only their keys are collected in `words`. `starts` says where each
        // task writes its keys below each bound. Those of all tasks are at `ends[bound]..<ends[bound + 1]`.
        var starts = [Int](repeating: 0, count: tasks.count * bounds.count)
        var ends = [0]
        var next = 0
        for bound in bounds.indices {
            for task in tasks.indices {
                starts[task * bounds.count + bound] = next
                next += tasks[task].between[bound]
            }
            ends.append(next)
        }
        let words = unsafe [UInt64](uninitialised: next) { buffer, initialised in
            let words = unsafe buffer
            Blocks.forEach(of: parts.count, length: partsPerTask) { [starts] taskParts in
                let task = taskParts.lowerBound / partsPerTask
                var places = Array(starts[task * bounds.count..<(task + 1) * bounds.count])
                for (row, bucket) in zip(parts[taskParts].joined(), tasks[task].buckets) where bucket & 1 == 0 {
                    unsafe words.initializeElement(at: places[Int(bucket / 2)], to: key(row).word)
                    places[Int(bucket / 2)] += 1
                }
            }
            initialised = next
        }
        let byBound = Blocks.map(of: bounds.count, length: 1) { [ends] block in
            let bound = block.lowerBound
            var keys = Array(words[ends[bound]..<ends[bound + 1]])
            var counts = PairCounts(sorting: &keys)
            let negatives = tasks.indices.reduce(0) { $0 + tasks[$1].tied[2 * bound] }
            let positives = tasks.indices.reduce(0) { $0 + tasks[$1].tied[2 * bound + 1] }
            counts.append(higher: PairCounts(tiedPositives: positives, tiedNegatives: negatives))
            return counts
        }
        return byBound.reduce(into: PairCounts()) { $0.append(higher: $1) }
    }

    /// Finds the bucket of each row. `between` counts, for each bound, the rows in the bucket just below it. `tied`
    /// counts, for each bound and class, the rows whose score equals the bound.
    private func classify(_ parts: ArraySlice<Range<Int>>, _ key: (Int) -> RankKey)
        -> (buckets: [UInt8], between: [Int], tied: [Int])
    {
        var buckets: [UInt8] = []
        buckets.reserveCapacity(parts.reduce(0) { $0 + $1.count })
        var between = [Int](repeating: 0, count: bounds.count)
        var tied = [Int](repeating: 0, count: 2 * bounds.count)
        for part in parts {
            for row in part {
                let key = key(row)
                // The number of bounds below the score, by a binary search without branches. Scores have 32 bits.
                var bound = 0
                var step = bounds.count / 2
                while step > 0 {
                    // All ones if the difference is negative, and otherwise 0.
                    let isBelowMask = Int(truncatingIfNeeded: bounds[bound &+ step &- 1] &- key.score) &>> 63
                    bound &+= step & isBelowMask
                    step &>>= 1
                }
                let isTied = bounds[bound] == key.score
                if isTied { tied[2 * bound + Int(key.word & 1)] += 1 } else { between[bound] += 1 }
                buckets.append(UInt8(truncatingIfNeeded: 2 &* bound &+ (isTied ? 1 : 0)))
            }
        }
        return (buckets, between, tied)
    }
}
