// Parses counts as people write them, such as `25M`.

package import Platform

/// A count such as `64`, `100k`, `25M`, `25e6` or `1_000_000`.
package enum CountText {
    private static let units: [Character: Double] = ["k": 1e3, "K": 1e3, "M": 1e6, "G": 1e9, "B": 1e9, "T": 1e12]

    /// The whole number in `text`. Throws at `place` if `text` is not a whole number or lies outside `range`.
    package static func count(
        parsing text: String, in range: ClosedRange<Int> = 1...Int.max, at place: String
    ) throws(InputError) -> Int {
        let bounds =
            range.upperBound == .max ? "at least \(range.lowerBound)" : "\(range.lowerBound) to \(range.upperBound)"
        func refusal(_ expected: String) -> InputError {
            InputError(at: place, found: Int(text) == nil ? "\"\(text)\"" : text, expected: expected)
        }
        let digits = text.filter { $0 != "_" }
        if let count = Int(digits) {
            guard range.contains(count) else { throw refusal(bounds) }
            return count
        }
        let unit = digits.last.flatMap { units[$0] }
        let number = unit == nil ? digits : String(digits.dropLast())
        // Checks the characters first: `Double` also accepts "nan", "inf" and hexadecimal digits.
        guard number.allSatisfy({ "0123456789+-.eE".contains($0) }), let value = Double(number) else {
            throw refusal("a whole number such as 64, 100k or 25M")
        }
        let product = value * (unit ?? 1)
        let rounded = product.rounded(.toNearestOrEven)
        // The product must be whole apart from rounding errors, and must fit into an Int, which ends at 9.2e18.
        guard abs(product - rounded) < 1e-6, abs(rounded) < 9e18 else {
            throw refusal("a whole number such as 64, 100k or 25M")
        }
        guard range.contains(Int(rounded)) else { throw refusal(bounds) }
        return Int(rounded)
    }
}
