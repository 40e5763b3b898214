// Converts text from Windows-1252, in which spreadsheets in Europe and America save "CSV". The reading thread uses this
// code.

internal import Platform

/// Windows-1252 text as UTF-8. Each byte becomes a character of its own, so that distinct texts stay distinct even if
/// the text was in another encoding.
struct WesternText: ~Copyable {
    private let buffer: PageBuffer<UInt8>
    private let count: Int

    static let note = "the text is not UTF-8 and is read as Windows-1252; names in another encoding look wrong"

    private static let readAhead = 64
    /// The Unicode characters for the bytes 0x80 to 0x9F. Bytes without a character stay control characters.
    private static let special: [UInt32] = [
        0x20AC, 0x81, 0x201A, 0x0192, 0x201E, 0x2026, 0x2020, 0x2021, 0x02C6, 0x2030, 0x0160, 0x2039, 0x0152, 0x8D,
        0x017D,
        0x8F, 0x90, 0x2018, 0x2019, 0x201C, 0x201D, 0x2022, 0x2013, 0x2014, 0x02DC, 0x2122, 0x0161, 0x203A, 0x0153,
        0x9D,
        0x017E, 0x0178,
    ]

    /// Valid as long as `self` exists.
    var text: UnsafeBufferPointer<UInt8> { unsafe UnsafeBufferPointer(start: buffer.pointer, count: count) }

    /// Converts the text. Returns nil if it has zero bytes, which do not occur in Windows-1252.
    init?(_ text: UnsafeBufferPointer<UInt8>) throws(InputError) {
        if unsafe text.contains(0) { return nil }
        let others = unsafe text.count { $0 >= 0x80 }
        let buffer = try PageBuffer<UInt8>(count: text.count + 2 * others + Self.readAhead)
        var count = 0
        for k in text.indices {
            let byte = unsafe text[k]
            if byte < 0x80 {
                unsafe buffer.pointer[count] = byte
                count += 1
                continue
            }
            let value = byte < 0xA0 ? Self.special[Int(byte) - 0x80] : UInt32(byte)
            for unit in UTF8.encode(Unicode.Scalar(value)!)! {
                unsafe buffer.pointer[count] = unit
                count += 1
            }
        }
        self.buffer = buffer
        self.count = count
    }
}
