// Determines the random numbers that an encoding uses.

internal import Kernels

/// The source of randomness for one encoding (xi in the book). Its random numbers depend only on seed, rank, step and
/// the element's index, so they are the same on all threads, runs and machines.
public struct CodecDraw: Sendable, Hashable {
    /// The run's seed.
    public var seed: UInt64
    /// The worker's rank, or any other small label.
    public var rank: UInt32
    /// The iteration, or any number that differs between encodings of one rank.
    public var step: UInt64

    /// Creates the draw with which `rank` encodes in `step` of a run with this `seed`.
    public init(seed: UInt64, rank: UInt32 = 0, step: UInt64 = 0) {
        self.seed = seed
        self.rank = rank
        self.step = step
    }
}

extension CodecDraw {
    /// Fills `floats` with random numbers in 0 ..< 1, in steps of 2^-24. Each depends only on the draw and on its
    /// index.
    public func fillUniform(_ floats: inout MutableSpan<Float>) {
        let bits = bits
        var index = 0
        // Each block of four random words serves four floats. A float takes the top 24 bits of its word.
        @inline(__always) func fill(lanes: Int, of floats: inout MutableSpan<Float>) {
            let words = bits.block(UInt64(truncatingIfNeeded: index / 4))
            for lane in 0..<lanes { floats[index + lane] = Float(Int32(words[lane] >> 8)) * 0x1p-24 }
        }
        while index + 4 <= floats.count {
            fill(lanes: 4, of: &floats)
            index += 4
        }
        fill(lanes: floats.count - index, of: &floats)
    }

    /// Size of a draw in a message: seed, rank and step, little-endian.
    static let byteCount = 20

    func write(to bytes: UnsafeMutableRawPointer) {
        unsafe bytes.storeBytes(of: seed.littleEndian, as: UInt64.self)
        unsafe bytes.storeBytes(of: rank.littleEndian, toByteOffset: 8, as: UInt32.self)
        unsafe bytes.storeBytes(of: step.littleEndian, toByteOffset: 12, as: UInt64.self)
    }

    init(reading bytes: UnsafeRawPointer) {
        seed = UInt64(littleEndian: unsafe bytes.loadUnaligned(as: UInt64.self))
        rank = UInt32(littleEndian: unsafe bytes.loadUnaligned(fromByteOffset: 8, as: UInt32.self))
        step = UInt64(littleEndian: unsafe bytes.loadUnaligned(fromByteOffset: 12, as: UInt64.self))
    }

    /// The random bits of the draw.
    var bits: DrawBits { DrawBits(seed: seed, rank: rank, step: step) }
}
