// Counts the rows and nonzeros in a chunk of LIBSVM text: pass 1 of reading. Each worker thread counts its own chunks.

internal import Glibc
internal import Platform

/// The counts of rows and nonzeros in a chunk of text, found without parsing numbers. They let pass 2 parse straight
/// into the arrays.
struct RowCounts: Equatable {
    /// Lines that are neither blank nor only a comment.
    var rows = 0
    /// Colons outside comments and `qid:`. They are an upper bound on the nonzeros, and exact if every line is well
    /// formed.
    var colons = 0
    var newlines = 0

    /// Counts whole lines; the 32 bytes at `end` must be readable.
    static func of(_ begin: UnsafePointer<UInt8>, _ end: UnsafePointer<UInt8>) -> RowCounts {
        if unsafe begin == end { return RowCounts() }
        return unsafe countPlain(begin, end) ?? countCarefully(begin, end)
    }

    private typealias Lanes = SIMD32<UInt8>
    private typealias Mask = SIMDMask<SIMD32<Int8>>

    /// The fast path, which counts only newlines and colons. Returns nil if the text has a comment, a `qid:` or a line
    /// that does not begin like a number, because the counts would then be wrong.
    ///
    /// It uses only bit masks and tests for equality, because Swift 6.3 compiles `<=`, `replace` and `&` on 32-byte
    /// vectors to scalar loops.
    private static func countPlain(_ begin: UnsafePointer<UInt8>, _ end: UnsafePointer<UInt8>) -> RowCounts? {
        if unsafe !beginsNumber(begin[0]) { return nil }
        var counts = RowCounts()
        var p = unsafe begin
        while unsafe end - p >= 32 {
            // Each lane can count up to 255.
            let steps = unsafe min(255, (end - p) / 32)
            var newlines = Lanes.zero
            var colons = Lanes.zero
            var needsSlowPath = Mask(repeating: false)
            for _ in 0..<steps {
                let text = unsafe UnsafeRawPointer(p).loadUnaligned(as: Lanes.self)
                let following = unsafe UnsafeRawPointer(p + 1).loadUnaligned(as: Lanes.self)
                let isNewline = text .== Lanes(repeating: UInt8(ascii: "\n"))
                // The test of `beginsNumber`, on 32 bytes at once.
                let isNumberNext =
                    (Self.and(following, 0xF0) .== Lanes(repeating: 0x30))
                    .| (Self.and(following, 0xF8) .== Lanes(repeating: 0x28))
                newlines = Self.count(isNewline, into: newlines)
                colons = Self.count(text .== Lanes(repeating: UInt8(ascii: ":")), into: colons)
                needsSlowPath .|= (isNewline .& .!isNumberNext) .| (text .== Lanes(repeating: UInt8(ascii: "#")))
                needsSlowPath .|= text .== Lanes(repeating: UInt8(ascii: "q"))
                unsafe p += 32
            }
            if needsSlowPath != Mask(repeating: false) { return nil }
            for lane in 0..<32 {
                counts.newlines += Int(newlines[lane])
                counts.colons += Int(colons[lane])
            }
        }
        while unsafe p < end {
            let byte = unsafe p[0]
            if byte == UInt8(ascii: "#") || byte == UInt8(ascii: "q") { return nil }
            if byte == UInt8(ascii: "\n") {
                counts.newlines += 1
                if unsafe p + 1 < end && !beginsNumber(p[1]) { return nil }
            }
            if byte == UInt8(ascii: ":") { counts.colons += 1 }
            unsafe p += 1
        }
        counts.rows = unsafe counts.newlines + (end[-1] == UInt8(ascii: "\n") ? 0 : 1)
        return counts
    }

    /// Adds 1 to the lanes where the mask is set. The mask is -1 there, so it is subtracted.
    @inline(__always) private static func count(_ mask: Mask, into lanes: Lanes) -> Lanes {
        unsafe lanes &- unsafeBitCast(mask, to: Lanes.self)
    }

    /// The bitwise AND of each lane with `byte`, computed on 64-bit words.
    @inline(__always) private static func and(_ lanes: Lanes, _ byte: UInt8) -> Lanes {
        let bytes = SIMD4<UInt64>(repeating: UInt64(byte) &* 0x0101_0101_0101_0101)
        return unsafe unsafeBitCast(unsafeBitCast(lanes, to: SIMD4<UInt64>.self) & bytes, to: Lanes.self)
    }

    /// Whether a byte is a digit, a sign or a point. The bit masks also accept `()*,/:;<=>?`, which never begin a valid
    /// line. False for spaces, newlines and `#`.
    @inline(__always) private static func beginsNumber(_ byte: UInt8) -> Bool {
        byte & 0xF0 == 0x30 || byte & 0xF8 == 0x28
    }

    /// Counts line by line, and skips blank lines and comments.
    private static func countCarefully(_ begin: UnsafePointer<UInt8>, _ end: UnsafePointer<UInt8>) -> RowCounts {
        var counts = RowCounts()
        var p = unsafe begin
        while unsafe p < end {
            var isBlank = true
            var isComment = false
            while unsafe p < end && p[0] != UInt8(ascii: "\n") {
                let byte = unsafe p[0]
                if byte == UInt8(ascii: "#") { isComment = true }
                if !isComment {
                    if byte == UInt8(ascii: ":") { counts.colons += 1 }
                    if unsafe byte == UInt8(ascii: "q") && end - p >= 4 && RowParser.beginsQuery(p) {
                        // Cancels the colon of `qid:`, which is counted three bytes later.
                        counts.colons -= 1
                    }
                    if !isSpace(byte) { isBlank = false }
                }
                unsafe p += 1
            }
            if unsafe p < end {
                counts.newlines += 1
                unsafe p += 1
            }
            if !isBlank { counts.rows += 1 }
        }
        return counts
    }
}
