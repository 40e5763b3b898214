// Reads integers from messages.

extension RawSpan {
    /// The little-endian integer at byte `offset`, which need not be aligned. Traps if the integer is not entirely
    /// within the bytes.
    @inlinable public func littleEndian<Integer: FixedWidthInteger & BitwiseCopyable>(
        at offset: Int, as _: Integer.Type
    ) -> Integer {
        // Safe: this call checks its bounds, and any bits are a valid integer.
        unsafe Integer(littleEndian: unsafeLoadUnaligned(fromByteOffset: offset, as: Integer.self))
    }
}
