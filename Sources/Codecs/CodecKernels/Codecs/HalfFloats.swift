// Encodes vectors as 16-bit floats. Only one thread at a time uses an instance. The SIMD kernels convert 32 floats at a
// time; the code here handles overflow and the floats that are left over.

internal import CPlatformShims
package import Kernels
package import Platform

#if arch(x86_64)
    internal import KernelsAVX512
#endif

/// Encodes vectors of one length as 16-bit floats, little-endian. Each vector has a common power of two as its scale.
@safe package struct HalfFloats: ~Copyable {
    /// The smallest exponent of a float16 vector. This power of two and its inverse are normal float32 numbers.
    package static let smallestExponent = -126
    /// A float16 vector is scaled up if all its magnitudes are below this. Otherwise float16 resolves at least 2^-16 of
    /// the largest one.
    private static let smallestUnscaled: Float = 0x1p-8

    package let format: HalfFormat
    package var count: Int
    /// The scale leaves room for this many times the largest float, so that sums of messages fit the format.
    package var headroom: Float = 1
    private let instructions: InstructionSet
    private let randomState: UnsafeMutablePointer<UInt64>

    package init(_ format: HalfFormat, count: Int, instructions: InstructionSet = .best) {
        self.format = format
        self.count = count
        self.instructions = instructions
        unsafe randomState = .allocate(capacity: 4)
    }

    deinit { unsafe randomState.deallocate() }

    /// Rounds `count` floats to 16-bit floats times 2^exponent and returns the exponent. It is 0 unless the floats are
    /// too large or too small for float16. Returns nil if a float is not finite.
    ///
    /// Floats beyond the format's largest number become that number. For bfloat16 it is within 1/128 of the largest
    /// float32.
    ///
    /// - `draws`: random bits for unbiased rounding, or nil to round to nearest, ties to even.
    package func encode(_ x: UnsafePointer<Float>, draws: DrawBits?, into out: UnsafeMutableRawPointer) -> Int? {
        let random = unsafe stored(draws)
        // Unless the vector is small, try the exponent 0 first. That saves a search for the largest magnitude.
        let smallMagnitude = unsafe magnitudeIfSmall(x)
        let firstExponent = smallMagnitude.map { self.exponent(forMagnitude: $0) } ?? 0
        if unsafe convert(x, random, exponent: firstExponent, clamped: false, out) { return firstExponent }
        guard unsafe firstNonFinite(x, count: count) == count else { return nil }
        let exponent = unsafe self.exponent(forMagnitude: largestMagnitude(x, count: count))
        if unsafe !convert(x, random, exponent: exponent, clamped: false, out) {
            // Some floats are still out of range.
            _ = unsafe convert(x, random, exponent: exponent, clamped: true, out)
        }
        return exponent
    }

    /// Like `encode`, with the exponent 0. Returns whether all floats were in range.
    package func encodeUnscaled(_ x: UnsafePointer<Float>, draws: DrawBits?, into out: UnsafeMutableRawPointer) -> Bool
    {
        unsafe convert(x, stored(draws), exponent: 0, clamped: false, out)
    }

    /// The exponent for a vector whose largest magnitude is `x`. A small one is scaled to at least 1/2 and below 1.
    package func exponent(forMagnitude x: Float) -> Int {
        guard format == .fp16 && x < Self.smallestUnscaled else {
            return format.exponent(forMagnitude: min(x * headroom, .greatestFiniteMagnitude))
        }
        return x == 0 ? Self.smallestExponent : max(Self.smallestExponent, Int(x.exponent) + 1)
    }

    /// Stores the random state in the form that the kernels read, and returns its address.
    private func stored(_ draws: DrawBits?) -> UnsafePointer<UInt64>? {
        guard let draws else { return nil }
        unsafe draws.store(to: randomState)
        return unsafe UnsafePointer(randomState)
    }

    /// The largest magnitude if the vector must be scaled up, otherwise nil. The search takes 256 floats at a time, so
    /// for other vectors it usually ends after the first piece.
    private func magnitudeIfSmall(_ x: UnsafePointer<Float>) -> Float? {
        guard format == .fp16 else { return nil }
        var largest: Float = 0
        for start in stride(from: 0, to: count, by: 256) {
            let largestOfPiece = unsafe largestMagnitude(x + start, count: min(256, count - start))
            guard largestOfPiece < Self.smallestUnscaled else { return nil }
            largest = max(largest, largestOfPiece)
        }
        return largest
    }

    /// Encodes the vector with the given exponent. Returns whether all floats were in range. If `clamped`, floats
    /// beyond the format's largest number become that number, and no headroom is left.
    private func convert(
        _ x: UnsafePointer<Float>, _ draw: UnsafePointer<UInt64>?, exponent: Int, clamped: Bool,
        _ out: UnsafeMutableRawPointer
    ) -> Bool {
        let power = Float(sign: .plus, exponent: exponent, significand: 1)
        let largest = format.largest * power / (clamped ? 1 : headroom)
        // With nearest rounding, numbers up to half a step above the format's largest number still round down to it.
        // `ulp` is the step at that number.
        let ulp: Float = format == .fp16 ? 32 : 0x1p120
        let allowsHalfStep = unsafe draw == nil && headroom == 1
        let limit = allowsHalfStep ? (largest + ulp / 2 * power).nextDown : largest
        // The kernel reads whole groups of 32 floats in place. The rest, or all floats if they must be clamped, go
        // through a padded copy.
        let directCount = clamped ? 0 : count / 32 * 32
        var fits = true
        if directCount > 0 { fits = unsafe narrow(x, directCount / 32, 1 / power, limit.bitPattern, draw, 0, out) }
        for start in stride(from: directCount, to: count, by: 32) {
            let size = min(32, count - start)
            var piece = InlineArray<32, Float>(repeating: 0)
            for i in 0..<size {
                let value = unsafe x[start + i]
                piece[i] = clamped ? max(-largest, min(largest, value)) : value
            }
            var halves = InlineArray<32, UInt16>(repeating: 0)
            let pieceSpan = piece.span
            var halvesSpan = halves.mutableSpan
            unsafe pieceSpan.withUnsafeBufferPointer { source in
                unsafe halvesSpan.withUnsafeMutableBytes { target in
                    let pieceFits = unsafe narrow(
                        source.baseAddress!, 1, 1 / power, limit.bitPattern, draw, UInt64(start / 8),
                        target.baseAddress!)
                    fits = fits && pieceFits
                    unsafe (out + 2 * start).copyMemory(from: target.baseAddress!, byteCount: 2 * size)
                }
            }
        }
        return fits
    }

    /// Decodes the numbers, multiplies them by 2^exponent, and writes them to y or adds them times `scale`. Returns the
    /// index of the first one that is not finite, if any.
    package func decode(
        _ bytes: UnsafeRawPointer, exponent: Int, adding: Bool, scale: Float, into y: UnsafeMutablePointer<Float>
    ) -> Int? {
        let power = Float(sign: .plus, exponent: exponent, significand: 1)
        let streaming = !adding && count >= StreamingStore.leastCount && UInt(bitPattern: y) % 16 == 0
        let directCount = count / 16 * 16
        var isFinite = true
        if directCount > 0 { isFinite = unsafe widen(bytes, directCount / 16, power, streaming, adding, scale, y) }
        if streaming { relaxed_store_fence() }
        // The kernel takes rows of 16 floats, so the rest goes through a padded copy.
        if directCount < count {
            var halves = InlineArray<16, UInt16>(repeating: 0)
            var piece = InlineArray<16, Float>(repeating: 0)
            for i in directCount..<count {
                halves[i - directCount] = unsafe bytes.loadUnaligned(fromByteOffset: 2 * i, as: UInt16.self)
                piece[i - directCount] = unsafe y[i]
            }
            let halvesSpan = halves.span
            var pieceSpan = piece.mutableSpan
            unsafe halvesSpan.withUnsafeBytes { source in
                unsafe pieceSpan.withUnsafeMutableBufferPointer { target in
                    let ok = unsafe widen(source.baseAddress!, 1, power, false, adding, scale, target.baseAddress!)
                    isFinite = isFinite && ok
                    unsafe (y + directCount).update(from: target.baseAddress!, count: count - directCount)
                }
            }
        }
        guard !isFinite else { return nil }
        let infinity: UInt16 = format == .fp16 ? 0x7C00 : 0x7F80
        return (0..<count).first {
            unsafe bytes.loadUnaligned(fromByteOffset: 2 * $0, as: UInt16.self) & 0x7FFF >= infinity
        }
    }

    /// Converts 32 * `pairs` floats, times `scale`, to 16 bits. Returns whether all magnitudes were within the bit
    /// pattern `limit`. `block` is the first block of random bits to use, and each serves 8 floats.
    private func narrow(
        _ x: UnsafePointer<Float>, _ pairs: Int, _ scale: Float, _ limit: UInt32, _ draw: UnsafePointer<UInt64>?,
        _ block: UInt64, _ out: UnsafeMutableRawPointer
    ) -> Bool {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideHalves(
                    bf16: format == .bf16, x, pairs: pairs, scale: scale, limit: limit, draw: draw, block: block,
                    into: out)
            }
        #endif
        return unsafe wideHalves(
            bf16: format == .bf16, x, pairs: pairs, scale: scale, limit: limit, draw: draw, block: block, into: out)
    }

    /// Converts 16 * `rows` 16-bit floats to float32, times `unit`. Returns whether all are finite.
    private func widen(
        _ from: UnsafeRawPointer, _ rows: Int, _ unit: Float, _ streaming: Bool, _ adding: Bool, _ scale: Float,
        _ y: UnsafeMutablePointer<Float>
    ) -> Bool {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideFloats(
                    bf16: format == .bf16, from, rows: rows, unit: unit, streaming: streaming, adding: adding,
                    scale: scale, into: y)
            }
        #endif
        return unsafe wideFloats(
            bf16: format == .bf16, from, rows: rows, unit: unit, streaming: streaming, adding: adding, scale: scale,
            into: y)
    }
}
