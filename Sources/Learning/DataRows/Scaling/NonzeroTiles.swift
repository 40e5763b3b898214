// Computes per-feature sums over sparse rows on all cores. The coordinator uses it before a run.

package import Platform

/// The nonzeros of a data set, cut into tiles for parallel work. A tile is a band of rows times a range of features.
///
/// Each band has its own per-feature sums, which are then added in order. The bands depend only on the data, so the
/// sums do not depend on the number of threads. With many features, sums per band are too costly, and there is only one
/// band. The threads then divide the features instead, which does not change any sum.
package struct NonzeroTiles {
    /// The nonzeros in one band of rows and one range of features.
    @unsafe struct Tile {
        fileprivate let data: CSRRows
        let band: Int
        let rows: Range<Int>
        let features: Range<Int>

        /// Calls `body` with the nonzeros in the order of the rows.
        @inline(__always) func visit(_ body: (_ feature: Int, _ value: Float) -> Void) {
            for row in unsafe rows {
                let nonzeros = unsafe data.rowOffsets[row]..<data.rowOffsets[row + 1]
                var k = unsafe data.firstNonzero(from: features.lowerBound, in: nonzeros)
                while k < nonzeros.upperBound, unsafe Int(data.indices[k]) < features.upperBound {
                    unsafe body(Int(data.indices[k]), data.values[k])
                    k += 1
                }
            }
        }
    }

    /// The maximum number of feature ranges. Each range needs a search in every row, so more ranges gain little.
    private static let mostRanges = 32
    private static let mostBands = 256

    private let data: SparseDataset
    package let bands: Int
    /// Where each range of features begins, followed by the number of features.
    private let bounds: [Int]

    package init(_ data: SparseDataset) {
        self.data = data
        // The number of tasks that have enough nonzeros to be worth a thread.
        let tasks = data.nonzeroCount / NonzeroPages.blockValues
        // Limit the bands so that adding up their sums costs at most 1/256 of the pass.
        let affordableBands = data.nonzeroCount / 256 / max(1, data.featureCount)
        bands = max(1, min(Self.mostBands, tasks, data.rowCount, affordableBands))
        let threadsPerBand = tasks < 2 ? 1 : Blocks.threadCount / bands
        let ranges = max(1, min(Self.mostRanges, threadsPerBand, tasks / bands))
        // Cut the features at the quantiles of a sample, so that the ranges have similar numbers of nonzeros. The
        // sample size is a prime, to avoid aliasing with the length of the rows.
        let samples = ranges == 1 ? 0 : 1_021
        let sample = (0..<samples).map { unsafe Int(data.rows.indices[$0 * data.nonzeroCount / samples]) }.sorted()
        bounds = [0] + (1..<ranges).map { sample[$0 * samples / ranges] } + [data.featureCount]
    }

    /// The results of `body` for all tiles: band by band, and within a band by ascending features.
    func map<Result>(_ body: (Tile) -> Result) -> [Result] {
        defer { withExtendedLifetime(data) {} }
        let rows = unsafe data.rows
        let count = data.rowCount
        let ranges = bounds.count - 1
        return Blocks.map(of: bands * ranges, length: 1) { oneTile in
            let (band, range) = oneTile.lowerBound.quotientAndRemainder(dividingBy: ranges)
            return unsafe body(
                Tile(
                    data: rows, band: band, rows: count * band / bands..<count * (band + 1) / bands,
                    features: bounds[range]..<bounds[range + 1]))
        }
    }
}

extension SparseDataset {
    /// Computes a sum for each feature, starting from zeroed memory. `add` adds one value to a sum, and `join` adds the
    /// sum of later rows. Both run on several threads at once.
    @inline(__always) func sums<Sum: BitwiseCopyable>(
        add: (inout Sum, Float) -> Void, join: (inout Sum, Sum) -> Void
    ) throws(InputError) -> PageBuffer<Sum> {
        let tiles = NonzeroTiles(self)
        let features = featureCount
        // Pad the sums of each band, so that bands share no cache line.
        let width = tiles.bands == 1 ? features : features + 32
        var sums = try PageBuffer<Sum>(count: tiles.bands * width)
        let allSums = unsafe sums.pointer
        _ = unsafe tiles.map { tile in
            let bandSums = unsafe allSums + tile.band * width
            unsafe tile.visit { unsafe add(&bandSums[$0], $1) }
        }
        for band in 1..<tiles.bands {
            for feature in 0..<features { unsafe join(&allSums[feature], allSums[band * width + feature]) }
        }
        if tiles.bands > 1 { try sums.resize(to: features) }
        return sums
    }

    /// The number of rows that have each feature.
    package func rowsOfFeatures() throws(InputError) -> PageBuffer<UInt32> {
        try sums(add: { count, _ in count += 1 }, join: { $0 += $1 })
    }
}

extension CSRRows {
    /// The index of the first of a row's `nonzeros` whose feature is at least `feature`; the end of the range if there
    /// is none.
    @inlinable @inline(__always) package func firstNonzero(from feature: Int, in nonzeros: Range<Int>) -> Int {
        if feature == 0 { return nonzeros.lowerBound }
        var (low, high) = (nonzeros.lowerBound, nonzeros.upperBound)
        while low < high {
            let middle = (low + high) / 2
            if unsafe Int(indices[middle]) < feature { low = middle + 1 } else { high = middle }
        }
        return low
    }
}
