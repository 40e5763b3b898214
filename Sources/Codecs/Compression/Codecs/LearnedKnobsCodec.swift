// Rounds floats to values that are fitted to each bucket (section 3.1.1 of the book). Only one thread at a time uses an
// instance.

internal import CodecKernels
internal import Platform

/// `quantize:knobs=learned`: like `QuantizeCodec`, but the quantization values (the book's "knobs") are fitted to the
/// floats of each bucket.
///
/// The knobs begin evenly spaced, and no move increases the mean squared error, so the bound of even knobs holds. For
/// stochastic rounding the two outer knobs stay, which keeps the codec unbiased (Zhang et al. 2017). For nearest
/// rounding the moves are those of Lloyd's algorithm.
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
    private let length: Int
    /// The knobs of the current bucket.
    private let knobs: PageBuffer<Float>
    private let draws: PageBuffer<Float>
    private let fitter: KnobFitter

    init(count: Int, bits: Int, bucket: Int, rounding: Rounding) throws(InputError) {
        self.count = count
        self.bits = bits
        self.bucket = bucket
        self.rounding = rounding
        header = CodecHeader(of: QuantizeCodec.facts, setting: UInt16(256 + bits), count: count)
        let length = max(1, bucket == 0 ? count : min(bucket, count))
        self.length = length
        knobs = try PageBuffer(count: max(1 << bits, unsafe KnobTable.leastCapacity))
        draws = try PageBuffer(count: count)
        fitter = try KnobFitter(knobCount: 1 << bits, length: length)
    }

    var name: String {
        "quantize:bits=\(bits),bucket=\(bucket == 0 ? "whole" : "\(bucket)"),rounding=\(rounding.rawValue),knobs=learned"
    }
    var maximumEncodedBytes: Int {
        QuantizeCodec.headerBytes + count / length * byteCount(of: length)
            + (count.isMultiple(of: length) ? 0 : byteCount(of: count % length))
    }
    var hasFixedSize: Bool { true }
    var isUnbiased: Bool { rounding == .stochastic }
    var relativeErrorBound: Double? {
        let size = Double(length)
        let levels = Double(knobCount - 1)
        return QuantizeCodec.addingFloatRounding(max(0, size - 2) / (2 * levels * levels), squares: size)
    }

    private var knobCount: Int { 1 << bits }

    private func byteCount(of floats: Int) -> Int { 4 * knobCount + (bits * floats + 7) / 8 }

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
        for start in stride(from: 0, to: count, by: length) {
            let size = min(length, count - start)
            unsafe fitter.fit(knobs.pointer, to: x + start, count: size, roundsToNearest: isNearest)
            unsafe out.copyMemory(from: knobs.pointer, byteCount: 4 * knobCount)
            unsafe KnobTable(knobs.pointer, bits: bits).encode(
                x + start, count: size, draws: isNearest ? nil : draws.pointer + start, into: out + 4 * knobCount)
            unsafe out += byteCount(of: size)
        }
    }

    func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try decode(bytes, scale: nil, into: &vector)
    }

    func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try decode(bytes, scale: scale, into: &vector)
    }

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
        let knobs = unsafe UnsafeMutableBufferPointer(start: knobs.pointer, count: knobCount)
        let table = unsafe KnobTable(self.knobs.pointer, bits: bits)
        var offset = QuantizeCodec.headerBytes
        for start in stride(from: 0, to: count, by: length) {
            let size = min(length, count - start)
            unsafe UnsafeMutableRawPointer(self.knobs.pointer).copyMemory(
                from: bytes + offset, byteCount: 4 * knobCount)
            if let k = unsafe knobs.firstIndex(where: { !$0.isFinite }) {
                throw .corrupt(byte: offset + 4 * k, found: "\(unsafe knobs[k])", expected: "a finite knob")
            }
            let codes = unsafe bytes + offset + 4 * knobCount
            offset += byteCount(of: size)
            guard unsafe table.decode(codes, count: size, scale: scale, into: target + start) else {
                throw .corrupt(byte: offset - 1, found: "set bits", expected: "zeros after the last code")
            }
        }
    }
}
