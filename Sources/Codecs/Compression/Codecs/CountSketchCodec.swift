// Implements the count sketch: it adds up the elements in a small table, at positions given by hashes, and estimates
// them from the table. Only one thread at a time uses an instance.

internal import CodecKernels
internal import Kernels
package import Platform

/// The count sketch, which compresses a vector into a table of `rows` x `width` floats. In each row, a hash assigns
/// every element a column and a sign. The element times its sign is added to that column.
///
/// The sketch is from Charikar, Chen and Farach-Colton 2002; Ivkin et al. 2019 use it for gradients.
///
/// Each row gives an estimate of an element: the element's sign times the entry in its column. The final estimate is
/// the median over the rows. With an even number of rows, the median is the mean of the two middle values.
///
/// The estimate of one row is the element plus the other elements of its column, with random signs. So that estimate is
/// unbiased, and its variance is at most |y|^2 / width. The median is unbiased too, because the errors are symmetric:
/// flipping the element's signs negates the errors of all rows and leaves their distribution unchanged.
///
/// Half of the rows have an error at least as large as the median's, so the estimate Q(y) of d floats y satisfies
/// E|Q(y) - y|^2 <= rows / ceil(rows / 2) * (d - 1) / width * |y|^2. This bound is at most twice the bound for one row,
/// and large errors are rare.
///
/// With `recover=top-k` only the k largest estimates are kept; ties go to the lowest index. This variant is biased, and
/// no error bound holds for every y. It is useful if a few elements dominate the vector.
///
/// The hashes depend on the draw's seed and step, not on its rank.
///
/// **Aggregation.** The sum of several vectors' tables is the table of their sum. Workers with the same seed and step
/// therefore sum their tables, 4 * rows * width bytes each, and recover the sum of the vectors. A worker's residual for
/// error feedback is its own vector minus the common result.
///
/// Encoded form: `CodecHeader` (setting: rows), then seed and step as 64-bit integers, then the table in float32, row
/// by row.
package final class CountSketchCodec: SummedCodec {
    static let facts = CodecFacts(
        name: "count-sketch", number: 14, summary: "sums of hashed elements, whose medians estimate a vector",
        section: "Charikar et al. 2002",
        settings: [
            SettingFacts("rows", default: "5", "rows of the table, 1 to 255"),
            SettingFacts("width", default: nil, "floats per row. Default: d / 50"),
            SettingFacts("recover", default: "all", "estimates to keep: `all` or the largest (`top-k`)"),
            SettingFacts("k", default: nil, "with `top-k`: number of estimates to keep. Default: d / 100"),
        ],
        forms: [
            .init(
                "recover=all", bytes: "16 + 4 rows width", isUnbiased: true,
                alpha: "rows / ceil(rows / 2) (d - 1) / width"),
            .init("recover=top-k", bytes: "16 + 4 rows width", isUnbiased: false, alpha: nil),
        ], examples: ["count-sketch"])

    /// Which estimates are decoded: all, or the k largest.
    package enum Recovery: String, CaseIterable, Sendable {
        case all
        case topK = "top-k"
    }

    package let count: Int
    let rows: Int
    /// Floats in a row.
    let width: Int
    package let recovery: Recovery
    /// Number of estimates to keep if `recovery` is `topK`.
    let k: Int

    private let header: CodecHeader
    private let table: PageBuffer<Float>
    private let hashes: PageBuffer<SketchHash>
    /// Workspace for the estimates of each row, for the `sketchBlock` elements that are decoded at a time.
    private let rowEstimates: PageBuffer<Float>
    /// The final estimates: of one such block or, with `topK`, of the whole vector.
    private let estimates: PageBuffer<Float>
    /// The 2,048 counters that `largestMagnitudes` needs for its radix selection.
    private let histogram: PageBuffer<UInt32>

    /// - Parameters:
    ///   - count: floats in a vector.
    ///   - rows: 1 to 255.
    ///   - width: 1 to 2^31; nil for a fiftieth of `count`.
    ///   - recovery: which estimates are decoded.
    ///   - k: at least 1; nil for a hundredth of `count`. More than `count` means all.
    package init(
        count: Int, rows: Int = 5, width: Int? = nil, recovery: Recovery = .all, k: Int? = nil
    ) throws(InputError) {
        precondition((1...255).contains(rows), "rows \(rows)")
        let width = width ?? max(1, (count + 49) / 50)
        let k = min(count, k ?? max(1, (count + 99) / 100))
        precondition(width >= 1 && width <= 1 << 31, "width \(width)")
        precondition(k >= 0, "k \(k)")
        self.count = count
        self.rows = rows
        self.width = width
        self.recovery = recovery
        self.k = k
        header = CodecHeader(of: Self.facts, setting: UInt16(rows), count: count)
        table = try PageBuffer(count: rows * width, hugePages: true)
        hashes = try PageBuffer(count: rows)
        rowEstimates = try PageBuffer(count: rows * sketchBlock)
        estimates = try PageBuffer(count: recovery == .topK ? count : sketchBlock, hugePages: true)
        histogram = try PageBuffer(count: 2_048)
    }

    /// Reads the settings `rows`, `width`, `recover` and `k`.
    convenience init(_ settings: inout NamedSettings, count: Int) throws(InputError) {
        let rows = try settings.integer("rows", default: 5, in: 1...255)
        // For `width` and `k`, 0 means that the setting was not given.
        let width = try settings.integer("width", default: 0, in: 1...1 << 31)
        let recovery = try settings.choice("recover", Recovery.self)
        let k = recovery == .topK ? try settings.integer("k", default: 0, in: 1...Int(UInt32.max)) : 0
        try self.init(
            count: count, rows: rows, width: width == 0 ? nil : width, recovery: recovery, k: k == 0 ? nil : k)
    }

    package var name: String {
        // k is 0 for an empty vector, but the setting must be at least 1.
        let recover = recovery == .topK ? ",recover=top-k,k=\(max(1, k))" : ",recover=all"
        return "count-sketch:rows=\(rows),width=\(width)" + recover
    }
    package var maximumEncodedBytes: Int { Self.tableOffset + 4 * tableCount }
    package var hasFixedSize: Bool { true }
    package var isUnbiased: Bool { recovery == .all }
    package var relativeErrorBound: Double? {
        guard recovery == .all else { return nil }
        return Double(rows) / Double((rows + 1) / 2) * Double(max(0, count - 1)) / Double(width)
    }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try check(vector, bytes)
        header.write(into: &bytes)
        bytes.storeBytes(of: draw.seed.littleEndian, toByteOffset: CodecHeader.byteCount, as: UInt64.self)
        bytes.storeBytes(of: draw.step.littleEndian, toByteOffset: CodecHeader.byteCount + 8, as: UInt64.self)
        try unsafe sketch(vector, draw, table.pointer)
        unsafe bytes.withUnsafeMutableBytes { bytes in
            unsafe (bytes.baseAddress! + Self.tableOffset).copyMemory(from: table.pointer, byteCount: 4 * tableCount)
        }
        return maximumEncodedBytes
    }

    package func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try decode(bytes, &vector, adding: nil)
    }

    package func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try decode(bytes, &vector, adding: scale)
    }

    // MARK: Aggregation

    /// Floats in a table.
    var tableCount: Int { rows * width }
    package var roundCounts: [Int] { [tableCount] }
    package var feedsBackOwnContribution: Bool { false }

    /// Writes the vector's sketch table to `floats`.
    package func contribute(
        _ vector: Span<Float>, to round: Int, share: Float, draw: CodecDraw, floats table: inout MutableSpan<Float>
    ) throws(CodecError) {
        guard vector.count == count else { throw .wrongCount(found: vector.count, expected: count) }
        try checkRounds(table)
        try unsafe table.withUnsafeMutableBufferPointer { table throws(CodecError) in
            try unsafe sketch(vector, draw, table.baseAddress!)
        }
    }

    /// Estimates the vector from the sum of the workers' tables, times `share`. Throws `wrongCount` if the vector or
    /// the sum has the wrong length, and `tooLarge` if the sum has a NaN or an infinity.
    package func recover(
        from sum: inout MutableSpan<Float>, share: Float, draw: CodecDraw, into vector: inout MutableSpan<Float>
    ) throws(CodecError) {
        try check(vector)
        try checkRounds(sum)
        let isFinite = unsafe sum.withUnsafeMutableBufferPointer { source in
            unsafe table.pointer.update(from: source.baseAddress!, count: tableCount)
            unsafe scale(table.pointer, by: share, count: tableCount)
            return unsafe firstNonFinite(table.pointer, count: tableCount) == tableCount
        }
        guard isFinite else { throw .tooLarge }
        estimate(seed: draw.seed, step: draw.step, &vector, adding: nil)
    }

    // MARK: The steps

    /// Where the table starts in a message: after the header, the seed and the step.
    private static let tableOffset = CodecHeader.byteCount + 16

    private func sketch(
        _ vector: Span<Float>, _ draw: CodecDraw, _ table: UnsafeMutablePointer<Float>
    ) throws(CodecError) {
        unsafe table.update(repeating: 0, count: tableCount)
        unsafe vector.withUnsafeBufferPointer { vector in
            guard let elements = vector.baseAddress else { return }
            for r in 0..<rows {
                let hash = SketchHash(seed: draw.seed, step: draw.step, row: r, width: width)
                unsafe addToSketch(elements, count: count, hash: hash, row: table + r * width)
            }
        }
        // Checking the table is enough: a NaN or an infinity in the vector makes an entry of the table non-finite.
        guard unsafe firstNonFinite(table, count: tableCount) == tableCount else {
            if !vector.indices.allSatisfy({ vector[$0].isFinite }) { throw .notFinite(in: vector) }
            throw .tooLarge
        }
    }

    private func decode(
        _ bytes: RawSpan, _ vector: inout MutableSpan<Float>, adding scale: Float?
    ) throws(CodecError) {
        try check(vector)
        try header.check(bytes, length: maximumEncodedBytes)
        let seed = bytes.littleEndian(at: CodecHeader.byteCount, as: UInt64.self)
        let step = bytes.littleEndian(at: CodecHeader.byteCount + 8, as: UInt64.self)
        unsafe bytes.withUnsafeBytes { bytes in
            unsafe UnsafeMutableRawPointer(table.pointer).copyMemory(
                from: bytes.baseAddress! + Self.tableOffset, byteCount: 4 * tableCount)
        }
        let nonFiniteIndex = unsafe firstNonFinite(table.pointer, count: tableCount)
        guard nonFiniteIndex == tableCount else {
            let value = unsafe table.pointer[nonFiniteIndex]
            throw .corrupt(byte: Self.tableOffset + 4 * nonFiniteIndex, found: "\(value)", expected: "a finite float")
        }
        estimate(seed: seed, step: step, &vector, adding: scale)
    }

    /// Writes the estimates from `table` to the vector. If there is a `scale`, adds them times that scale instead.
    private func estimate(seed: UInt64, step: UInt64, _ vector: inout MutableSpan<Float>, adding scale: Float?) {
        for r in 0..<rows {
            unsafe hashes.pointer[r] = SketchHash(seed: seed, step: step, row: r, width: width)
        }
        for start in stride(from: 0, to: count, by: sketchBlock) {
            let size = min(sketchBlock, count - start)
            let target = unsafe estimates.pointer + (recovery == .topK ? start : 0)
            unsafe sketchEstimates(
                table: table.pointer, width: width, hashes: UnsafeBufferPointer(start: hashes.pointer, count: rows),
                start: start, count: size, space: rowEstimates.pointer, into: target)
            if recovery == .all { unsafe write(target, &vector, start, size, adding: scale) }
        }
        if recovery == .topK && count > 0 {
            keepLargest()
            unsafe write(estimates.pointer, &vector, 0, count, adding: scale)
        }
    }

    /// Sets all but the k largest estimates to zero.
    private func keepLargest() {
        // The threshold is the k-th largest magnitude. Of the estimates that equal it, only the first ones are kept.
        var (threshold, tiesToKeep) = unsafe largestMagnitudes(
            estimates.pointer, count: count, k: k, histogram: histogram.pointer)
        for i in 0..<count {
            let magnitude = unsafe abs(estimates.pointer[i])
            if magnitude == threshold {
                tiesToKeep -= 1
                if tiesToKeep < 0 { unsafe estimates.pointer[i] = 0 }
            } else if magnitude < threshold {
                unsafe estimates.pointer[i] = 0
            }
        }
    }

    /// Copies `size` floats to the vector from index `start` on, or adds them times `scale`.
    private func write(
        _ source: UnsafePointer<Float>, _ vector: inout MutableSpan<Float>, _ start: Int, _ size: Int,
        adding scale: Float?
    ) {
        unsafe vector.withUnsafeMutableBufferPointer { vector in
            let target = unsafe vector.baseAddress! + start
            if let scale {
                for i in 0..<size { unsafe target[i] += scale * source[i] }
            } else {
                unsafe target.update(from: source, count: size)
            }
        }
    }
}
