// Compresses vectors with EDEN (Vargaftik et al. 2022). Only one thread at a time uses an instance. The code here cuts
// the vector into blocks, computes their scales, and chooses between the AVX2 and AVX-512 kernels.

internal import CPlatformShims
internal import Kernels
package import Platform

#if arch(x86_64)
    internal import KernelsAVX512
#endif

/// Rotates blocks of floats at random, and rounds the results to `NormalLevels`.
///
/// The vector is padded with zeros to a multiple of 64 floats. Each block is the largest power of two that is at most
/// `bucket` and fits into the rest.
///
/// A block x of m floats becomes y = H D x, where D flips signs at random and H is the Hadamard matrix of +1 and -1.
/// Each y_i / |x| is then roughly standard normal, and q_i is the level nearest to it. The block decodes to
/// s D H q / sqrt(m). The scale s = sqrt(m) |x|^2 / <y, q> makes the error orthogonal to x.
///
/// A block is encoded as s, a float32, and then m codes of `bits` bits (see `wideRoundToLevels` and `ByteCodes`).
@safe package struct EdenCoder: ~Copyable {
    /// The length of the vector. It must not exceed the length that the coder was created with.
    package var count: Int {
        didSet { precondition(min(bucket, count) <= capacity, "\(count) floats for a workspace of \(capacity)") }
    }
    package let bits: Int
    package let bucket: Int
    package static let smallestBlock = 64

    private let instructions: InstructionSet
    private let tables: NormalLevels
    /// The number of floats in the largest block.
    private let capacity: Int
    /// Workspace for one block: its floats, its codes with a byte each, and its packed codes.
    private let floats: UnsafeMutablePointer<Float>
    private let codes, packed: UnsafeMutableRawPointer

    /// `bits` is 1 ... 8, and `bucket` a power of two of at least `smallestBlock`.
    package init(count: Int, bits: Int, bucket: Int, instructions: InstructionSet) {
        precondition(count >= 0 && (1...8).contains(bits), "\(count) floats of \(bits) bits")
        precondition(bucket >= Self.smallestBlock && bucket.nonzeroBitCount == 1, "a bucket of \(bucket)")
        self.count = count
        self.bits = bits
        self.bucket = bucket
        self.instructions = instructions
        tables = NormalLevels.all[bits - 1]
        capacity = min(bucket, Self.padded(count))
        // Six bytes per element: four in `floats`, one in `codes`, and at most one in `packed`.
        let memory = UnsafeMutableRawPointer.allocate(byteCount: 6 * capacity + ByteCodes.slack, alignment: 64)
        unsafe memory.initializeMemory(as: UInt8.self, repeating: 0, count: 6 * capacity + ByteCodes.slack)
        unsafe floats = memory.bindMemory(to: Float.self, capacity: capacity)
        unsafe codes = memory + 4 * capacity
        unsafe packed = memory + 5 * capacity
    }

    deinit { unsafe floats.deallocate() }

    /// Bytes of workspace.
    package var memoryBytes: Int { 6 * capacity + ByteCodes.slack }

    /// The number of encoded bytes.
    package var encodedBytes: Int {
        let padded = Self.padded(count)
        // Each block has a scale. After the whole buckets, there is one block for each set bit of the remainder.
        return 4 * (padded / bucket + (padded % bucket).nonzeroBitCount) + padded / 8 * bits
    }

    private static func padded(_ count: Int) -> Int { (count + smallestBlock - 1) / smallestBlock * smallestBlock }

    /// The size of the block that begins at `start`, with its padding.
    private func blockSize(at start: Int) -> Int {
        let log2OfRest = Int.bitWidth - 1 - Self.padded(count - start).leadingZeroBitCount
        return min(bucket, 1 << log2OfRest)
    }

    // MARK: Encoding

    /// The result of an encoding.
    package enum Outcome: Sendable {
        case encoded
        case notFinite
        /// A scale does not fit into a float.
        case tooLarge
    }

    /// Encodes `count` floats into `encodedBytes` bytes. `seed` determines the signs D.
    package func encode(_ x: UnsafePointer<Float>, seed: UInt64, into out: UnsafeMutableRawPointer) -> Outcome {
        var start = 0
        var out = unsafe out
        while start < count {
            let size = blockSize(at: start)
            let signs = signState(seed: seed, start: start)
            guard let scale = unsafe encodeBlock(x + start, used: min(size, count - start), size: size, signs: signs)
            else { return .notFinite }
            guard scale.isFinite else { return .tooLarge }
            unsafe ByteCodes.pack(codes, count: size, bits: bits)
            unsafe out.storeBytes(of: scale, as: Float.self)
            unsafe (out + 4).copyMemory(from: codes, byteCount: size / 8 * bits)
            unsafe out += 4 + size / 8 * bits
            start += size
        }
        return .encoded
    }

    /// Writes the codes of `used` floats and their padding to `codes`. Returns the scale; nil if a float is not finite.
    private func encodeBlock(_ x: UnsafePointer<Float>, used: Int, size: Int, signs: UInt64) -> Float? {
        // The power of two by which x is divided before the rotation.
        var divisor = 1.0
        let paddedBlock = unsafe used == size ? x : copy(x, used: used, size: size, times: 1)
        var squaredNorm = unsafe rotate(paddedBlock, size, signs)
        if !(squaredNorm >= 0x1p-80 && squaredNorm <= 0x1p80) {
            // The sum of squares may have overflowed or underflowed. Scale the largest float to about 1, and try again.
            let largest = unsafe largestMagnitude(x, count: used)
            guard largest.isFinite else { return nil }
            guard largest > 0 else {
                unsafe codes.initializeMemory(as: UInt8.self, repeating: 0, count: size)
                return 0
            }
            divisor = Double(largest).binade
            squaredNorm = unsafe rotate(copy(x, used: used, size: size, times: 1 / divisor), size, signs)
        }
        // The levels are in fixed point, so <y, q> comes out `NormalLevels.one` times too large.
        let product = unsafe roundToLevels(size, factor: NormalLevels.one / squaredNorm.squareRoot(), ahead: x + size)
        return Float(divisor * Double(size).squareRoot() * Double(NormalLevels.one * squaredNorm) / Double(product))
    }

    /// Copies floats times a power of two to the workspace, and pads them with zeros.
    private func copy(_ x: UnsafePointer<Float>, used: Int, size: Int, times power: Double) -> UnsafePointer<Float> {
        for i in 0..<used { unsafe floats[i] = Float(Double(x[i]) * power) }
        unsafe (floats + used).update(repeating: 0, count: size - used)
        return unsafe UnsafePointer(floats)
    }

    /// Writes y = H D x to `floats`, and returns |x|^2. `signs` is the state of the generator for D.
    private func rotate(_ x: UnsafePointer<Float>, _ size: Int, _ signs: UInt64) -> Float {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideRotate(x, count: size, signs: signs, into: floats)
            }
        #endif
        return unsafe wideRotate(x, count: size, signs: signs, into: floats)
    }

    /// Rounds y times `factor` to levels q, writes their codes to `codes`, and returns <y, q>. Prefetches `ahead`.
    private func roundToLevels(_ size: Int, factor: Float, ahead: UnsafePointer<Float>) -> Float {
        #if arch(x86_64)
            if instructions == .avx512 {
                return unsafe KernelsAVX512.wideRoundToLevels(
                    bits: bits, floats, count: size, factor: factor, levels: tables.levels, cells: tables.cells,
                    lastCell: tables.lastCell, ahead: ahead, into: codes)
            }
        #endif
        return unsafe wideRoundToLevels(
            bits: bits, floats, count: size, factor: factor, levels: tables.levels, cells: tables.cells,
            lastCell: tables.lastCell, ahead: ahead, into: codes)
    }

    // MARK: Decoding

    /// Decodes `count` floats into y, or adds them times `multiplier`. Returns the offset of the first scale that is
    /// negative or not finite, if any.
    ///
    /// The `encodedBytes` input bytes may have any content. Large vectors are written with non-temporal stores.
    package func decode(
        _ bytes: UnsafeRawPointer, seed: UInt64, adding: Bool, scale multiplier: Float,
        into y: UnsafeMutablePointer<Float>
    ) -> Int? {
        let streaming = !adding && count >= StreamingStore.leastCount && UInt(bitPattern: y) % 16 == 0
        defer { if streaming { relaxed_store_fence() } }
        var start = 0
        var offset = 0
        while start < count {
            let size = blockSize(at: start)
            let scale = unsafe bytes.loadUnaligned(fromByteOffset: offset, as: Float.self)
            // Negative floats and NaNs have larger bit patterns than infinity.
            guard scale.bitPattern < Float.infinity.bitPattern else { return offset }
            unsafe packed.copyMemory(from: bytes + offset + 4, byteCount: size / 8 * bits)
            unsafe ByteCodes.unpack(packed, count: size, bits: bits, into: codes)
            let signs = signState(seed: seed, start: start)
            if start + size <= count {
                unsafe decodeBlock(size, signs, scale, streaming: streaming, adding: adding, multiplier, y + start)
            } else {
                // The last block has padding, for which y has no room.
                unsafe decodeBlock(size, signs, scale, streaming: false, adding: false, 1, floats)
                for i in start..<count {
                    unsafe y[i] = adding ? y[i].addingProduct(floats[i - start], multiplier) : floats[i - start]
                }
            }
            offset += 4 + size / 8 * bits
            start += size
        }
        return nil
    }

    /// Decodes the block whose codes are in `codes`.
    private func decodeBlock(
        _ size: Int, _ signs: UInt64, _ scale: Float, streaming: Bool, adding: Bool, _ multiplier: Float,
        _ y: UnsafeMutablePointer<Float>
    ) {
        // Converts the levels from fixed point, and divides by sqrt(m).
        let unit = 1 / (NormalLevels.one * Float(size).squareRoot())
        #if arch(x86_64)
            if instructions == .avx512 {
                unsafe KernelsAVX512.wideLevelsOfCodes(
                    bits: bits, codes, count: size, levels: tables.levels, into: floats)
                return unsafe KernelsAVX512.wideRotateBack(
                    floats, count: size, signs: signs, unit: unit, factor: scale, streaming: streaming, adding: adding,
                    scale: multiplier, into: y)
            }
        #endif
        unsafe wideLevelsOfCodes(bits: bits, codes, count: size, levels: tables.levels, into: floats)
        unsafe wideRotateBack(
            floats, count: size, signs: signs, unit: unit, factor: scale, streaming: streaming, adding: adding,
            scale: multiplier, into: y)
    }
}
