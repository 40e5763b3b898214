// Compresses vectors to 8-bit floats. Only one thread at a time uses an instance. The code here computes the scales,
// pads the end of a vector, and chooses between the AVX2 and AVX-512 kernels.

internal import CPlatformShims
package import Kernels
package import Platform

#if arch(x86_64)
    internal import KernelsAVX512
#endif

/// A format of 8-bit floats (Micikevicius et al. 2022): a sign, an exponent and a fraction, from the highest bit down.
package enum Float8Format: String, Sendable, CaseIterable {
    /// Four bits of exponent with the bias 7. It has no infinity, and 0x7F and 0xFF are NaN.
    case e4m3
    /// Five bits of exponent with the bias 15: the upper byte of a float16.
    case e5m2

    package var fractionBits: Int { self == .e4m3 ? 3 : 2 }
    /// The smallest positive number, which is also the step between subnormal numbers.
    package var smallest: Float { self == .e4m3 ? 0x1p-9 : 0x1p-16 }
    package var largest: Float { self == .e4m3 ? 448 : 57_344 }

    /// The scale that maps a finite magnitude to `largest`. It is at least 2^-126, so that its inverse is finite.
    package func scale(forMagnitude magnitude: Float) -> Float {
        let scale = max(magnitude / largest, .leastNormalMagnitude)
        return isValid(scale: scale) ? scale : scale.nextDown
    }

    func isValid(scale: Float) -> Bool { scale >= .leastNormalMagnitude && (scale * largest).isFinite }
    /// Whether the byte is neither an infinity nor a NaN. 0x7E and 0x7B are the codes of `largest`.
    func isFinite(_ byte: UInt8) -> Bool { byte & 0x7F <= (self == .e4m3 ? 0x7E : 0x7B) }
}

/// Rounds floats to a `Float8Format`. Each bucket is encoded as its scale, a float32, and a byte for each float.
/// Without scales there are only the bytes.
@safe package struct Float8Coder: ~Copyable {
    package var count: Int
    package let format: Float8Format
    package let scaling: Scaling
    /// The kernels convert this many floats at a time.
    package static let group = 32

    /// Which floats share a scale.
    package enum Scaling: Sendable, Equatable {
        /// Buckets of this many floats, which must be a multiple of `group`.
        case bucket(Int)
        /// The whole vector is one bucket.
        case whole
        /// There is no scale.
        case unscaled
    }

    private let instructions: InstructionSet
    private let randomState: UnsafeMutablePointer<UInt64>
    /// Workspace for an incomplete group.
    private let floats: UnsafeMutablePointer<Float>
    private let bytes: UnsafeMutablePointer<UInt8>

    package init(_ format: Float8Format, count: Int, scaling: Scaling, instructions: InstructionSet) {
        precondition(count >= 0, "\(count) floats")
        if case .bucket(let size) = scaling { precondition(size > 0 && size % Self.group == 0, "a bucket of \(size)") }
        self.count = count
        self.format = format
        self.scaling = scaling
        self.instructions = instructions
        unsafe randomState = .allocate(capacity: 4)
        unsafe floats = .allocate(capacity: Self.group)
        unsafe bytes = .allocate(capacity: Self.group)
    }

    deinit {
        unsafe randomState.deallocate()
        unsafe floats.deallocate()
        unsafe bytes.deallocate()
    }

    /// The number of floats in a full bucket. Without scales there are no buckets, but `encode` still works on pieces
    /// of this size, so that a piece stays in the cache between the two passes over it.
    package var bucket: Int {
        switch scaling {
        case .bucket(let size): size
        case .whole: max(1, count)
        case .unscaled: 512
        }
    }

    /// The number of encoded bytes.
    package var encodedBytes: Int { count + (scaling == .unscaled ? 0 : 4 * ((count + bucket - 1) / bucket)) }

    // MARK: Encoding

    /// Encodes `count` floats into `encodedBytes` bytes. Returns false if a float is not finite.
    ///
    /// - `draws`: random bits for stochastic rounding; nil to round to nearest.
    package func encode(_ x: UnsafePointer<Float>, draws: DrawBits?, into out: UnsafeMutableRawPointer) -> Bool {
        unsafe draws?.store(to: randomState)
        let state = unsafe draws == nil ? nil : UnsafePointer(randomState)
        var out = unsafe out
        for start in stride(from: 0, to: count, by: bucket) {
            let size = min(bucket, count - start)
            let (groups, rest) = size.quotientAndRemainder(dividingBy: Self.group)
            let inGroups = size - rest
            var largest = unsafe largestPattern(x + start, groups)
            if rest > 0 {
                for i in 0..<Self.group { unsafe floats[i] = i < rest ? x[start + inGroups + i] : 0 }
                largest = unsafe max(largest, largestPattern(floats, 1))
            }
            guard largest < Float.infinity.bitPattern else { return false }
            var inverseScale: Float = 1
            if scaling != .unscaled {
                let scale = format.scale(forMagnitude: Float(bitPattern: largest))
                unsafe out.storeBytes(of: scale, as: Float.self)
                unsafe out += 4
                inverseScale = 1 / scale
            }
            unsafe narrow(x + start, groups, inverseScale, state, start: start, into: out)
            if rest > 0 {
                unsafe narrow(floats, 1, inverseScale, state, start: start + inGroups, into: bytes)
                unsafe (out + inGroups).copyMemory(from: bytes, byteCount: rest)
            }
            unsafe out += size
        }
        return true
    }

    /// The largest magnitude of `groups` groups of floats, as a bit pattern.
    private func largestPattern(_ x: UnsafePointer<Float>, _ groups: Int) -> UInt32 {
        #if arch(x86_64)
            if instructions == .avx512 { return unsafe KernelsAVX512.wideLargestPattern(x, pairs: groups) }
        #endif
        return unsafe wideLargestPattern(x, pairs: groups)
    }

    /// Converts `groups` groups of floats, times `factor`, to bytes. `draw` is nil to round to nearest. Otherwise
    /// `start`, the index of x[0] in the whole vector, selects the random bits: a block of them serves 8 floats.
    private func narrow(
        _ x: UnsafePointer<Float>, _ groups: Int, _ factor: Float, _ draw: UnsafePointer<UInt64>?, start: Int,
        into out: UnsafeMutableRawPointer
    ) {
        let e5m2 = format == .e5m2
        let block = UInt64(start / 8)
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideFloat8s(
                    e5m2: e5m2, x, pairs: groups, factor: factor, draw: draw, block: block, into: out)
            }
        #endif
        unsafe wideFloat8s(e5m2: e5m2, x, pairs: groups, factor: factor, draw: draw, block: block, into: out)
    }

    // MARK: Decoding

    /// An invalid part of a message, with its byte offset.
    package enum Damage: Sendable {
        case scale(at: Int)
        case notFinite(at: Int)
    }

    /// Decodes `count` floats into y, or adds them times `multiplier`. Returns the first invalid part of the message,
    /// if any.
    ///
    /// The `encodedBytes` input bytes may have any content. Large vectors are written with non-temporal stores.
    package func decode(
        _ from: UnsafeRawPointer, adding: Bool, scale multiplier: Float, into y: UnsafeMutablePointer<Float>
    ) -> Damage? {
        let streaming = !adding && count >= StreamingStore.leastCount && UInt(bitPattern: y) % 16 == 0
        defer { if streaming { relaxed_store_fence() } }
        var offset = 0
        for start in stride(from: 0, to: count, by: bucket) {
            let size = min(bucket, count - start)
            let (groups, rest) = size.quotientAndRemainder(dividingBy: Self.group)
            let inGroups = size - rest
            var scale: Float = 1
            if scaling != .unscaled {
                scale = unsafe from.loadUnaligned(fromByteOffset: offset, as: Float.self)
                guard format.isValid(scale: scale) else { return .scale(at: offset) }
                offset += 4
            }
            let codes = unsafe (from + offset).assumingMemoryBound(to: UInt8.self)
            var areFinite = unsafe widen(
                codes, groups, scale, streaming: streaming, adding: adding, multiplier, y + start)
            if rest > 0, areFinite {
                for i in 0..<Self.group { unsafe bytes[i] = i < rest ? codes[inGroups + i] : 0 }
                areFinite = unsafe widen(bytes, 1, scale, streaming: false, adding: false, 1, floats)
                let tail = unsafe y + start + inGroups
                for i in 0..<rest { unsafe tail[i] = adding ? tail[i].addingProduct(floats[i], multiplier) : floats[i] }
            }
            if !areFinite, let i = (0..<size).first(where: { unsafe !format.isFinite(codes[$0]) }) {
                return .notFinite(at: offset + i)
            }
            offset += size
        }
        return nil
    }

    /// Converts `groups` groups of bytes to floats, times `scale`. Returns whether all are finite.
    private func widen(
        _ from: UnsafeRawPointer, _ groups: Int, _ scale: Float, streaming: Bool, adding: Bool, _ multiplier: Float,
        _ y: UnsafeMutablePointer<Float>
    ) -> Bool {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideFloatsOfFloat8s(
                    e5m2: format == .e5m2, from, pairs: groups, unit: scale, streaming: streaming, adding: adding,
                    scale: multiplier, into: y)
            }
        #endif
        return unsafe wideFloatsOfFloat8s(
            e5m2: format == .e5m2, from, pairs: groups, unit: scale, streaming: streaming, adding: adding,
            scale: multiplier, into: y)
    }
}
