// Suggests the intended name for a misspelt one.

extension Sequence where Element: StringProtocol {
    /// The name most similar to `text`; nil if every name differs in more than a third of its letters.
    package func nearest(to text: some StringProtocol) -> Element? {
        let letters = Array(text.lowercased())
        var best: (name: Element, distance: Int)?
        for name in self {
            let distance = editDistance(letters, Array(name.lowercased()))
            guard distance <= Swift.max(1, name.count / 3) else { continue }
            if let best, best.distance <= distance { continue }
            best = (name, distance)
        }
        return best?.name
    }
}

/// The edit distance of two texts: the number of insertions, deletions, replacements and swaps of neighbouring letters
/// between them.
private func editDistance(_ a: [Character], _ b: [Character]) -> Int {
    // rows[i][j] is the distance between the first i letters of `a` and the first j letters of `b`.
    var rows = [[Int]](repeating: [Int](repeating: 0, count: b.count + 1), count: a.count + 1)
    for i in 0...a.count { rows[i][0] = i }
    for j in 0...b.count { rows[0][j] = j }
    for i in a.indices {
        for j in b.indices {
            var least = Swift.min(rows[i][j + 1], rows[i + 1][j]) + 1
            least = Swift.min(least, rows[i][j] + (a[i] == b[j] ? 0 : 1))
            if i > 0, j > 0, a[i] == b[j - 1], a[i - 1] == b[j] { least = Swift.min(least, rows[i - 1][j - 1] + 1) }
            rows[i + 1][j + 1] = least
        }
    }
    return rows[a.count][b.count]
}

extension InputError {
    /// An error for a name that is not in `names`. The error lists the names and suggests one of them.
    ///
    /// `elsewhere` maps names from papers or other programs to names in `names`. If it has no entry for `text`, the
    /// error suggests the most similar name. `kind` is printed directly before the list of names.
    public init(
        at place: String, unknown text: some StringProtocol, expected names: [String], as kind: String = "",
        elsewhere: [String: String] = [:]
    ) {
        let translated = elsewhere[text.lowercased().filter { $0.isLetter || $0.isNumber }]
        let meant = translated ?? names.nearest(to: text)
        // Leaves out a long list of names, because it would hide the suggestion.
        let list =
            if meant != nil && names.count > 20 {
                "one of \(names.count) names"
            } else if names.count < 2 {
                names.joined()
            } else {
                names.dropLast().joined(separator: ", ") + " or " + names[names.count - 1]
            }
        let nearest = meant.map { "; did you mean \($0)?" } ?? ""
        self.init(at: place, found: "\"\(text)\"", expected: kind + list + nearest)
    }
}
