// Finds out whether training rows are sorted by label. The main thread uses this code before a run.

extension MinibatchProblem {
    /// Whether neighbouring rows have equal labels much more often than by chance. A block of such rows is not a random
    /// sample. Always false for fewer than 1,000 rows.
    package var isSortedByLabel: Bool {
        guard let labels = try? values(ofColumn: nil), labels.count >= 1_000 else { return false }
        /// The number of rows with the same label as the row `distance` places later, wrapping around at the end.
        func matches(_ distance: Int) -> Int {
            zip(labels, labels[distance...]).count { $0 == $1 }
                + zip(labels[(labels.count - distance)...], labels).count { $0 == $1 }
        }
        // Rows that are half the data set apart match by chance, or less often if they are sorted.
        let chanceMatches = matches(labels.count / 2)
        // Neighbours must match in more than half of the rows that chance leaves unmatched.
        let unmatched = labels.count - chanceMatches
        return unmatched > 0 && 2 * (matches(1) - chanceMatches) > unmatched
    }
}
