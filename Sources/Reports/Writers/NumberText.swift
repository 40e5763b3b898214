// Turns numbers into digits.

import Glibc
internal import Platform

/// Implements the number formats of `Quantity`. They are documented there.
package enum NumberText {
    package static func number(_ value: Double, digits: Int = 4) -> String {
        guard value.isFinite else { return nonFinite(value) }
        guard value != 0 else { return "0" }
        let magnitude = exponent(of: value, digits: digits)
        guard (-4..<7).contains(magnitude) else { return scientific(value, digits: digits) }
        return fixed(value, decimals: max(0, digits - 1 - magnitude))
    }

    package static func plain(_ value: Double, digits: Int = 6) -> String {
        let text = number(value, digits: digits)
        guard text.contains("."), !text.contains("e") else { return text }
        return String(text.reversed().drop { $0 == "0" }.drop { $0 == "." }.reversed())
    }

    package static func fixed(_ value: Double, decimals: Int) -> String {
        guard value.isFinite else { return nonFinite(value) }
        return format("%.*f", decimals, value)
    }

    /// The shortest text that reads back as `value`, which must be finite. Whole numbers below 10^15 have no decimal
    /// point.
    package static func exact(_ value: Double) -> String {
        if let whole = Int(exactly: value), abs(value) < 1e15 { return String(whole) }
        return value.description
    }

    package static func nonFinite(_ value: Double) -> String {
        if value.isNaN { return "nan" }
        return value > 0 ? "inf" : "-inf"
    }

    /// The decimal exponent of `value` after rounding to `digits` significant digits: 1 for 9.9996 with 4 digits.
    package static func exponent(of value: Double, digits: Int) -> Int {
        let text = scientific(value, digits: digits)
        return text.split(separator: "e").last.flatMap { Int($0) } ?? 0
    }

    private static func scientific(_ value: Double, digits: Int) -> String {
        format("%.*e", digits - 1, value)
    }

    /// The locale "C". It is never changed or freed, so all threads may use it.
    nonisolated(unsafe) private static let plainLocale = unsafe newlocale(1 << LC_NUMERIC, "C", nil)

    private static func format(_ pattern: String, _ digits: Int, _ value: Double) -> String {
        // A host program may have chosen a locale with a decimal comma.
        let previous = unsafe uselocale(plainLocale)
        defer { unsafe uselocale(previous) }
        // The largest `Double` has 309 digits before the point.
        var buffer = [CChar](repeating: 0, count: 400)
        let count = unsafe withVaList([Int32(digits), value]) { unsafe vsnprintf(&buffer, buffer.count, pattern, $0) }
        return String(decoding: buffer.prefix(Int(count)).map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }
}

extension Double: CSVValue {
    /// The exact text of the number. NaN and infinity are empty fields.
    package var csvField: String { isFinite ? NumberText.exact(self) : "" }
}
