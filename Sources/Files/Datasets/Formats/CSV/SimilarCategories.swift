// Finds categories that the user may not have intended. The reading thread calls it once for each text column.

extension TableFields {
    /// Returns a note if categories differ only in case, spaces, full-width letters or a final period, such as `Oslo`
    /// and `oslo`; otherwise nil.
    static func note(onSimilar categories: [String], in column: String) -> String? {
        var firstSpellings: [String: String] = [:]
        var pairs: [(String, String)] = []
        for category in categories {
            // East Asian keyboards produce full-width letters. Their code points are 0xFEE0 above those of ASCII.
            let narrow = String(
                String.UnicodeScalarView(
                    category.unicodeScalars.map {
                        (0xFF01...0xFF5E).contains($0.value) ? Unicode.Scalar(UInt8($0.value - 0xFEE0)) : $0
                    }))
            var plain = narrow.lowercased().split(whereSeparator: \.isWhitespace).joined(separator: " ")
            while plain.last == "." { plain.removeLast() }
            if let other = firstSpellings[plain] {
                pairs.append((other, category))
            } else {
                firstSpellings[plain] = category
            }
        }
        guard let (a, b) = pairs.first else { return nil }
        let noun = pairs.count > 2 ? "pairs" : "pair"
        let more = pairs.count > 1 ? ", and \(pairs.count - 1) more such \(noun)" : ""
        return "column \"\(column)\": \"\(a)\" and \"\(b)\" count as different categories\(more); "
            + "if they mean the same, write them alike"
    }

    /// A note if most categories of a column are numbers with an unknown unit, such as `5 kg`; otherwise nil. If
    /// `categories` is only a sample, `count` is the number of all categories.
    static func note(onQuantities categories: [String], of count: Int? = nil, in column: String) -> String? {
        func unit(_ text: String) -> Substring { text.drop { $0.isNumber || "-.,".contains($0) } }
        let quantities = categories.filter { $0.contains(where: \.isNumber) && !unit($0).contains(where: \.isNumber) }
        // The example must show what keeps it from being a number: a unit, or a dash at the end as in `5.-`.
        guard quantities.count > 2, 4 * quantities.count >= 3 * categories.count,
            let example = quantities.first(where: { !unit($0).isEmpty || $0.last == "-" })
        else { return nil }
        return "column \"\(column)\" is read as \(count ?? categories.count) categories, such as \"\(example)\"; "
            + "if these are quantities, write them as plain numbers"
    }
}
