// Implements a codec whose error is the same for every vector, exactly as Assumption 4 says. One thread at a time may
// use it.

package import Compression

/// Q(y) = y + e, where each e_i is +s or -s at random. It is unbiased, and norm(Q(y) - y)^2 = sigma'^2 for every y.
package final class NoisyCodec: Codec {
    package let count: Int
    private let size: Float
    private var signs: [Float]

    /// The configuration of a codec whose error has the norm sigma' = `noise`.
    package static func configuration(noise: Double) -> CodecConfiguration {
        CodecConfiguration("noise \(noise)") { count in NoisyCodec(count: count, noise: noise) }
    }

    private init(count: Int, noise: Double) {
        self.count = count
        size = Float(noise / Double(max(1, count)).squareRoot())
        signs = [Float](repeating: 0, count: count)
    }

    package var name: String { "noise" }
    package var maximumEncodedBytes: Int { 4 * count }
    package var hasFixedSize: Bool { true }
    package var isUnbiased: Bool { true }
    package var relativeErrorBound: Double? { nil }

    package func encode(
        _ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan
    ) throws(CodecError) -> Int {
        try check(vector, bytes)
        var span = signs.mutableSpan
        draw.fillUniform(&span)
        for i in vector.indices {
            let value = vector[i] + (signs[i] < 0.5 ? size : -size)
            bytes.storeBytes(of: value, toByteOffset: 4 * i, as: Float.self)
        }
        return 4 * count
    }

    package func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        for i in vector.indices { vector[i] = 0 }
        try decode(bytes, adding: 1, to: &vector)
    }

    package func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try check(vector)
        for i in vector.indices {
            unsafe vector[i] += scale * bytes.unsafeLoad(fromByteOffset: 4 * i, as: Float.self)
        }
    }
}
