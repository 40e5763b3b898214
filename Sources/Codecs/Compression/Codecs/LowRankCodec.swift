// Implements PowerSGD, which arranges the vector as a matrix and approximates it by two thin factors (Vogels,
// Karimireddy, Jaggi 2019). Only one thread at a time uses an instance.

internal import CodecKernels
internal import Kernels
package import Platform

/// Arranges the vector as a matrix, and approximates it with rank r by one step of subspace iteration.
///
/// M is the vector as a matrix of `rows` x `columns`, row by row and padded with zeros. P and Q are its two factors,
/// with r columns each. Starting from an earlier Q, a step computes P = orthonormalised(M Q), and then the new
/// Q = transposed(M) P. The result is P transposed(Q).
///
/// The codec is biased. The result is the projection of M on the span of P, so its squared error is at most |M|^2, and
/// no better bound holds for every M. The codec works well with `ErrorFeedback`, and if M is nearly of low rank.
///
/// With `start=warm`, Q starts from the previous call. An encoding then depends on all vectors that this instance
/// encoded before, and two instances agree only if they encoded the same ones. With `start=random` it depends on the
/// vector and on the draw's seed and step. The worker's number is ignored, so workers with the same seed start alike.
///
/// **Aggregation.** Both products are linear in M, so workers sum them instead of compressed vectors: P in the first
/// round, and Q for the mean P in the second. Afterwards all workers have the same approximation of the mean vector and
/// the same start for the next step. This takes 4 r (rows + columns) bytes in two rounds, for any number of workers.
///
/// For error feedback, worker n with the vector v_n keeps the residual v_n - P transposed(Q_n), with its own Q_n. The
/// mean of these residuals is the mean of the v_n minus the result, as in PowerSGD, but the differences between the
/// workers' data do not accumulate in the residuals.
///
/// Encoded form: `CodecHeader` (setting r), then P and Q in float32, vector by vector: 4 r rows and 4 r columns bytes.
package final class LowRankCodec: SummedCodec {
    static let facts = CodecFacts(
        name: "low-rank", number: 13, summary: "the vector as a matrix, approximated by two thin factors",
        section: "PowerSGD, Vogels et al. 2019",
        settings: [
            SettingFacts("rank", default: "4", "rank of the approximation"),
            SettingFacts(
                "rows", default: nil, "rows of the matrix. Default: each tensor's first axis, or about sqrt(d)"),
            SettingFacts("start", default: "warm", "`warm` (reuse the last factor) or `random`"),
        ],
        forms: [.init(bytes: "4 rank (rows + columns)", isUnbiased: false, alpha: "1")], examples: ["low-rank:rank=4"])

    /// Whether Q starts from the previous step or from random numbers.
    package enum Start: String, CaseIterable, Sendable { case warm, random }

    package let count: Int
    /// Rows of the matrix; 0 for an empty vector.
    package let rows: Int
    /// Columns of the matrix; 0 for an empty vector.
    package let columns: Int
    /// Vectors in each factor: the requested rank, or the smaller side of the matrix if that is less.
    package let rank: Int
    let start: Start

    /// The rank and the rows as they were requested.
    private let request: (rank: Int, rows: Int?)
    private let header: CodecHeader
    /// P, Q, the Q to start from, and the padded last row of the matrix.
    private let memory: FactorMemory
    /// Whether `startingQ` holds vectors from an earlier call.
    private var hasStart = false

    /// - Parameters:
    ///   - count: floats in a vector.
    ///   - rank: at least 1.
    ///   - rows: at least 1; nil for a matrix that is as square as possible. Rows that would contain only padding are
    ///     omitted.
    ///   - start: whether an encoding continues from the previous one.
    package init(count: Int, rank: Int = 4, rows: Int? = nil, start: Start = .warm) throws(InputError) {
        precondition(rank >= 1 && rank <= UInt16.max, "rank \(rank)")
        if let rows { precondition(rows >= 1, "rows \(rows)") }
        self.count = count
        self.start = start
        request = (rank, rows)
        let requestedRows = rows ?? Int(Double(count).squareRoot().rounded(.up))
        let targetRows = min(max(1, requestedRows), max(1, count))
        columns = (count + targetRows - 1) / targetRows
        // With that many columns, fewer rows may suffice.
        self.rows = columns == 0 ? 0 : (count + columns - 1) / columns
        self.rank = min(rank, self.rows, columns)
        header = CodecHeader(of: Self.facts, setting: UInt16(self.rank), count: count)
        memory = try FactorMemory([self.rows * self.rank, columns * self.rank, columns * self.rank, columns])
    }

    private var p: FactorMemory.Factor { memory[0] }
    private var q: FactorMemory.Factor { memory[1] }
    private var startingQ: FactorMemory.Factor { memory[2] }
    private var lastRow: FactorMemory.Factor { memory[3] }

    /// Reads the settings `rank`, `rows` and `start`.
    convenience init(_ settings: inout NamedSettings, count: Int) throws(InputError) {
        let rank = try settings.integer("rank", default: 4, in: 1...Int(UInt16.max))
        // 0 means that the setting was not given.
        let rows = try settings.integer("rows", default: 0, in: 1...Int(UInt32.max))
        try self.init(count: count, rank: rank, rows: rows == 0 ? nil : rows, start: try settings.choice("start"))
    }

    package var name: String { "low-rank:rank=\(rank),rows=\(rows),start=\(start.rawValue)" }
    package var maximumEncodedBytes: Int { CodecHeader.byteCount + 4 * rank * (rows + columns) }
    package var hasFixedSize: Bool { true }
    package var isUnbiased: Bool { false }
    package var hasMemory: Bool { start == .warm }
    package var relativeErrorBound: Double? { 1 }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try check(vector, bytes)
        header.write(into: &bytes)
        guard count > 0 else { return maximumEncodedBytes }
        try unsafe computeP(of: vector, draw: draw, p: p.pointer)
        try unsafe computeQ(of: vector, p: p.pointer, q: q.pointer)
        unsafe startingQ.pointer.update(from: q.pointer, count: q.count)
        unsafe bytes.withUnsafeMutableBytes { bytes in
            let target = unsafe bytes.baseAddress! + CodecHeader.byteCount
            unsafe target.copyMemory(from: p.pointer, byteCount: 4 * p.count)
            unsafe (target + 4 * p.count).copyMemory(from: q.pointer, byteCount: 4 * q.count)
        }
        return maximumEncodedBytes
    }

    package func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try decodeFactors(bytes, into: &vector, adding: nil)
    }

    package func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try decodeFactors(bytes, into: &vector, adding: scale)
    }

    // MARK: Aggregation

    /// The first round sums the factor P, which has `rank` vectors of `rows` floats. The second round sums the factor
    /// Q, which has `rank` vectors of `columns` floats.
    package var roundCounts: [Int] { [rows * rank, columns * rank] }
    package var feedsBackOwnContribution: Bool { true }

    /// Round 0 writes this worker's P. Round 1 turns the summed P into the mean, and writes this worker's Q after it.
    package func contribute(
        _ vector: Span<Float>, to round: Int, share: Float, draw: CodecDraw, floats: inout MutableSpan<Float>
    ) throws(CodecError) {
        guard vector.count == count else { throw .wrongCount(found: vector.count, expected: count) }
        try checkRounds(floats)
        guard count > 0 else { return }
        try unsafe floats.withUnsafeMutableBufferPointer { floats throws(CodecError) in
            let p = floats.baseAddress!
            if round == 0 { return try unsafe computeP(of: vector, draw: draw, p: p) }
            unsafe scale(p, by: share, count: rows * rank)
            try unsafe computeQ(of: vector, p: p, q: p + rows * rank)
        }
    }

    /// Decodes the summed factors into `vector`, and keeps Q as the start of the next step.
    package func recover(
        from floats: inout MutableSpan<Float>, share: Float, draw: CodecDraw, into vector: inout MutableSpan<Float>
    ) throws(CodecError) {
        try check(vector)
        try checkRounds(floats)
        guard count > 0 else { return }
        unsafe floats.withUnsafeMutableBufferPointer { floats in
            let p = floats.baseAddress!
            let q = unsafe p + rows * rank
            unsafe scale(q, by: share, count: columns * rank)
            unsafe startingQ.pointer.update(from: q, count: columns * rank)
            hasStart = true
            unsafe expand(p: p, q: q, into: &vector, adding: nil)
        }
    }

    // MARK: The steps

    private func computeP(of vector: Span<Float>, draw: CodecDraw, p: UnsafeMutablePointer<Float>) throws(CodecError) {
        prepareStart(draw)
        unsafe withMatrix(vector) { matrix in
            unsafe multiply(matrix, by: startingQ.pointer, rank: rank, into: p)
        }
        // A NaN or an infinity in the vector makes its whole row of P non-finite.
        try unsafe checkFinite(p, rows * rank, of: vector)
        hasStart = true
    }

    private func computeQ(
        of vector: Span<Float>, p: UnsafeMutablePointer<Float>, q: UnsafeMutablePointer<Float>
    ) throws(CodecError) {
        unsafe orthonormalize(p, rank: rank, length: rows)
        unsafe withMatrix(vector) { matrix in
            unsafe multiplyTransposed(matrix, by: p, rank: rank, into: q)
        }
        try unsafe checkFinite(q, columns * rank, of: vector)
    }

    /// Prepares the vectors of Q from which the iteration starts. Vectors from the previous step are made orthonormal,
    /// which does not change their span. A vector that is missing, zero or linearly dependent is replaced by a random
    /// one, because a zero vector would stay zero in all later steps.
    private func prepareStart(_ draw: CodecDraw) {
        if start == .random || !hasStart {
            unsafe startingQ.pointer.update(repeating: 0, count: startingQ.count)
        } else {
            unsafe orthonormalize(startingQ.pointer, rank: rank, length: columns)
        }
        let bits = DrawBits(seed: draw.seed, rank: 0, step: draw.step)
        for k in 0..<rank {
            let vector = unsafe startingQ.pointer + k * columns
            guard (0..<columns).allSatisfy({ unsafe vector[$0] == 0 }) else { continue }
            for j in 0..<columns {
                let element = k * columns + j
                let word = bits.block(UInt64(element / 4))[element % 4]
                // Uniform in -1 ... 1. Each block of random bits has four words.
                unsafe vector[j] = Float(Int32(bitPattern: word)) * 0x1p-31
            }
        }
    }

    private func decodeFactors(_ bytes: RawSpan, into vector: inout MutableSpan<Float>, adding scale: Float?)
        throws(CodecError)
    {
        try check(vector)
        try header.check(bytes, length: maximumEncodedBytes)
        guard count > 0 else { return }
        unsafe bytes.withUnsafeBytes { bytes in
            let source = unsafe bytes.baseAddress! + CodecHeader.byteCount
            unsafe UnsafeMutableRawPointer(p.pointer).copyMemory(from: source, byteCount: 4 * p.count)
            unsafe UnsafeMutableRawPointer(q.pointer).copyMemory(from: source + 4 * p.count, byteCount: 4 * q.count)
        }
        try unsafe checkReceived(p.pointer, p.count, from: CodecHeader.byteCount)
        try unsafe checkReceived(q.pointer, q.count, from: CodecHeader.byteCount + 4 * p.count)
        unsafe expand(p: p.pointer, q: q.pointer, into: &vector, adding: scale)
    }

    /// Writes P transposed(Q) to the vector. If there is a `scale`, adds the product times that scale instead.
    private func expand(
        p: UnsafePointer<Float>, q: UnsafePointer<Float>, into vector: inout MutableSpan<Float>, adding scale: Float?
    ) {
        // Each element of the product is a sum of `rank` terms.
        let largestTerm =
            unsafe Double(largestMagnitude(p, count: rows * rank)) * Double(largestMagnitude(q, count: columns * rank))
        let mayOverflow = Double(rank) * largestTerm >= Double(Float.greatestFiniteMagnitude)
        unsafe vector.withUnsafeMutableBufferPointer { vector in
            let kernel = unsafe mayOverflow ? expandLargeFactors : expandFactors
            unsafe kernel(p, q, rank, rows, columns, vector.baseAddress!, count, scale)
        }
    }

    private func withMatrix(_ vector: Span<Float>, _ body: (PaddedMatrix) -> Void) {
        unsafe vector.withUnsafeBufferPointer { vector in
            let matrix = unsafe PaddedMatrix(
                vector.baseAddress!, count: count, rows: rows, columns: columns, lastRow: lastRow.pointer)
            unsafe body(matrix)
        }
    }

    // MARK: Checks

    /// Throws if `product` is not finite: `notFinite` if `vector` has a non-finite element, otherwise `tooLarge`.
    private func checkFinite(_ product: UnsafePointer<Float>, _ length: Int, of vector: Span<Float>) throws(CodecError)
    {
        guard unsafe firstNonFinite(product, count: length) < length else { return }
        if !vector.indices.allSatisfy({ vector[$0].isFinite }) { throw .notFinite(in: vector) }
        throw .tooLarge
    }

    /// Throws `corrupt` if a factor is not finite. `byte` is the factor's offset in the message.
    private func checkReceived(_ factor: UnsafePointer<Float>, _ length: Int, from byte: Int) throws(CodecError) {
        let index = unsafe firstNonFinite(factor, count: length)
        guard index < length else { return }
        throw unsafe .corrupt(byte: byte + 4 * index, found: "\(factor[index])", expected: "a finite float")
    }
}

extension LowRankCodec: ShapedCodec, LayeredCodec {
    /// Returns the codec for a tensor of this shape. As in PowerSGD, the first axis longer than 1 becomes the rows, and
    /// all later axes the columns. Returns nil for a one-dimensional tensor, or if the user has set `rows`.
    private func matrixCodec(_ shape: [Int]) throws(InputError) -> LowRankCodec? {
        let extents = shape.filter { $0 > 1 }
        guard request.rows == nil, extents.count > 1 else { return nil }
        return try LowRankCodec(count: shape.reduce(1, *), rank: request.rank, rows: extents[0], start: start)
    }

    func shaped(_ shape: [Int]) throws(InputError) -> any Codec { try matrixCodec(shape) ?? self }

    /// Returns a codec that factors each matrix of a model separately; nil if the model has no matrix.
    /// Biases are sent uncompressed, and so are matrices whose factors would not be smaller.
    package func layered(_ shapes: [[Int]]) throws(InputError) -> (any Codec)? {
        let codecs = try shapes.map(matrixCodec)
        if codecs.allSatisfy({ $0 == nil }) { return nil }
        var parts: [(count: Int, factors: LowRankCodec?)] = []
        for (shape, codec) in zip(shapes, codecs) {
            let factorsAreSmaller = if let codec { codec.roundFloats < codec.count } else { false }
            parts.append((count: shape.reduce(1, *), factors: factorsAreSmaller ? codec : nil))
        }
        return try LowRankLayers(parts, like: self)
    }
}

/// Several arrays of floats in one allocation. A large allocation gets its own pages. A small allocation comes from the
/// heap, because there may be many of them: a codec that `hasMemory` needs one instance for each vector that a worker
/// compresses.
@safe private final class FactorMemory {
    @safe struct Factor {
        let pointer: UnsafeMutablePointer<Float>
        let count: Int
    }

    private let pages: PageBuffer<Float>?
    private let base: UnsafeMutablePointer<Float>
    private let counts: [Int]
    /// Smaller allocations use the heap, because their pages would be mostly empty.
    private static let fewestFloatsInPages = 16_384

    init(_ counts: [Int]) throws(InputError) {
        let count = counts.reduce(0, +)
        self.counts = counts
        if count >= Self.fewestFloatsInPages {
            let pages = try PageBuffer<Float>(count: count, hugePages: true)
            unsafe base = pages.pointer
            self.pages = consume pages
        } else {
            try MemoryCount.add(4 * count)
            unsafe base = .allocate(capacity: count)
            unsafe base.initialize(repeating: 0, count: count)
            pages = nil
        }
    }

    deinit { if pages == nil { unsafe base.deallocate() } }

    subscript(index: Int) -> Factor {
        unsafe Factor(pointer: base + counts[..<index].reduce(0, +), count: counts[index])
    }
}
