// Compresses vectors to a block format. Only one thread at a time uses an instance. The code here pads the last bucket,
// locates damage in a message, and chooses between the AVX2 and AVX-512 kernels.

internal import CPlatformShims
package import Kernels
package import Platform

#if arch(x86_64)
    internal import KernelsAVX512
#endif

/// Rounds floats to a `BlockFormat`, such as MXFP4. The vector is cut into buckets. Each is encoded as its scale and
/// one code per float, padded with zeros to a whole byte. A code decodes to its level in the format times the scale.
@safe package struct BlockCoder: ~Copyable {
    package var count: Int
    package let format: BlockFormat
    /// The number of floats in a full bucket, a multiple of `group`.
    package let bucket: Int
    /// For MXFP4 and MXFP8, whether to round the scale up, so that nothing is clipped. The specification rounds down.
    package let roundsScaleUp: Bool
    package let isStochastic: Bool
    /// The kernels convert this many floats at a time.
    package static let group = 32

    private let instructions: InstructionSet
    /// The format's constants (see `BlockTable`), and the kernels' workspace for the scales of a batch of buckets.
    private let table, work: UnsafeMutablePointer<Float>
    private let randomState: UnsafeMutablePointer<UInt64>
    /// Workspace for an incomplete bucket.
    private let floats: UnsafeMutablePointer<Float>
    private let bytes: UnsafeMutablePointer<UInt8>

    package init(
        _ format: BlockFormat, count: Int, bucket: Int, roundsScaleUp: Bool, isStochastic: Bool,
        instructions: InstructionSet
    ) {
        precondition(count >= 0 && bucket > 0 && bucket % Self.group == 0, "\(count) floats in buckets of \(bucket)")
        self.count = count
        self.format = format
        self.bucket = bucket
        self.roundsScaleUp = roundsScaleUp
        self.isStochastic = isStochastic
        self.instructions = instructions
        unsafe table = .allocate(capacity: BlockTable.count)
        unsafe table.initialize(from: format.table(stochastic: isStochastic), count: BlockTable.count)
        unsafe work = .allocate(capacity: 2 * bucketsPerBatch)
        unsafe randomState = .allocate(capacity: 4)
        unsafe floats = .allocate(capacity: bucket)
        unsafe bytes = .allocate(capacity: format.scaleBytes + bucket)
    }

    deinit {
        unsafe table.deallocate()
        unsafe work.deallocate()
        unsafe randomState.deallocate()
        unsafe floats.deallocate()
        unsafe bytes.deallocate()
    }

    /// The number of encoded bytes.
    package var encodedBytes: Int { encodedBytes(of: count) }

    private func encodedBytes(of count: Int) -> Int {
        (count + bucket - 1) / bucket * format.scaleBytes + (count * format.bits + 7) / 8
    }

    /// Whether the upper half of the last byte is padding.
    private var endsInHalfByte: Bool { count * format.bits % 8 != 0 }

    private func padded(_ count: Int) -> Int { (count + Self.group - 1) / Self.group * Self.group }

    // MARK: Encoding

    /// Encodes `count` floats into `encodedBytes` bytes. Returns false if a float is not finite.
    ///
    /// - `draws`: random bits; nil if and only if the coder rounds to nearest.
    package func encode(_ x: UnsafePointer<Float>, draws: DrawBits?, into out: UnsafeMutableRawPointer) -> Bool {
        precondition((draws != nil) == isStochastic, "random bits that do not suit the rounding")
        unsafe draws?.store(to: randomState)
        let (buckets, rest) = count.quotientAndRemainder(dividingBy: bucket)
        guard unsafe encodeBuckets(x, buckets: buckets, size: bucket, start: 0, into: out) else { return false }
        guard rest > 0 else { return true }
        let start = count - rest
        for i in 0..<padded(rest) { unsafe floats[i] = i < rest ? x[start + i] : 0 }
        guard unsafe encodeBuckets(floats, buckets: 1, size: padded(rest), start: start, into: bytes) else {
            return false
        }
        if endsInHalfByte { unsafe bytes[encodedBytes(of: rest) - 1] &= 0x0F }
        unsafe (out + encodedBytes(of: start)).copyMemory(from: bytes, byteCount: encodedBytes(of: rest))
        return true
    }

    /// The scale of a bucket whose largest magnitude is the finite `magnitude`. Too slow for hot loops.
    package func scale(forMagnitude magnitude: Float) -> Float {
        unsafe floats.update(repeating: magnitude, count: Self.group)
        _ = unsafe encodeBuckets(floats, buckets: 1, size: Self.group, start: nil, into: bytes)
        return unsafe Float(bitPattern: format.scalePattern(at: bytes))
    }

    /// `start` is the index of the first float in the whole vector, which selects the random bits; nil to draw none.
    private func encodeBuckets(
        _ x: UnsafePointer<Float>, buckets: Int, size: Int, start: Int?, into out: UnsafeMutableRawPointer
    ) -> Bool {
        let roundsAtRandom = isStochastic && start != nil
        let draw = unsafe roundsAtRandom ? UnsafePointer(randomState) : nil
        // A block of 128 random bits serves 8 floats.
        let randomBlock = UInt64((start ?? 0) / 8)
        #if arch(x86_64)
            if instructions == .avx512 {
                // KernelsAVX512 has its own copy of `BlockFormat`, with the same raw values.
                return unsafe KernelsAVX512.wideEncodeBlocks(
                    .init(rawValue: format.rawValue)!, x, buckets: buckets, size: size, table: table,
                    roundsScaleUp: roundsScaleUp, draw: draw, block: randomBlock, work: work, into: out)
            }
        #endif
        return unsafe wideEncodeBlocks(
            format, x, buckets: buckets, size: size, table: table, roundsScaleUp: roundsScaleUp, draw: draw,
            block: randomBlock, work: work, into: out)
    }

    // MARK: Decoding

    /// An invalid part of a message, with its byte offset.
    package enum Damage: Sendable {
        case scale(at: Int)
        case code(at: Int)
        case padding(at: Int)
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
        let (buckets, rest) = count.quotientAndRemainder(dividingBy: bucket)
        guard unsafe decodeBuckets(from, buckets, bucket, streaming: streaming, adding: adding, multiplier, y) else {
            return unsafe firstDamage(in: from)
        }
        guard rest > 0 else { return nil }
        let start = count - rest
        let length = encodedBytes(of: rest)
        unsafe bytes.update(repeating: 0, count: encodedBytes(of: padded(rest)))
        unsafe UnsafeMutableRawPointer(bytes).copyMemory(from: from + encodedBytes(of: start), byteCount: length)
        guard unsafe decodeBuckets(bytes, 1, padded(rest), streaming: false, adding: false, 1, floats) else {
            return unsafe firstDamage(in: from)
        }
        let tail = unsafe y + start
        for i in 0..<rest { unsafe tail[i] = adding ? tail[i].addingProduct(floats[i], multiplier) : floats[i] }
        let hasNonzeroPadding = unsafe endsInHalfByte && bytes[length - 1] > 0x0F
        return hasNonzeroPadding ? .padding(at: encodedBytes - 1) : nil
    }

    /// Finds the scale or the code that a kernel has refused.
    private func firstDamage(in message: UnsafeRawPointer) -> Damage {
        let levels = format.levels
        let largestScale = format.largestScale.bitPattern
        for start in stride(from: 0, to: count, by: bucket) {
            let offset = encodedBytes(of: start)
            if unsafe format.scalePattern(at: message + offset) > largestScale { return .scale(at: offset) }
            // All codes of 4 bits are valid. An invalid code of 8 bits has the level NaN.
            guard format.bits == 8 else { continue }
            for i in (offset + format.scaleBytes)..<encodedBytes(of: min(count, start + bucket)) {
                if unsafe levels[Int(message.load(fromByteOffset: i, as: UInt8.self))].isNaN { return .code(at: i) }
            }
        }
        // Reached only if another process has changed a mapped file in the meantime.
        return .code(at: 0)
    }

    /// Decodes `buckets` buckets of `size` floats. Returns false if a scale or a code is invalid.
    private func decodeBuckets(
        _ from: UnsafeRawPointer, _ buckets: Int, _ size: Int, streaming: Bool, adding: Bool, _ multiplier: Float,
        _ y: UnsafeMutablePointer<Float>
    ) -> Bool {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideDecodeBlocks(
                    .init(rawValue: format.rawValue)!, from, buckets: buckets, size: size, table: table,
                    streaming: streaming, adding: adding, scale: multiplier, into: y)
            }
        #endif
        return unsafe wideDecodeBlocks(
            format, from, buckets: buckets, size: size, table: table, streaming: streaming, adding: adding,
            scale: multiplier, into: y)
    }
}
