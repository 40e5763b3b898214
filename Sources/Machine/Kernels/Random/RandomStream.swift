// Draws counter-based random numbers. Any thread may run this code with its own streams. Every number is a pure
// function of (seed, consumer, rank, step, index), so that threads and runs agree without sharing state.

/// A stream of random bits from Philox4x32-10 (Salmon et al., SC 2011). The key comes from seed and consumer, and the
/// counter is (index, rank, step).
///
/// Streams that differ in seed, consumer, rank or step are independent. A stream repeats after 2^33 words of 64 bits.
@frozen public struct RandomStream: RandomNumberGenerator, Sendable {
    @usableFromInline var counter: SIMD4<UInt32>
    @usableFromInline let key: SIMD2<UInt32>
    /// Each counter gives two words of 64 bits. The second one waits here for the next call.
    @usableFromInline var spare: UInt64 = 0
    @usableFromInline var hasSpare = false

    /// A stream that starts at index 0.
    ///
    /// - Parameters:
    ///   - seed: the run's seed.
    ///   - consumer: what the stream is for.
    ///   - rank: the worker, or any other small label.
    ///   - step: the iteration or epoch.
    @inlinable public init(seed: UInt64, for consumer: RandomConsumer, rank: UInt32 = 0, step: UInt64 = 0) {
        key = consumer.key(seed: seed)
        counter = SIMD4(0, rank, UInt32(truncatingIfNeeded: step), UInt32(truncatingIfNeeded: step &>> 32))
    }

    /// The stream as it is after `words` more calls of `next()`, so that threads can draw parts of one sequence.
    package func skipping(words: Int) -> RandomStream {
        var later = self
        var rest = words
        if hasSpare && rest > 0 {
            later.hasSpare = false
            rest -= 1
        }
        later.counter.x &+= UInt32(truncatingIfNeeded: rest / 2)  // the index advances once for every two words
        if !rest.isMultiple(of: 2) { _ = later.next() }
        return later
    }

    /// The next 64 random bits.
    @inlinable public mutating func next() -> UInt64 {
        if hasSpare {
            hasSpare = false
            return spare
        }
        let words = philox4x32(counter: counter, key: key)
        counter.x &+= 1
        spare = UInt64(words.z) | UInt64(words.w) &<< 32
        hasSpare = true
        return UInt64(words.x) | UInt64(words.y) &<< 32
    }

    /// A uniform integer in 0..<upperBound, without bias (Lemire's multiplication with rejection).
    @inlinable public mutating func next(upperBound: UInt64) -> UInt64 {
        precondition(upperBound > 0, "upperBound must be positive")
        var product = next().multipliedFullWidth(by: upperBound)
        if product.low < upperBound {
            let threshold = (0 &- upperBound) % upperBound  // 2^64 mod upperBound
            while product.low < threshold { product = next().multipliedFullWidth(by: upperBound) }
        }
        return product.high
    }

    /// A uniform float in [0, 1): a multiple of 2^-24.
    @inlinable package mutating func nextUnitFloat() -> Float { Float(next() &>> 40) * 0x1p-24 }

    /// A uniform double in [0, 1): a multiple of 2^-53.
    @inlinable package mutating func nextUnitDouble() -> Double { Double(next() &>> 11) * 0x1p-53 }
}

/// The Philox4x32-10 bijection of the counter. Its multipliers and key increments are those of the paper.
@inlinable @inline(__always) package func philox4x32(counter: SIMD4<UInt32>, key: SIMD2<UInt32>) -> SIMD4<UInt32> {
    // Scalars, because each round would otherwise move the words in and out of a vector.
    var (x, y, z, w) = (counter.x, counter.y, counter.z, counter.w)
    var (key0, key1) = (key.x, key.y)
    for _ in 0..<10 {
        let a = UInt64(x) &* 0xD251_1F53
        let b = UInt64(z) &* 0xCD9E_8D57
        x = UInt32(truncatingIfNeeded: b &>> 32) ^ y ^ key0
        y = UInt32(truncatingIfNeeded: b)
        z = UInt32(truncatingIfNeeded: a &>> 32) ^ w ^ key1
        w = UInt32(truncatingIfNeeded: a)
        key0 &+= 0x9E37_79B9
        key1 &+= 0xBB67_AE85
    }
    return SIMD4(x, y, z, w)
}
