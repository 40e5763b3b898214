// The simplest codec. One thread uses each instance.

import RelaxedSGD

/// Sends the upper 16 bits of each float, which rounds it towards 0.
final class UpperHalf: Codec {
    let name = "upper-half"
    let count: Int
    let hasFixedSize = true
    let isUnbiased = false
    let relativeErrorBound: Double? = 0x1p-14
    var maximumEncodedBytes: Int { 2 * count }

    init(count: Int) { self.count = count }

    func encode(_ y: Span<Float>, draw: CodecDraw, into bytes: inout MutableRawSpan) throws(CodecError) -> Int {
        try check(y, bytes)
        for j in y.indices { bytes.storeBytes(of: UInt16(y[j].bitPattern >> 16), toByteOffset: 2 * j, as: UInt16.self) }
        return maximumEncodedBytes
    }

    func decode(_ bytes: RawSpan, into y: inout MutableSpan<Float>) throws(CodecError) {
        try check(y)
        for j in y.indices { y[j] = value(j, in: bytes) }
    }

    func decode(_ bytes: RawSpan, adding scale: Float, to y: inout MutableSpan<Float>) throws(CodecError) {
        try check(y)
        for j in y.indices { y[j] += scale * value(j, in: bytes) }
    }

    private func value(_ j: Int, in bytes: RawSpan) -> Float {
        Float(bitPattern: UInt32(bytes.littleEndian(at: 2 * j, as: UInt16.self)) << 16)
    }
}
