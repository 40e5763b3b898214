// Represents a label exactly as it is written in a file.

/// The label of a row. Integers of up to 64 bits are kept exactly, because labels may be IDs.
@usableFromInline package struct Label: Hashable, Sendable {
    /// The Double that is nearest to the label.
    @usableFromInline package let value: Double
    /// The difference between an integer beyond 2^53 and `value`; 0 for any other number.
    @usableFromInline package let remainder: Int16

    @inlinable package init(_ value: Double, remainder: Int16) {
        self.value = value
        self.remainder = remainder
    }

    @inlinable package init(_ value: Double) { self.init(value, remainder: 0) }

    @inlinable package init(_ whole: some FixedWidthInteger) {
        let value = Double(whole)
        self.init(value, remainder: Int16(Int128(whole) - Int128(value)))
    }

    /// `InputError.expected` in errors about labels with too many digits.
    package static let expected = "a label of at most 64 bits"

    package var isWhole: Bool { value == value.rounded() }

    /// The number as people write it: `3`, not `3.0`.
    package var text: String {
        isWhole && value.magnitude <= 0x1p64 ? "\(Int128(value) + Int128(remainder))" : "\(value)"
    }
}

extension Label: Comparable {
    @inlinable package static func < (a: Label, b: Label) -> Bool { (a.value, a.remainder) < (b.value, b.remainder) }
}

extension Label: ExpressibleByIntegerLiteral, ExpressibleByFloatLiteral {
    @usableFromInline package init(integerLiteral whole: Int) { self.init(whole) }
    @usableFromInline package init(floatLiteral value: Double) { self.init(value) }
}

extension Label: Encodable {
    /// Encodes a number with all its digits.
    @usableFromInline package func encode(to encoder: any Encoder) throws {
        var container = encoder.singleValueContainer()
        if let whole = Int64(text) {
            try container.encode(whole)
        } else if let whole = UInt64(text) {
            try container.encode(whole)
        } else {
            try container.encode(value)
        }
    }
}
