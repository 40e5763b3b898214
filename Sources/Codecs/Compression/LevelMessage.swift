// Writes and reads the messages of QSGD and TernGrad: a header, the bucket length, and the levels of each bucket. Only
// one thread at a time uses an instance.

internal import CodecKernels
internal import Kernels
internal import Platform

/// Encodes vectors of one length as signed levels. A level is a number of steps, and each bucket has its own step.
struct LevelMessage: ~Copyable {
    private(set) var header: CodecHeader
    private(set) var quantizer: Quantizer
    /// The bucket length as messages state it: 0 stands for the whole vector.
    private let bucket: UInt32
    static let headerBytes = CodecHeader.byteCount + 4  // with the bucket length

    /// Uses buckets of `bucket` floats; 0 stands for the whole vector.
    init(
        of facts: CodecFacts, setting: UInt16, count: Int, bucket: Int, scaling: Quantizer.Scaling,
        instructions: InstructionSet
    ) {
        precondition((0...Int(UInt32.max)).contains(bucket), "a bucket of \(bucket)")
        header = CodecHeader(of: facts, setting: setting, count: count)
        self.bucket = UInt32(bucket)
        quantizer = Quantizer(
            levels: scaling, count: count, bucket: max(1, bucket == 0 ? count : bucket), instructions: instructions)
    }

    /// Switches to vectors of another length.
    mutating func resize(to count: Int) {
        header = header.resized(to: count)
        quantizer.resize(count: count, bucket: max(1, bucket == 0 ? count : Int(bucket)))
    }

    /// Bytes of a message in the dense layout, in which every level takes the same number of bits.
    var byteCount: Int { Self.headerBytes + quantizer.encodedBytes }

    /// Encodes the vector. The header goes to `bytes`. The encoded buckets go to `workspace`; if that is nil, they
    /// follow the header in `bytes`.
    func encode(
        _ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan, workspace: UnsafeMutableRawPointer?
    ) throws(CodecError) {
        let nonFiniteIndex = unsafe vector.withUnsafeBufferPointer { vector in
            unsafe encode(vector, residual: nil, scale: 0, draw, &bytes, workspace)
        }
        if let nonFiniteIndex { throw .notFinite(in: vector, from: nonFiniteIndex) }
    }

    /// Encodes v = vector + scale * residual in the same way, and leaves v - Q(v) in `residual`.
    func encode(
        _ vector: Span<Float>, feedback residual: inout MutableSpan<Float>, scale: Float, draw: CodecDraw,
        into bytes: inout MutableRawSpan, workspace: UnsafeMutableRawPointer?
    ) throws(CodecError) {
        let nonFiniteIndex = unsafe vector.withUnsafeBufferPointer { vector in
            unsafe residual.withUnsafeMutableBufferPointer { residual in
                unsafe encode(vector, residual: residual.baseAddress, scale: scale, draw, &bytes, workspace)
            }
        }
        // After a failure, `residual` holds the sum vector + scale * residual, so the error names an element of that
        // sum.
        if let nonFiniteIndex { throw .notFinite(in: residual.span, from: nonFiniteIndex) }
    }

    /// Returns nil on success. If a float is not finite, returns an index from which to search for it.
    private func encode(
        _ vector: UnsafeBufferPointer<Float>, residual: UnsafeMutablePointer<Float>?, scale: Float, _ draw: CodecDraw,
        _ bytes: inout MutableRawSpan, _ workspace: UnsafeMutableRawPointer?
    ) -> Int? {
        header.write(into: &bytes)
        bytes.storeBytes(of: bucket.littleEndian, toByteOffset: CodecHeader.byteCount, as: UInt32.self)
        guard let x = vector.baseAddress, quantizer.count > 0 else { return nil }
        let draws = DrawBits(seed: draw.seed, rank: draw.rank, step: draw.step)
        return unsafe bytes.withUnsafeMutableBytes { bytes in
            let target = unsafe workspace ?? bytes.baseAddress! + Self.headerBytes
            return unsafe quantizer.encode(x, residual: residual, feedback: scale, draws: draws, into: target)
        }
    }

    /// Throws if a message does not start with this header and this bucket length.
    func checkHeader(_ bytes: RawSpan) throws(CodecError) {
        try header.check(bytes)
        guard bytes.byteCount >= Self.headerBytes else {
            throw .wrongLength(found: bytes.byteCount, expected: Self.headerBytes)
        }
        let found = bytes.littleEndian(at: CodecHeader.byteCount, as: UInt32.self)
        guard found == bucket else {
            let name = header.name
            throw .wrongCodec(found: "\(name) in buckets of \(found)", expected: "\(name) in buckets of \(bucket)")
        }
    }

    /// Decodes a message in the dense layout into a vector of the right length, or adds it to that vector.
    func decode(
        _ bytes: RawSpan, adding: Bool, scale: Float, into vector: inout MutableSpan<Float>
    ) throws(CodecError) {
        try checkHeader(bytes)
        guard bytes.byteCount == byteCount else { throw .wrongLength(found: bytes.byteCount, expected: byteCount) }
        let invalidOffset: Int? = unsafe bytes.withUnsafeBytes { bytes in
            unsafe vector.withUnsafeMutableBufferPointer { vector in
                guard let y = vector.baseAddress, quantizer.count > 0 else { return nil }
                let from = unsafe bytes.baseAddress! + Self.headerBytes
                return unsafe quantizer.decode(from, adding: adding, scale: scale, into: y)
            }
        }
        if let invalidOffset {
            throw .corrupt(
                byte: Self.headerBytes + invalidOffset, found: "an invalid bucket",
                expected: "a finite step, valid levels, and zeros after the last one")
        }
    }
}
