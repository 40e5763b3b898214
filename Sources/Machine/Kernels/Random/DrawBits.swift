// Draws random bits for codecs and other code that needs random bits for every element of a vector.
//
// The bits are a pure function of (seed, rank, step) and the index, so they can be drawn in any order. Drawing 128 bits
// takes a few cycles.

internal import CPlatformShims

/// Random bits in blocks of 128, with random access by index.
///
/// Block i is three rounds of AES applied to base + i * increment, a Weyl sequence in each 64-bit half. Base and round
/// key are Philox words of (seed, rank, step, purpose). Two rounds are enough to make every bit depend on the whole
/// counter. Over 2^24 blocks, the output of two rounds passes tests of uniformity, serial correlation and independence:
/// in fields of 8 and 16 bits, within a block and between blocks up to 256 apart. The third round is a safety margin.
/// Do not use the bits for cryptography.
@usableFromInline @frozen package struct DrawBits: Sendable {
    @usableFromInline let base: SIMD2<UInt64>
    @usableFromInline let key: SIMD2<UInt64>
    /// The difference between the counters of successive blocks.
    @usableFromInline static var increment: SIMD2<UInt64> {
        @inline(__always) @inlinable get { SIMD2(0x9E37_79B9_7F4A_7C15, 0xBB67_AE85_84CA_A73B) }
    }

    /// The random bits for one vector.
    ///
    /// - Parameters:
    ///   - seed: the run's seed.
    ///   - rank: the worker, or any other small label.
    ///   - step: the iteration.
    ///   - purpose: a number below 2^20 that separates several uses with the same seed, rank and step.
    ///   - consumer: what the bits are for.
    package init(
        seed: UInt64, rank: UInt32, step: UInt64, purpose: UInt32 = 0, for consumer: RandomConsumer = .codec
    ) {
        precondition(purpose < 1 << 20, "purpose \(purpose)")
        let philoxKey = consumer.key(seed: seed)
        func words(_ index: UInt32) -> SIMD2<UInt64> {
            let counter = SIMD4(index, rank, UInt32(truncatingIfNeeded: step), UInt32(truncatingIfNeeded: step &>> 32))
            let words = philox4x32(counter: counter, key: philoxKey)
            return SIMD2(
                UInt64(words.x) | UInt64(words.y) &<< 32, UInt64(words.z) | UInt64(words.w) &<< 32)
        }
        base = words(2 * purpose)
        key = words(2 * purpose + 1)
    }

    /// Stores base and key, two words each. The wide kernels compute their random bits from these words.
    @inlinable package func store(to state: UnsafeMutablePointer<UInt64>) {
        unsafe state[0] = base.x
        unsafe state[1] = base.y
        unsafe state[2] = key.x
        unsafe state[3] = key.y
    }

    /// The block with the given index.
    @inline(__always) @inlinable package func block(_ index: UInt64) -> SIMD4<UInt32> {
        unsafe unsafeBitCast(Self.scramble(counter(index), key), to: SIMD4<UInt32>.self)
    }

    /// A reader of successive blocks that starts at `index`. It is a little cheaper than a call of `block` for each.
    @inline(__always) @inlinable package func cursor(at index: UInt64) -> Cursor {
        Cursor(counter: counter(index), key: key)
    }

    /// Reads successive blocks.
    @usableFromInline @frozen package struct Cursor {
        @usableFromInline var counter: SIMD2<UInt64>
        @usableFromInline let key: SIMD2<UInt64>

        @inline(__always) @inlinable init(counter: SIMD2<UInt64>, key: SIMD2<UInt64>) {
            self.counter = counter
            self.key = key
        }

        /// The next two blocks.
        @inline(__always) @inlinable package mutating func next() -> SIMD8<UInt32> {
            let first = DrawBits.scramble(counter, key)
            let second = DrawBits.scramble(counter &+ DrawBits.increment, key)
            counter &+= SIMD2(2, 2) &* DrawBits.increment
            return unsafe SIMD8(
                lowHalf: unsafeBitCast(first, to: SIMD4<UInt32>.self),
                highHalf: unsafeBitCast(second, to: SIMD4<UInt32>.self))
        }
    }

    @inline(__always) @inlinable func counter(_ index: UInt64) -> SIMD2<UInt64> {
        SIMD2(base.x &+ index &* Self.increment.x, base.y &+ index &* Self.increment.y)
    }

    @inline(__always) @inlinable
    package static func scramble(_ counter: SIMD2<UInt64>, _ key: SIMD2<UInt64>) -> SIMD2<UInt64> {
        aesRound(aesRound(aesRound(counter, key), key), key)
    }
}
