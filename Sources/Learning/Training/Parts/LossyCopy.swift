// Measures the compression error of a codec. Only one thread may use an instance.

package import Compression
internal import Kernels
package import Platform

/// Encodes and decodes vectors, to measure the codec's error.
package struct LossyCopy {
    private let codec: any Codec

    package init(_ configuration: CodecConfiguration, count: Int) throws(InputError) {
        codec = try configuration.makeCodec(count: count)
    }

    var isUnbiased: Bool { codec.isUnbiased }

    /// The compression error v - Q(v) of a vector v. All elements are infinite if v is too large for the codec.
    package func loss(of vector: [Float], seed: UInt64, step: Int) -> [Float] {
        var bytes = [UInt8](repeating: 0, count: codec.maximumEncodedBytes)
        var rest = vector
        do throws(CodecError) {
            var space = bytes.mutableSpan
            var raw = unsafe space.mutableBytes
            let length = try codec.encode(vector.span, draw: CodecDraw(seed: seed, step: UInt64(step)), into: &raw)
            var lost = rest.mutableSpan
            try unsafe codec.decode(bytes.span.bytes.extracting(first: length), adding: -1, to: &lost)
        } catch {
            return vector.map { _ in .infinity }
        }
        return rest
    }

    /// The relative squared error |v - Q(v)|^2 / |v|^2, measured on vectors of standard normal elements. The seed is
    /// fixed, so the result depends only on the codec and the length.
    func typicalRelativeError() -> Double {
        var stream = RandomStream(seed: 0, for: .theory)
        var lost = 0.0
        var whole = 0.0
        for step in 0..<max(1, min(64, 4_096 / max(1, codec.count))) {
            let vector = (0..<codec.count).map { _ in Float(stream.nextNormal()) }
            whole += vector.reduce(0) { $0 + Double($1 * $1) }
            lost += loss(of: vector, seed: 0, step: step).reduce(0) { $0 + Double($1 * $1) }
        }
        return whole > 0 ? lost / whole : 0
    }
}
