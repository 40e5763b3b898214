// Writes and checks the eight-byte header of every encoded vector.

/// The eight bytes that begin an encoded vector, and name its codec and its length.
///
/// The header is little-endian:
///
/// | byte | holds |
/// | --- | --- |
/// | 0 | version of the encoded form, 1 |
/// | 1 | the codec's number (`CodecFacts`) |
/// | 2, 3 | one setting of the codec, such as the bits of `quantize` |
/// | 4 ... 7 | number of floats |
public struct CodecHeader: Sendable {
    /// The version of the encoded form, which is the first byte of every message.
    public static let version: UInt8 = 1
    /// Size of a header in bytes.
    public static let byteCount = 8

    /// The codec's name, for error messages.
    public var name: String { literalName.description }
    // A StaticString, so that reading a header needs no reference counting.
    private let literalName: StaticString
    private let word: UInt64

    /// The header for a codec's messages with one setting, for vectors of `count` floats. `count` must be below 2^32.
    public init(of facts: CodecFacts, setting: UInt16 = 0, count: Int) {
        self.init(facts.literalName, facts.number, setting, count)
    }

    private init(_ name: StaticString, _ number: UInt8, _ setting: UInt16, _ count: Int) {
        precondition(count >= 0 && count <= UInt32.max, "count \(count) does not fit into the header")
        literalName = name
        word = UInt64(Self.version) | UInt64(number) << 8 | UInt64(setting) << 16 | UInt64(count) << 32
    }

    /// The codec's number.
    public var number: UInt8 { UInt8(truncatingIfNeeded: word >> 8) }
    /// The one setting of the codec that the header carries, in bytes 2 and 3.
    public var setting: UInt16 { UInt16(truncatingIfNeeded: word >> 16) }
    /// Number of floats in a vector.
    public var count: Int { Int(word >> 32) }

    /// The same header for vectors of another length.
    package func resized(to count: Int) -> CodecHeader { CodecHeader(literalName, number, setting, count) }

    /// Writes the header to the start of `bytes`, which must hold at least `byteCount` bytes.
    public func write(into bytes: inout MutableRawSpan) {
        bytes.storeBytes(of: word.littleEndian, toByteOffset: 0, as: UInt64.self)
    }

    /// The number of floats that the header of a message claims.
    static func count(of bytes: RawSpan) throws(CodecError) -> Int {
        guard bytes.byteCount >= byteCount else { throw .wrongLength(found: bytes.byteCount, expected: byteCount) }
        return Int(bytes.littleEndian(at: 4, as: UInt32.self))
    }

    /// Throws if `bytes` does not start with this header or is not `length` bytes long.
    public func check(_ bytes: RawSpan, length: Int) throws(CodecError) {
        try check(bytes)
        guard bytes.byteCount == length else { throw .wrongLength(found: bytes.byteCount, expected: length) }
    }

    /// Throws if `bytes` does not start with this header.
    public func check(_ bytes: RawSpan) throws(CodecError) {
        guard bytes.byteCount >= Self.byteCount else {
            throw .wrongLength(found: bytes.byteCount, expected: Self.byteCount)
        }
        let found = bytes.littleEndian(at: 0, as: UInt64.self)
        if found != word { throw difference(of: found) }
    }

    /// The error for a header that differs from this one.
    @inline(never) private func difference(of found: UInt64) -> CodecError {
        let version = UInt8(truncatingIfNeeded: found)
        if version != Self.version { return .wrongVersion(found: version) }
        let foundNumber = UInt8(truncatingIfNeeded: found >> 8)
        if foundNumber != number {
            let kind = CodecKind.builtIn.first { $0.facts.number == foundNumber }
            return .wrongCodec(found: kind?.facts.name ?? "\(foundNumber)", expected: name)
        }
        let foundSetting = UInt16(truncatingIfNeeded: found >> 16)
        if foundSetting != setting {
            return .wrongCodec(found: "\(name) set to \(foundSetting)", expected: "\(name) set to \(setting)")
        }
        return .wrongCount(found: Int(found >> 32), expected: count)
    }
}
