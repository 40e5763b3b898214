// Converts the numbers in IDX and NPY arrays, which have different types, to floats. The reading thread uses this code.

/// A type of number in a file.
struct NumberType: Equatable {
    enum Kind {
        case signed, unsigned, real, truth
    }

    let kind: Kind
    /// The size of a number: 1, 2, 4 or 8 bytes for integers, 2, 4 or 8 for `real`, and 1 for `truth`.
    let byteCount: Int
    var isBigEndian = false

    /// Whether a byte holds every number of this type.
    var isByte: Bool { kind == .unsigned && byteCount == 1 }

    /// The kind of a column with such numbers: bytes are pixels.
    var columnKind: DenseColumn.Kind { isByte ? .pixel : .numeric }

    /// Whether this type has numbers that a Float cannot represent exactly.
    var needsDouble: Bool { byteCount == 8 || (byteCount == 4 && kind != .real) }

    /// Converts `count` numbers, at any address, to Float or Double. Numbers beyond the range of that type become
    /// infinite.
    func convert<Value: BinaryFloatingPoint>(
        _ count: Int, at raw: UnsafeRawPointer, into target: UnsafeMutablePointer<Value>
    ) {
        switch (kind, byteCount) {
        case (.unsigned, 1): unsafe convertIntegers(UInt8.self, count, raw, target)
        case (.unsigned, 2): unsafe convertIntegers(UInt16.self, count, raw, target)
        case (.unsigned, 4): unsafe convertIntegers(UInt32.self, count, raw, target)
        case (.unsigned, 8): unsafe convertIntegers(UInt64.self, count, raw, target)
        case (.signed, 1): unsafe convertIntegers(Int8.self, count, raw, target)
        case (.signed, 2): unsafe convertIntegers(Int16.self, count, raw, target)
        case (.signed, 4): unsafe convertIntegers(Int32.self, count, raw, target)
        case (.signed, 8): unsafe convertIntegers(Int64.self, count, raw, target)
        case (.real, 2):
            for k in 0..<count { unsafe target[k] = Value(Float16(bitPattern: word(UInt16.self, k, raw))) }
        case (.real, 4):
            for k in 0..<count { unsafe target[k] = Value(Float(bitPattern: word(UInt32.self, k, raw))) }
        case (.real, 8):
            for k in 0..<count { unsafe target[k] = Value(Double(bitPattern: word(UInt64.self, k, raw))) }
        case (.truth, 1):
            for k in 0..<count { unsafe target[k] = word(UInt8.self, k, raw) == 0 ? 0 : 1 }
        default: preconditionFailure("numbers of \(byteCount) bytes")
        }
    }

    /// Converts `count` integers, at any address. Returns whether all are from 0 to `limit`, which `Value` must hold.
    func convert<Value: FixedWidthInteger>(
        _ count: Int, at raw: UnsafeRawPointer, into target: UnsafeMutablePointer<Value>, atMost limit: Int
    ) -> Bool {
        func convertWords<Word: FixedWidthInteger & UnsignedInteger & BitwiseCopyable>(_: Word.Type) -> Bool {
            var largest: Word = 0
            for k in 0..<count {
                let word = unsafe word(Word.self, k, raw)
                largest = max(largest, word)
                unsafe target[k] = Value(truncatingIfNeeded: word)
            }
            // The words are read as unsigned, so a negative number has the top bit set and is the largest.
            return largest <= limit && (kind != .signed || largest.leadingZeroBitCount > 0)
        }
        if kind == .real { return false }
        return switch byteCount {
        case 1: convertWords(UInt8.self)
        case 2: convertWords(UInt16.self)
        case 4: convertWords(UInt32.self)
        default: convertWords(UInt64.self)
        }
    }

    /// Returns the rounding errors (`Label.remainder`) of the integer labels that a Double cannot hold exactly. `raw`
    /// holds `count` labels, starting with row `first`, and need not be aligned.
    func remainders(_ count: Int, at raw: UnsafeRawPointer, firstRow first: Int) -> [LabelRemainder] {
        if byteCount < 8 || kind == .real { return [] }
        return (0..<count).compactMap { k in
            let label =
                unsafe kind == .signed ? Label(word(Int64.self, k, raw)) : Label(word(UInt64.self, k, raw))
            return label.remainder == 0 ? nil : LabelRemainder(row: first + k, remainder: label.remainder)
        }
    }

    @inline(__always)
    private func word<Word: FixedWidthInteger & BitwiseCopyable>(_: Word.Type, _ k: Int, _ raw: UnsafeRawPointer)
        -> Word
    {
        let word = unsafe raw.loadUnaligned(fromByteOffset: k &* MemoryLayout<Word>.size, as: Word.self)
        return isBigEndian ? Word(bigEndian: word) : Word(littleEndian: word)
    }

    @inline(__always)
    private func convertIntegers<Word: FixedWidthInteger & BitwiseCopyable, Value: BinaryFloatingPoint>(
        _: Word.Type, _ count: Int, _ raw: UnsafeRawPointer, _ target: UnsafeMutablePointer<Value>
    ) {
        for k in 0..<count { unsafe target[k] = Value(word(Word.self, k, raw)) }
    }
}
