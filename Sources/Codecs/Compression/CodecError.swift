// Describes errors in vectors and encoded messages.

/// Why a codec refused a vector or a message.
public enum CodecError: Error, Sendable, Equatable, CustomStringConvertible {
    /// The vector holds a NaN or an infinity.
    case notFinite(index: Int, value: Float)
    /// The elements are finite, but a sum that the encoded form needs overflows.
    case tooLarge
    /// The length of the vector, or the length that the message states, differs from the codec's `count`.
    case wrongCount(found: Int, expected: Int)
    /// The buffer for the encoded form is shorter than `maximumEncodedBytes`.
    case bufferTooSmall(found: Int, expected: Int)
    /// The length of the message does not match its header.
    case wrongLength(found: Int, expected: Int)
    /// The message uses another version of the encoded form.
    case wrongVersion(found: UInt8)
    /// The message was written by another codec, or by this one with other settings.
    case wrongCodec(found: String, expected: String)
    /// The message contains data that no encoder writes.
    case corrupt(byte: Int, found: String, expected: String)

    public var description: String {
        switch self {
        case .notFinite(let index, let value): "element \(index): found \(value), expected a finite float"
        case .tooLarge: "vector: found elements whose sum overflows, expected a sum that fits into a float"
        case .wrongCount(let found, let expected): "vector: found \(found) floats, expected \(expected)"
        case .bufferTooSmall(let found, let expected): "buffer: found \(found) bytes, expected at least \(expected)"
        case .wrongLength(let found, let expected): "message: found \(found) bytes, expected \(expected)"
        case .wrongVersion(let found):
            "byte 0: found version \(found) of the encoded form, expected \(CodecHeader.version)"
        case .wrongCodec(let found, let expected): "byte 1: found codec \(found), expected \(expected)"
        case .corrupt(let byte, let found, let expected): "byte \(byte): found \(found), expected \(expected)"
        }
    }
}

extension CodecError {
    /// Returns the error `notFinite` for the first non-finite element at or after `start`. The vector must have one.
    public static func notFinite(in vector: Span<Float>, from start: Int = 0) -> CodecError {
        let index = (start..<vector.count).first { !vector[$0].isFinite } ?? start
        return .notFinite(index: index, value: vector[index])
    }
}
