// Measures how much of a typical vector a codec loses. Any thread may use this code.

internal import Kernels
package import Platform

/// A codec's error on vectors v of standard normal elements. Q(v) is v after encoding and decoding. The seed is fixed,
/// so the result depends only on the codec and the length.
///
/// Bounds are too loose for this purpose: `quantize:bits=4` has the bound 1.1, but its error is 0.03.
package struct Distortion: Sendable {
    /// The longest vector that is measured. It is limited because runs measure before they check their memory.
    private static let longestVector = 1 << 20
    /// With a larger error, an unbiased codec gets a `shrink` below 1. Error feedback amplifies an error of 1 or more,
    /// and is nearly unstable just below 1.
    fileprivate static let largestUnshrunkError = 0.75

    /// The relative squared error |v - Q(v)|^2 / |v|^2.
    package let error: Double
    /// The factor for v that makes the codec a contraction, as error feedback requires; 1 if it is one already.
    ///
    /// It minimises the error. For an unbiased codec it is 1 / (1 + `error`) (Koloskova et al. 2019, section 3.5).
    package let shrink: Double
    /// The share of |v|^2 that one message delivers: 1 - |v - Q(shrink v)|^2 / |v|^2.
    package let kept: Double

    fileprivate init(of configuration: CodecConfiguration, count: Int) throws(InputError) {
        let whole = try LossyCopy(configuration, count: count)
        // A long vector is measured at a shorter length, unless the codec accepts only the full one.
        let short = count > Self.longestVector ? try? LossyCopy(configuration, count: Self.longestVector) : nil
        var sample = Sample(short ?? whole)
        sample.grow(toFloats: 4_096, mostVectors: 64)
        // A large error comes from rare, large elements, so it needs a larger sample.
        if sample.error > 1.5 { sample.grow(toFloats: 32_768, mostVectors: 1_024) }
        var error = sample.error
        if whole.codec.isUnbiased {
            // An unbiased second codec only adds to the error of its sparsifier.
            if let first = ((short ?? whole).codec as? CompositionCodec)?.first, first.statesExactError {
                var ofFirst = Sample(LossyCopy(first))
                ofFirst.grow(toFloats: 4_096, mostVectors: 64)
                error = max(error, ofFirst.error)
            }
            // With a setting such as `k`, the error grows with the length as its bound does.
            if let bound = whole.codec.relativeErrorBound, let shortBound = short?.codec.relativeErrorBound,
                shortBound > 0
            {
                error *= bound / shortBound
            }
            let needsShrinking = error > Self.largestUnshrunkError && error.isFinite
            shrink = needsShrinking ? 1 / (1 + error) : 1
            // At the factor 1 / (1 + error), the relative error is 1 - shrink.
            kept = shrink < 1 ? shrink : 1 - error
        } else if error > 1 && sample.gain > 0 {
            // A biased codec that is no contraction. With power = |Q(v)|^2 / |v|^2, a factor s gives the relative error
            // 1 - 2 s gain + s^2 power. That is `error` at s = 1, and is least at s = gain / power.
            let power = error + 2 * sample.gain - 1
            shrink = sample.gain / power
            kept = shrink * sample.gain
        } else {
            // A biased codec that is a contraction already, or one that no positive factor can improve.
            shrink = 1
            kept = 1 - error
        }
        self.error = error
    }

    /// Sums over the vectors that were encoded so far.
    private struct Sample {
        private let copy: LossyCopy
        private var stream = RandomStream(seed: 0, for: .theory)
        private var vectors = 0
        // The sums of v^2, of (v - Q(v))^2, and of (v - Q(v)) v over all elements.
        private var squares = 0.0
        private var lostSquares = 0.0
        private var lostAlongVector = 0.0

        init(_ copy: LossyCopy) { self.copy = copy }

        var error: Double { squares > 0 ? lostSquares / squares : 0 }
        /// The component of Q(v) along v, as a multiple of v.
        var gain: Double { squares > 0 ? 1 - lostAlongVector / squares : 1 }

        /// Encodes vectors until the sample has about this many floats, or `mostVectors` vectors, but at least one.
        mutating func grow(toFloats floats: Int, mostVectors: Int) {
            let count = copy.codec.count
            let statesError = copy.codec.statesExactError
            let targetVectors = max(1, min(mostVectors, floats / max(1, count)))
            while vectors < targetVectors {
                let vector = (0..<count).map { _ in Float(stream.nextNormal()) }
                for value in vector { squares += Double(value * value) }
                if statesError, let error = copy.codec.errorBound(for: vector.span) {
                    lostSquares += error
                } else {
                    let lost = copy.loss(of: vector, seed: 0, step: vectors)
                    for i in 0..<count {
                        lostSquares += Double(lost[i] * lost[i])
                        lostAlongVector += Double(lost[i] * vector[i])
                    }
                }
                vectors += 1
            }
        }
    }

    /// The results of one configuration by length. Thousands of ranks may ask for the same one.
    final class Cache: Sendable {
        fileprivate let byCount = Locked<[Int: Distortion]>([:])
    }
}

extension Codec {
    /// Whether the codec is unbiased, and `errorBound` is its expected error. A sample of such a codec's messages would
    /// mislead, because short vectors may keep no element at all.
    fileprivate var statesExactError: Bool { isUnbiased && (self is SparsifyCodec || self is RandomKCodec) }
}

extension CodecConfiguration {
    /// The codec's error on vectors of `count` floats. Throws if the settings do not suit that length.
    package func distortion(count: Int) throws(InputError) -> Distortion {
        if let known = distortions.byCount.withLock({ $0[count] }) { return known }
        let measured = try Distortion(of: self, count: count)
        distortions.byCount.withLock { $0[count] = measured }
        return measured
    }

    /// Like `distortion`, but nil if the codec needs no shrinking. If a bound shows that, nothing is measured.
    ///
    /// A `DelegatingCodec` is measured only if it is unbiased, as those with large errors are, and if it has neither
    /// state that a measurement would change, nor shapes.
    package func distortionIfLarge(count: Int) throws(InputError) -> Distortion? {
        if let known = distortions.byCount.withLock({ $0[count] }) { return known.shrink < 1 ? known : nil }
        let codec = try makeCodec(count: count)
        if codec is any DelegatingCodec, !codec.isUnbiased || codec.hasMemory || isLayered { return nil }
        let harmlessError = codec.isUnbiased ? Distortion.largestUnshrunkError : 1
        if let bound = codec.relativeErrorBound, bound <= harmlessError { return nil }
        let measured = try distortion(count: count)
        return measured.shrink < 1 ? measured : nil
    }

    /// `Distortion.shrink` for vectors of `count` floats: the factor that keeps error feedback stable.
    package func shrink(count: Int) throws(InputError) -> Float {
        Float(try distortionIfLarge(count: count)?.shrink ?? 1)
    }
}
