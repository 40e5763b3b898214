// Writes and reads messages that contain an uncompressed vector. The thread that uses the codec runs these functions.

internal import CodecKernels

extension Codec {
    /// Writes the header and the floats of a vector, 8 + 4 d bytes, and returns that number. Throws if a float is not
    /// finite.
    func encodePlain(
        _ vector: Span<Float>, _ header: CodecHeader, into bytes: inout MutableRawSpan
    ) throws(CodecError) -> Int {
        header.write(into: &bytes)
        let isFinite = unsafe bytes.withUnsafeMutableBytes { bytes in
            unsafe vector.withUnsafeBytes { vector in
                guard let source = vector.baseAddress, let start = bytes.baseAddress else { return true }
                return unsafe copyFinite(into: start + CodecHeader.byteCount, from: source, count: count)
            }
        }
        guard isFinite else { throw .notFinite(in: vector) }
        return CodecHeader.byteCount + 4 * count
    }

    /// Decodes a message of `encodePlain`. If `scale` is nil, it overwrites the vector. Otherwise it adds `scale` times
    /// the message to the vector.
    func decodePlain(
        _ bytes: RawSpan, _ header: CodecHeader, adding scale: Float?, to vector: inout MutableSpan<Float>
    ) throws(CodecError) {
        try check(vector)
        try header.check(bytes, length: CodecHeader.byteCount + 4 * count)
        let isFinite = unsafe vector.withUnsafeMutableBytes { vector in
            unsafe bytes.withUnsafeBytes { bytes in
                guard let target = vector.baseAddress, let start = bytes.baseAddress else { return true }
                let floats = unsafe start + CodecHeader.byteCount
                guard let scale else { return unsafe copyFinite(into: target, from: floats, count: count) }
                return unsafe addFinite(into: target, from: floats, scale: scale, count: count)
            }
        }
        guard isFinite else { throw notFinite(bytes) }
    }

    /// The error for a message that has the right length but contains a non-finite float.
    private func notFinite(_ bytes: RawSpan) -> CodecError {
        var byte = CodecHeader.byteCount
        var value = Float.nan
        while byte < bytes.byteCount {
            value = Float(bitPattern: bytes.littleEndian(at: byte, as: UInt32.self))
            if !value.isFinite { break }
            byte += 4
        }
        return .corrupt(byte: byte, found: "\(value)", expected: "a finite float")
    }
}
