// Reads the size of a figure on paper.

package import Platform

/// The size of a figure on paper, in inches.
package struct FigureSize: Sendable {
    let width: Double
    /// The height; nil lets the figure be as high as it needs.
    let height: Double?
    /// The option that gave the size, for errors.
    let place: String

    /// The size of a chart of dots for which the user has given none.
    static let usual = FigureSize(width: 6)

    private static let unitsPerInch: [(name: String, count: Double)] = [
        ("in", 1), ("cm", 2.54), ("mm", 25.4), ("pt", 72),
    ]
    private static let widths = 2.0...20
    private static let heights = 1.0...40

    init(width: Double) {
        self.width = width
        height = nil
        place = "the size"
    }

    /// Reads `WIDTH` or `WIDTHxHEIGHT`, such as `3.3in` or `8.4cmx6cm`. In `3.3x4in`, the unit applies to both.
    package init(parsing text: String, at place: String) throws(InputError) {
        let sides = text.split(separator: "x", omittingEmptySubsequences: false)
        let lengths = sides.compactMap { Self.inches($0, defaultUnit: text.suffix(2)) }
        guard lengths.count == sides.count, sides.count <= 2 else {
            throw InputError(
                at: place, found: "\"\(text)\"",
                expected: "a width in in, cm, mm or pt, and optionally a height, such as 3.3in or 8.4cmx6cm")
        }
        guard Self.widths.contains(lengths[0]), lengths.dropFirst().allSatisfy(Self.heights.contains) else {
            throw InputError(at: place, found: text, expected: "a width of 2in to 20in, and a height of 1in to 40in")
        }
        width = lengths[0]
        height = lengths.count > 1 ? lengths[1] : nil
        self.place = place
    }

    private static func inches(_ side: Substring, defaultUnit: Substring) -> Double? {
        let digits = side.prefix { $0 == "." || $0.isASCII && $0.isNumber }
        let name = digits.endIndex == side.endIndex ? defaultUnit : side[digits.endIndex...]
        guard let number = Double(digits), let unit = unitsPerInch.first(where: { $0.name == name }) else { return nil }
        return number / unit.count
    }
}
