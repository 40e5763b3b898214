// Sends the elements whose magnitude reaches a threshold. Only one thread at a time uses an instance.

internal import CodecKernels
internal import Kernels
package import Platform

/// Keeps the elements of at least a given magnitude, unchanged. The codec is biased, and the length of messages varies.
///
/// The threshold is a number, or a multiple of the root mean square. Zeros are never kept. With a threshold of c times
/// the root mean square, |Q(y) - y|^2 <= c^2 |y|^2; it is always <= |y|^2. If no element reaches such a multiple,
/// the largest ones are kept. Otherwise, nothing of a vector of similar magnitudes would be sent, even with feedback.
///
/// Encoded form, 8 + 4 b + 6 k bytes for k elements kept and b = ceil(d/65536) blocks: the same as for `top-k`.
package final class ThresholdCodec: PlaceListSparsifier {
    package static let facts = CodecFacts(
        name: "threshold", number: 12, summary: "the elements whose magnitude reaches a threshold", section: "3.3",
        settings: [
            SettingFacts("rms", default: "2", "the threshold as a multiple of the root mean square"),
            SettingFacts("value", default: nil, "the threshold itself, instead of `rms`"),
        ],
        forms: [
            .init("rms=2", bytes: "4 b + 6 k", hasFixedSize: false, isUnbiased: false, alpha: "min(1, rms^2)"),
            .init("value=1", bytes: "4 b + 6 k", hasFixedSize: false, isUnbiased: false, alpha: "1"),
        ], examples: ["threshold:rms=3"])

    /// The magnitude that an element must reach to be kept.
    package enum Threshold: Sendable, Hashable {
        case magnitude(Float)
        /// This multiple of the vector's root mean square.
        case rootMeanSquares(Double)
    }

    package let count: Int
    let threshold: Threshold
    let header: CodecHeader
    private var selector: MagnitudeSelector

    /// The threshold must be greater than 0.
    package init(count: Int, threshold: Threshold = .rootMeanSquares(2), instructions: InstructionSet = .best)
        throws(InputError)
    {
        self.count = count
        self.threshold = threshold
        header = CodecHeader(of: Self.facts, count: count)
        selector = try MagnitudeSelector(count: count, largest: count, instructions: instructions)
    }

    /// Reads the setting `value` or `rms`.
    convenience init(_ settings: inout NamedSettings, count: Int) throws(InputError) {
        let threshold: Threshold
        if let value = try settings.positiveFloat("value") {
            threshold = .magnitude(value)
        } else {
            let multiple = try settings.positiveNumber("rms") ?? 2
            threshold = .rootMeanSquares(multiple)
        }
        try self.init(count: count, threshold: threshold)
    }

    package var name: String {
        switch threshold {
        case .magnitude(let value): "threshold:value=\(value)"
        case .rootMeanSquares(let multiple): "threshold:rms=\(multiple)"
        }
    }
    package var maximumEncodedBytes: Int { encodedBytes(kept: count) }
    package var hasFixedSize: Bool { false }
    package var aggregation: CodecAggregation { .gathered }
    package var isUnbiased: Bool { false }
    package var relativeErrorBound: Double? {
        guard case .rootMeanSquares(let multiple) = threshold else { return 1 }
        return min(1, multiple * multiple)
    }

    // For `Sparsifier`. It calls the positions of the kept elements "places".
    var keptCapacity: Int { count }
    var keepsFixedNumber: Bool { false }
    var decodingFactor: Float { 1 }
    var isDeterministic: Bool { true }
    var keptValues: UnsafeMutablePointer<Float> { unsafe selector.selection.values }

    /// The sum of the squares of the elements below the threshold.
    package func errorBound(for vector: Span<Float>) -> Double? {
        let limit = unsafe vector.withUnsafeBufferPointer { vector in
            guard let x = vector.baseAddress else { return Float(0) }
            return unsafe self.limit(for: x)
        }
        var squares = 0.0
        for i in vector.indices where vector[i].magnitude < limit { squares += Double(vector[i]) * Double(vector[i]) }
        return squares
    }

    package func encode(_ vector: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError)
        -> Int
    {
        try encodeValues(vector, draw: draw, into: &bytes)
    }

    package func decode(_ bytes: RawSpan, into vector: inout MutableSpan<Float>) throws(CodecError) {
        try decodeValues(bytes, adding: false, scale: 1, into: &vector)
    }

    package func decode(_ bytes: RawSpan, adding scale: Float, to vector: inout MutableSpan<Float>) throws(CodecError) {
        try decodeValues(bytes, adding: true, scale: scale, into: &vector)
    }

    /// The magnitude that elements of x must reach to be kept. If x has a non-finite element, the result is infinite,
    /// so that only such elements are selected. It is never 0, so that zeros are never kept.
    private func limit(for x: UnsafePointer<Float>) -> Float {
        switch threshold {
        case .magnitude(let value): return max(value, .leastNonzeroMagnitude)
        case .rootMeanSquares(let multiple):
            let limit = Float(multiple * (unsafe sumOfSquares(x, count: count) / Double(count)).squareRoot())
            return limit.isNaN ? .infinity : max(limit, .leastNonzeroMagnitude)
        }
    }

    func select(_ x: UnsafePointer<Float>, draw: CodecDraw, places bytes: UnsafeMutableRawPointer) -> Int? {
        guard count > 0 else { return 0 }
        unsafe selector.choose(atLeast: limit(for: x), of: x)
        if selector.selection.kept == 0, case .rootMeanSquares = threshold {
            unsafe selector.choose(atLeast: max(largestMagnitude(x, count: count), .leastNonzeroMagnitude), of: x)
        }
        unsafe selector.selection.writePlaces(to: bytes)
        return selector.selection.kept
    }
}
