public import DataRows
public import Kernels
internal import Platform

/// Multiplies all rows of a data set with a table that has `width` parameters for each feature. That is a whole softmax
/// regression, or the first layer of a network. The biases, if there are any, follow the table.
///
/// All sums are in an order that depends only on the data, so the results have the same bits with any number of workers.
struct TableProducts {
    /// Number of rows per worker whose sums are in memory at once.
    static let blockRows = 256
    /// To compute a gradient, the workers divide the features into at least this many ranges.
    private static let fewestFeatureRanges = 16

    let data: SparseDataset
    /// The table's number of features. If a row has further features, they count as 0.
    let features: Int
    let width: Int
    let hasBiases: Bool
    let team: WorkerTeam

    /// Divides all rows, or a sample of them, into ranges of at most `blockRows`.
    func blocks(onSample: Bool = false) -> [Range<Int>] {
        let all = stride(from: 0, to: data.rowCount, by: Self.blockRows).map {
            $0..<min(data.rowCount, $0 + Self.blockRows)
        }
        return onSample ? all.map(SampledRows.head) : all
    }

    /// The rows without the features that the table lacks.
    @unsafe struct KnownFeatures: @unchecked Sendable {
        // Sendable: nothing writes the rows.

        fileprivate let rows: CSRRows
        /// The table's number of features; nil if it has all features of the rows.
        fileprivate let limit: Int?

        @inline(__always) func nonzeros(of row: Int) -> Nonzeros {
            var nonzeros = unsafe rows.nonzeros(of: row, prefetching: rows.rowOffsets[row] &+ 16)
            // A row's features are in ascending order, so the unknown ones are at its end.
            while let limit = unsafe limit,
                unsafe nonzeros.count > 0 && Int(nonzeros.features[nonzeros.count - 1]) >= limit
            {
                unsafe nonzeros.count -= 1
            }
            return unsafe nonzeros
        }
    }

    var knownFeatures: KnownFeatures {
        unsafe KnownFeatures(rows: data.rows, limit: data.featureCount > features ? features : nil)
    }

    /// Divides the blocks of rows in `ranges` among the workers. `body` gets indices into `ranges`.
    func distribute(_ ranges: [Range<Int>], _ body: @Sendable (_ blocks: Range<Int>) -> Void) {
        // `data.blockRows` rows are worth a task if each feature has one parameter.
        let rowsPerTask = data.blockRows / width
        let rowsPerBlock = max(1, ranges.first?.count ?? 1)
        team.forEachBlock(of: ranges.count, length: max(1, rowsPerTask / rowsPerBlock), body)
    }

    /// Runs `body` on the workers for each block in `ranges`, with the `width` sums of each of its rows.
    func forEachBlock(
        _ ranges: [Range<Int>], _ parameters: Span<Float>,
        _ body: @Sendable (_ block: Int, _ rows: Range<Int>, _ sums: UnsafeMutablePointer<Float>) -> Void
    ) {
        let rows = unsafe data.rows
        let (features, width, hasBiases) = (features, width, hasBiases)
        let prefetches = CoreCache.isExceeded(byParameters: parameters.count)
        let known = unsafe knownFeatures
        unsafe parameters.withUnsafeBufferPointer { parameters in
            let x = unsafe SendablePointer(UnsafeMutablePointer(mutating: parameters.baseAddress!))
            distribute(ranges) { blocks in
                let sums = UnsafeMutablePointer<Float>.allocate(capacity: Self.blockRows * width)
                defer { unsafe sums.deallocate() }
                let model = unsafe atomics(x.pointer)
                for block in blocks {
                    let range = ranges[block]
                    for (rowInBlock, row) in range.enumerated() {
                        if prefetches, row + weightPrefetchRows < range.upperBound {
                            let offsets = unsafe rows.rowOffsets + row + weightPrefetchRows
                            unsafe prefetchWeights(
                                x.pointer, rows.indices + offsets[0], offsets[1] - offsets[0], classes: width)
                        }
                        let rowSums = unsafe sums + rowInBlock * width
                        if hasBiases {
                            unsafe rowSums.update(from: x.pointer + features * width, count: width)
                        } else {
                            unsafe rowSums.update(repeating: 0, count: width)
                        }
                        let nonzeros = unsafe known.nonzeros(of: row)
                        unsafe addClassProducts(
                            to: rowSums, model, isShared: false, nonzeros.features, nonzeros.values, nonzeros.count,
                            classes: width)
                    }
                    unsafe body(block, range, sums)
                }
            }
        }
        withExtendedLifetime(data) {}
    }

    /// Writes the table's part of the mean gradient, with the penalty, to the start of `gradient`. `derivatives` has
    /// the derivatives of each row's loss with respect to its `width` sums.
    func writeGradient(
        from derivatives: UnsafeMutablePointer<Float>, l2: Double, at parameters: Span<Float>,
        to gradient: inout [Double]
    ) {
        precondition(gradient.count == parameters.count, "\(gradient.count) coordinates for \(parameters.count)")
        precondition(data.featureCount <= features, "\(data.featureCount) features, the model has \(features)")
        let rows = unsafe data.rows
        let rowWeight = 1 / Double(max(1, data.rowCount))
        let (features, width) = (features, width)
        let rangeCount = max(Self.fewestFeatureRanges, team.count)
        let rangesPerTask = width * data.rowCount > data.blockRows ? 1 : rangeCount
        let source = unsafe SendablePointer(derivatives)
        unsafe parameters.withUnsafeBufferPointer { parameters in
            let x = unsafe SendablePointer(UnsafeMutablePointer(mutating: parameters.baseAddress!))
            unsafe gradient.withUnsafeMutableBufferPointer { gradient in
                let target = unsafe SendablePointer(gradient.baseAddress!)
                team.forEachBlock(of: rangeCount, length: rangesPerTask) { taskRanges in
                    // Each coordinate is summed in the order of the rows.
                    for index in taskRanges {
                        let window = features * index / rangeCount..<features * (index + 1) / rangeCount
                        let sums = unsafe target.pointer
                        unsafe (sums + window.lowerBound * width).update(repeating: 0, count: window.count * width)
                        unsafe addGradients(rows, of: window, source.pointer, width: width, into: sums)
                        for j in window.lowerBound * width..<window.upperBound * width {
                            unsafe sums[j] = rowWeight * sums[j] + l2 * Double(x.pointer[j])
                        }
                    }
                }
            }
        }
    }
}

extension CSRRows {
    /// A row as the kernels of a table take it. They prefetch the weights of the nonzeros from number `later` on.
    @inlinable @inline(__always) package func nonzeros(of row: Int, prefetching later: Int) -> Nonzeros {
        let start = unsafe rowOffsets[row]
        let count = unsafe rowOffsets[row &+ 1] &- start
        // Near the end of the data, the prefetch falls back on the row's own nonzeros.
        let ahead = unsafe later &+ count <= rowOffsets[rowCount] ? later : start
        return unsafe (indices + start, values + start, count, indices + ahead)
    }
}

/// For each row, each feature j in `window` and each column k of the table, adds (the row's derivative for k) * (its
/// value of j) to sums[j * width + k].
private func addGradients(
    _ rows: CSRRows, of window: Range<Int>, _ derivatives: UnsafePointer<Float>, width: Int,
    into sums: UnsafeMutablePointer<Double>
) {
    for row in 0..<(unsafe rows.rowCount) {
        let end = unsafe rows.rowOffsets[row + 1]
        var i = unsafe rows.firstNonzero(from: window.lowerBound, in: rows.rowOffsets[row]..<end)
        while i < end, unsafe Int(rows.indices[i]) < window.upperBound {
            unsafe addScaled(
                into: sums + Int(rows.indices[i]) * width, derivatives + row * width,
                scale: Double(rows.values[i]), count: width)
            i += 1
        }
    }
}
