// Rounds floats to values that are fitted to each bucket (section 3.1.1 of the book). Only one thread at a time uses an
// instance.

internal import CodecKernels
internal import Platform

/// `quantize:knobs=learned`: like `QuantizeCodec`, but the quantization values (the book's "knobs") are fitted to the
/// floats of each bucket.
///
/// The knobs begin evenly spaced, and the fit moves them. No move increases the mean squared error, so the error bound
/// of `QuantizeCodec` holds. For stochastic rounding the two outer knobs stay, which keeps the codec unbiased (Zhang et
/// al. 2017). For nearest rounding the moves are those of Lloyd's algorithm.
///
/// Encoded form: `CodecHeader` (setting: 256 + bits), the bucket length as UInt32, then for each bucket its 2^bits
/// knobs as float32 and its codes as one string of bits, the lowest bit of a byte first, padded with zeros.
final class LearnedKnobsCodec: Codec {
    let count: Int
    let bits: Int
    /// Floats in a bucket; 0 for the whole vector.
    let bucket: Int
    private let rounding: Rounding
    private let header: CodecHeader
    /// The floats in a full bucket, at least 1.
    private let bucketLength: Int
    /// The knobs of the current bucket.
    private let knobs: PageBuffer<Float>
    /// One random number in 0 ..< 1 for each float, for stochastic rounding.
    private let draws: PageBuffer<Float>
    private let fitter: KnobFitter

    init(count: Int, bits: Int, bucket: Int, rounding: Rounding) throws(InputError) {
        self.count = count
        self.bits = bits
        self.bucket = bucket
        self.rounding = rounding
        header = CodecHeader(of: QuantizeCodec.facts, setting: UInt16(256 + bits), count: count)
        let bucketLength = max(1, bucket == 0 ? count : min(bucket, count))
        self.bucketLength = bucketLength
        knobs = try PageBuffer(count: max(1 << bits, unsafe KnobTable.leastCapacity))
        draws = try PageBuffer(count: count)
        fitter = try KnobFitter(knobCount: 1 << bits, length: bucketLength)
    }

    var name: String {
        let bucketText = bucket == 0 ? "whole" : "\(bucket)"
        return "quantize:bits=\(bits),bucket=\(bucketText),rounding=\(rounding.rawValue),knobs=learned"
    }
    var maximumEncodedBytes: Int {
        QuantizeCodec.headerBytes + count / bucketLength * encodedBytes(ofBucket: bucketLength)
            + (count.isMultiple(of: bucketLength) ? 0 : encodedBytes(ofBucket: count % bucketLength))
    }
    var hasFixedSize: Bool { true }
    var isUnbiased: Bool { rounding == .stochastic }
    /// The bound that `QuantizeCodec.relativeErrorBound` derives.
    var relativeErrorBound: Double? {
        let n = Double(bucketLength)
        let intervals = Double(knobCount - 1)
        return QuantizeCodec.addingFloatRounding(max(0, n - 2) / (2 * intervals * intervals), squares: n)
    }

    private var knobCount: Int { 1 << bits }

    private func encodedBytes(ofBucket floats: Int) -> Int { 4 * knobCount + (bits * floats + 7) / 8 }

    func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError) -> Int {
        try check(vector, bytes)
        for j in vector.indices where !vector[j].isFinite { throw .notFinite(in: vector, from: j) }
        header.write(into: &bytes)
        bytes.storeBytes(of: UInt32(bucket).littleEndian, toByteOffset: CodecHeader.byteCount, as: UInt32.self)
        var uniform = unsafe MutableSpan(_unsafeStart: draws.pointer, count: count)
        if rounding == .stochastic { draw.fillUniform(&uniform) }
        unsafe vector.withUnsafeBufferPointer { floats in
            unsafe bytes.withUnsafeMutableBytes { message in unsafe encodeBuckets(floats, into: message) }
        }
        return maximumEncodedBytes
    }

    private func encodeBuckets(_ floats: UnsafeBufferPointer<Float>, into message: UnsafeMutableRawBufferPointer) {
        guard let x = floats.baseAddress, var out = message.baseAddress else { return }
        unsafe out += QuantizeCodec.headerBytes
        let isNearest = rounding == .nearest
        for start in stride(from: 0, to: count, by: bucketLength) {
            let size = min(bucketLength, count - start)
            unsafe fitter.fit(knobs.pointer, to: x + start, count: size, roundsToNearest: isNearest)
            unsafe out.copyMemory(from: knobs.pointer, byteCount: 4 * knobCount)
            unsafe KnobTable(knobs.pointer, bits: bits).encode(
                x + start, count: size, draws: isNearest ? nil : draws.pointer + start, into: out + 4 * knobCount)
            unsafe out += encodedBytes(ofBucket: size)
        }
    }

    func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try decode(bytes, scale: nil, into: &vector)
    }

    func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try decode(bytes, scale: scale, into: &vector)
    }

    /// Overwrites the vector if `scale` is nil. Otherwise adds the decoded floats times `scale`.
    private func decode(_ bytes: RawSpan, scale: Float?, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try check(vector)
        try header.check(bytes, length: maximumEncodedBytes)
        let found = bytes.littleEndian(at: CodecHeader.byteCount, as: UInt32.self)
        guard found == bucket else {
            throw .wrongCodec(found: "quantize in buckets of \(found)", expected: "in buckets of \(bucket)")
        }
        try unsafe bytes.withUnsafeBytes { message throws(CodecError) in
            try unsafe vector.withUnsafeMutableBufferPointer { floats throws(CodecError) in
                try unsafe decodeBuckets(message, scale: scale, into: floats)
            }
        }
    }

    private func decodeBuckets(
        _ message: UnsafeRawBufferPointer, scale: Float?, into floats: UnsafeMutableBufferPointer<Float>
    ) throws(CodecError) {
        guard let target = floats.baseAddress, let bytes = message.baseAddress else { return }
        let knobValues = unsafe UnsafeMutableBufferPointer(start: knobs.pointer, count: knobCount)
        let table = unsafe KnobTable(knobs.pointer, bits: bits)
        var offset = QuantizeCodec.headerBytes
        for start in stride(from: 0, to: count, by: bucketLength) {
            let size = min(bucketLength, count - start)
            unsafe UnsafeMutableRawPointer(knobs.pointer).copyMemory(
                from: bytes + offset, byteCount: 4 * knobCount)
            if let k = unsafe knobValues.firstIndex(where: { !$0.isFinite }) {
                throw .corrupt(byte: offset + 4 * k, found: "\(unsafe knobValues[k])", expected: "a finite knob")
            }
            let codes = unsafe bytes + offset + 4 * knobCount
            offset += encodedBytes(ofBucket: size)
            guard unsafe table.decode(codes, count: size, scale: scale, into: target + start) else {
                throw .corrupt(byte: offset - 1, found: "set bits", expected: "zeros after the last code")
            }
        }
    }
}
