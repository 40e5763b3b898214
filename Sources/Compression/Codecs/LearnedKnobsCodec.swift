// Rounds floats to values that are fitted to each bucket (section 3.1.1 of the book). Only one thread at a time uses an
// instance.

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
    private static let sweeps = 8

    let count: Int
    let bits: Int
    /// Floats in a bucket; 0 for the whole vector.
    let bucket: Int
    private let rounding: Rounding
    private let header: CodecHeader
    /// The floats in a full bucket, at least 1.
    private let length: Int
    private var knobs: [Float]
    private let draws: PageBuffer<Float>
    private let sorted: PageBuffer<Float>

    init(count: Int, bits: Int, bucket: Int, rounding: Rounding) throws(InputError) {
        self.count = count
        self.bits = bits
        self.bucket = bucket
        self.rounding = rounding
        header = CodecHeader(of: QuantizeCodec.facts, setting: UInt16(256 + bits), count: count)
        let length = max(1, bucket == 0 ? count : min(bucket, count))
        self.length = length
        knobs = [Float](repeating: 0, count: 1 << bits)
        draws = try PageBuffer(count: count)
        sorted = try PageBuffer(count: length)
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
        let levels = Double(knobs.count - 1)
        return QuantizeCodec.addingFloatRounding(max(0, size - 2) / (2 * levels * levels), squares: size)
    }

    private func byteCount(of floats: Int) -> Int { 4 * knobs.count + (bits * floats + 7) / 8 }

    func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError) -> Int {
        try check(vector, bytes)
        for j in vector.indices where !vector[j].isFinite { throw .notFinite(in: vector, from: j) }
        header.write(into: &bytes)
        bytes.storeBytes(of: UInt32(bucket).littleEndian, toByteOffset: CodecHeader.byteCount, as: UInt32.self)
        var uniform = unsafe MutableSpan(_unsafeStart: draws.pointer, count: count)
        if rounding == .stochastic { draw.fillUniform(&uniform) }
        var offset = QuantizeCodec.headerBytes
        for start in stride(from: 0, to: count, by: length) {
            let range = start..<min(count, start + length)
            var values = unsafe MutableSpan(_unsafeStart: sorted.pointer, count: range.count)
            for j in range { values[j - start] = vector[j] }
            Self.sort(&values)
            learn(from: values.span)
            for knob in knobs {
                bytes.storeBytes(of: knob.bitPattern.littleEndian, toByteOffset: offset, as: UInt32.self)
                offset += 4
            }
            var word = 0
            var filled = 0
            for j in range {
                let below = max(0, Self.leading(knobs.count - 1) { knobs[$0] <= vector[j] } - 1)
                let low = Double(knobs[below])
                let high = Double(knobs[below + 1])
                let above = high > low ? (Double(vector[j]) - low) / (high - low) : 0
                let isUp = rounding == .nearest ? above >= 0.5 : Double(uniform[j]) < above
                word |= (isUp ? below + 1 : below) << filled
                filled += bits
                while filled >= 8 || j == range.upperBound - 1 && filled > 0 {
                    bytes.storeBytes(of: UInt8(truncatingIfNeeded: word), toByteOffset: offset, as: UInt8.self)
                    word = word >> 8
                    filled = filled - 8
                    offset = offset + 1
                }
            }
        }
        return offset
    }

    /// Fits `knobs` to the floats of a bucket, which must be sorted in ascending order.
    private func learn(from x: Span<Float>) {
        let low = Double(x[0])
        let high = Double(x[x.count - 1])
        let last = knobs.count - 1
        for k in 0..<last { knobs[k] = Float(low + (high - low) * Double(k) / Double(last)) }
        knobs[last] = x[x.count - 1]
        for _ in 0..<Self.sweeps {
            if rounding == .nearest { moveToMeans(x) } else { moveToQuantiles(x) }
        }
    }

    /// Moves each inner knob (quantization value) so that the variance of stochastic rounding is smallest.
    ///
    /// Let a and b be the neighbouring knobs, and consider the floats x between them. The best position is a quantile:
    /// the number of these floats below it is the sum of (b - x) / (b - a).
    private func moveToQuantiles(_ x: Span<Float>) {
        for k in 1..<knobs.count - 1 {
            let a = knobs[k - 1]
            let b = knobs[k + 1]
            let first = Self.leading(x.count) { x[$0] <= a }
            let end = Self.leading(x.count) { x[$0] < b }
            guard first < end else { continue }
            var sum = 0.0
            for j in first..<end { sum += Double(b) - Double(x[j]) }
            let place = Int((sum / (Double(b) - Double(a))).rounded(.up))
            knobs[k] = x[min(end - 1, first + max(0, place - 1))]
        }
    }

    /// Moves each knob to the mean of the floats that are nearest to it.
    private func moveToMeans(_ x: Span<Float>) {
        var next = 0
        for k in knobs.indices {
            let border = k + 1 < knobs.count ? (Double(knobs[k]) + Double(knobs[k + 1])) / 2 : .infinity
            var sum = 0.0
            var members = 0
            while next < x.count, Double(x[next]) < border {
                sum = sum + Double(x[next])
                members = members + 1
                next = next + 1
            }
            if members > 0 { knobs[k] = Float(sum / Double(members)) }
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
        var offset = QuantizeCodec.headerBytes
        for start in stride(from: 0, to: count, by: length) {
            for k in knobs.indices {
                knobs[k] = Float(bitPattern: bytes.littleEndian(at: offset, as: UInt32.self))
                guard knobs[k].isFinite else {
                    throw .corrupt(byte: offset, found: "\(knobs[k])", expected: "a finite knob")
                }
                offset += 4
            }
            var word = 0
            var filled = 0
            for j in start..<min(count, start + length) {
                if filled < bits {
                    word |= Int(bytes.littleEndian(at: offset, as: UInt8.self)) << filled
                    filled += 8
                    offset += 1
                }
                let value = knobs[word & (knobs.count - 1)]
                if let scale { vector[j] += scale * value } else { vector[j] = value }
                word >>= bits
                filled -= bits
            }
            guard word == 0 else {
                throw .corrupt(byte: offset - 1, found: "set bits", expected: "zeros after the last code")
            }
        }
    }

    /// Returns the number of indices in 0..<count for which `holds` is true. `holds` must be true up to some index, and
    /// false from there on.
    private static func leading(_ count: Int, where holds: (Int) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if holds(middle) { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Heapsort, because the standard library's sort allocates.
    private static func sort(_ x: inout MutableSpan<Float>) {
        var start = x.count / 2
        var end = x.count
        while end > 1 {
            if start > 0 {
                start -= 1
            } else {
                end -= 1
                x.swapAt(0, end)
            }
            var root = start
            while 2 * root + 1 < end {
                var child = 2 * root + 1
                if child + 1 < end && x[child] < x[child + 1] { child += 1 }
                if x[root] >= x[child] { break }
                x.swapAt(root, child)
                root = child
            }
        }
    }
}
