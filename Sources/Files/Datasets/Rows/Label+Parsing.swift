// Parses labels from text.

package import Platform

extension Label {
    /// Parses a finite number; nil for any other text, and for integers of more than 64 bits.
    package init?(parsing text: some StringProtocol) {
        guard let value = Double(text), value.isFinite else { return nil }
        var digits = Array(text.utf8)
        guard
            let remainder = unsafe digits.withUnsafeMutableBufferPointer({ digits in
                unsafe Decimal.remainder(of: UnsafeBufferPointer(digits), from: value)
            })
        else { return nil }
        self.init(value, remainder: remainder)
    }
}

extension PositiveRule {
    /// Parses the value of `--positive`: labels separated by commas.
    package init(parsing text: String) throws(InputError) {
        var labels: [Label] = []
        for part in text.split(separator: ",", omittingEmptySubsequences: false) {
            guard let label = Label(parsing: part) ?? Spellings.truthValue(String(part)).map({ Label($0) }) else {
                throw InputError(
                    at: .positive, found: "\"\(text)\"",
                    expected: "labels separated by commas, such as 2,3,4")
            }
            labels.append(label)
        }
        self = .labels(labels)
    }
}
