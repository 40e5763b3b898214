// Compresses vectors with natural compression. Only one thread at a time uses an instance. The code here chooses
// between the AVX2 and AVX-512 kernels, and encodes the floats that do not fill a whole block.

internal import CPlatformShims
package import Kernels
package import Platform

#if arch(x86_64)
    internal import KernelsAVX512
#endif

/// Rounds floats at random to powers of two, without bias, and packs sign and exponent into 9 bits.
///
/// The message begins with blocks of 512 floats, 576 bytes each: 512 exponents and then 512 signs, both in an order
/// that suits SIMD (see Compression/FORMAT.md). The remaining floats follow with one byte for each exponent, and then
/// their signs, eight per byte, the first one lowest, padded with zeros. In total, n floats take n + ceil(n / 8) bytes.
///
/// Exponent 0 means zero, and e in 1 ... 254 means 2^(e - 127). Exponent 255 would be too large for a float, and means
/// the largest float. Powers of two below 2^-126 cannot be represented. A vector that contains such small floats, and
/// none above 2^104, is therefore multiplied by 2^23 before encoding. That makes every nonzero float normal, and none
/// exceeds 2^127.
@safe package struct NaturalCoder: ~Copyable {
    package var count: Int
    private let instructions: InstructionSet
    private let randomState: UnsafeMutablePointer<UInt64>
    /// The bit pattern of the largest magnitude, and one less than that of the smallest nonzero magnitude. Subtracting
    /// 1 makes a zero wrap around, so that it is never the minimum.
    private let extremes: UnsafeMutablePointer<UInt32>
    /// Workspace for one block, multiplied by 2^23.
    private let scaled: UnsafeMutablePointer<Float>
    private static let bytesPerBlock = 576
    private static let floatsPerBlock = 512

    package init(count: Int, instructions: InstructionSet = .best) {
        precondition(count >= 0, "\(count) floats")
        self.count = count
        self.instructions = instructions
        unsafe randomState = .allocate(capacity: 4)
        unsafe extremes = .allocate(capacity: 2)
        unsafe scaled = .allocate(capacity: Self.floatsPerBlock)
    }

    deinit {
        unsafe randomState.deallocate()
        unsafe extremes.deallocate()
        unsafe scaled.deallocate()
    }

    /// The number of encoded bytes.
    package var encodedBytes: Int { count + (count + 7) / 8 }

    private var blocks: Int { count / Self.floatsPerBlock }

    /// The result of an encoding.
    package enum Outcome: Sendable {
        /// The floats were encoded unchanged (`plain`), or multiplied by 2^23 first (`scaled`).
        case plain, scaled
        case notFinite
    }

    // MARK: Encoding

    /// Encodes `count` floats into `encodedBytes` bytes.
    package func encode(_ x: UnsafePointer<Float>, draws: DrawBits, into out: UnsafeMutableRawPointer) -> Outcome {
        unsafe draws.store(to: randomState)
        unsafe extremes[0] = 0
        unsafe extremes[1] = .max
        unsafe encodeBlocks(x, blocks, first: 0, out)
        unsafe encodeRest(x, draws, factor: 1, out)
        let largest = unsafe extremes[0]
        let smallestMinusOne = unsafe extremes[1]
        guard largest < Float.infinity.bitPattern else { return .notFinite }
        let hasSubnormals = smallestMinusOne < Float.leastNormalMagnitude.bitPattern - 1
        guard hasSubnormals && largest <= Float(0x1p104).bitPattern else { return .plain }
        for n in 0..<blocks {
            let start = n * Self.floatsPerBlock
            for i in 0..<Self.floatsPerBlock { unsafe scaled[i] = x[start + i] * 0x1p23 }
            unsafe encodeBlocks(scaled, 1, first: n, out + n * Self.bytesPerBlock)
        }
        unsafe encodeRest(x, draws, factor: 0x1p23, out)
        return .scaled
    }

    private func encodeBlocks(_ x: UnsafePointer<Float>, _ blocks: Int, first: Int, _ out: UnsafeMutableRawPointer) {
        // A block of 128 random bits serves 4 floats.
        let randomBlock = UInt64(first * Self.floatsPerBlock / 4)
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideNaturalEncode(
                    x, blocks: blocks, draw: randomState, block: randomBlock, extremes: extremes, into: out)
            }
        #endif
        unsafe wideNaturalEncode(
            x, blocks: blocks, draw: randomState, block: randomBlock, extremes: extremes, into: out)
    }

    /// Encodes the floats after the last whole block, times `factor`, one at a time.
    private func encodeRest(_ x: UnsafePointer<Float>, _ draws: DrawBits, factor: Float, _ out: UnsafeMutableRawPointer)
    {
        let start = blocks * Self.floatsPerBlock
        let exponents = unsafe out + blocks * Self.bytesPerBlock
        let signs = unsafe exponents + (count - start)
        for i in stride(from: start, to: count, by: 8) {
            var signByte: UInt8 = 0
            for j in i..<min(i + 8, count) {
                let bits = unsafe (x[j] * factor).bitPattern
                let magnitude = bits & 0x7FFF_FFFF
                unsafe extremes[0] = max(extremes[0], magnitude)
                unsafe extremes[1] = min(extremes[1], magnitude &- 1)
                let drawn = draws.block(UInt64(j / 4))[j % 4]
                // Adding 23 random bits carries into the exponent with a probability that equals the fraction.
                let exponent = UInt8(truncatingIfNeeded: (magnitude &+ (drawn >> 9)) >> 23)
                unsafe exponents.storeBytes(of: exponent, toByteOffset: j - start, as: UInt8.self)
                signByte |= UInt8(bits >> 31) << UInt8(j - i)
            }
            unsafe signs.storeBytes(of: signByte, toByteOffset: (i - start) / 8, as: UInt8.self)
        }
    }

    // MARK: Decoding

    /// Decodes `count` floats into y, or adds them times `scale`. Returns false if the padding of the last byte is not
    /// zero.
    ///
    /// The `encodedBytes` input bytes may have any content. Large vectors are written with non-temporal stores.
    package func decode(
        _ bytes: UnsafeRawPointer, isScaled: Bool, adding: Bool, scale: Float, into y: UnsafeMutablePointer<Float>
    ) -> Bool {
        let start = blocks * Self.floatsPerBlock
        let factor: Float = isScaled ? 0x1p-23 : 1
        let exponents = unsafe bytes + blocks * Self.bytesPerBlock
        let signs = unsafe exponents + (count - start)
        let signsInLastByte = (count - start) % 8
        if signsInLastByte > 0 {
            let lastByte = unsafe signs.load(fromByteOffset: (count - start) / 8, as: UInt8.self)
            guard lastByte >> UInt8(signsInLastByte) == 0 else { return false }
        }
        let streaming = !adding && count >= StreamingStore.leastCount && UInt(bitPattern: y) % 16 == 0
        unsafe decodeBlocks(bytes, factor, streaming, adding, scale, y)
        if streaming { relaxed_store_fence() }
        for j in start..<count {
            let exponent = unsafe UInt32(exponents.load(fromByteOffset: j - start, as: UInt8.self))
            let signByte = unsafe UInt32(signs.load(fromByteOffset: (j - start) / 8, as: UInt8.self))
            let magnitude = min(exponent << 23, Float.greatestFiniteMagnitude.bitPattern)
            let sign = (signByte >> UInt32((j - start) % 8)) << 31
            let value = Float(bitPattern: magnitude | sign) * factor
            unsafe y[j] = adding ? y[j].addingProduct(value, scale) : value
        }
        return true
    }

    private func decodeBlocks(
        _ bytes: UnsafeRawPointer, _ factor: Float, _ streaming: Bool, _ adding: Bool, _ scale: Float,
        _ y: UnsafeMutablePointer<Float>
    ) {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideNaturalDecode(
                    bytes, blocks: blocks, factor: factor, streaming: streaming, adding: adding, scale: scale, into: y)
            }
        #endif
        unsafe wideNaturalDecode(
            bytes, blocks: blocks, factor: factor, streaming: streaming, adding: adding, scale: scale, into: y)
    }
}
