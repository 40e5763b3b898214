// Finds the columns of a table that hold free text. The reading thread uses this code.

internal import Platform

extension TableFields {
    /// Names and addresses mostly have fewer words than this.
    private static let leastWords = 5
    /// A few long strings are categories, such as the answers of a survey.
    private static let leastSentences = 10
    private static let remedyForText =
        "text is not split into words here, so turn it into features first, as scikit-learn's TfidfVectorizer does"

    /// Adds a note on each column of sentences. Throws if training rows have only sentences, most of which occur once.
    func checkSentences(isTraining: Bool) throws(InputError) {
        let columns = (0..<width).filter(hasSentences).map(name(ofFeature:))
        if isTraining, columns.count == width, (0..<width).allSatisfy(hasUniqueRows), let first = columns.first {
            throw InputError(
                at: name, found: "only sentences, as in column \"\(first)\"",
                expected: "numbers or categories; \(Self.remedyForText) "
                    + "(\(Setting.category) makes each whole sentence a category)")
        }
        notes += columns.map { "column \"\($0)\" has sentences; \(Self.remedyForText)" }
    }

    /// Whether most rows have a string in feature k that no other row has.
    private func hasUniqueRows(_ k: Int) -> Bool {
        let counts = texts(ofFeature: k)?.table.counts ?? []
        return 2 * counts.count { $0 == 1 } > counts.reduce(0, +)
    }

    /// Whether the strings of feature k have many words, and rarely repeat.
    private func hasSentences(_ k: Int) -> Bool {
        guard let table = texts(ofFeature: k)?.table, !isDeclaredCategorical(k),
            table.count >= Self.leastSentences
        else { return false }
        let sample = 0..<min(table.count, 100)
        let long = sample.count { table.names[$0].split(whereSeparator: \.isWhitespace).count >= Self.leastWords }
        // Most sampled strings are long, and a string occurs fewer than four times on average.
        return 2 * long > sample.count && 4 * table.count > table.counts.reduce(0, +)
    }
}
