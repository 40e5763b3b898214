// Counts pairs of a user and an item that occur more than once. One thread calls it, and all cores count.

package import Platform

extension RatingsDataset {
    /// A note on the first user or item whose name differs from another one only in no-break spaces; nil if there is
    /// none.
    package var nameNote: String? {
        (users.nameDifferingByNoBreakSpace ?? items.nameDifferingByNoBreakSpace).map { name in
            "\"\(name)\" occurs with a no-break space and with a plain one, which count as different names"
        }
    }

    /// The number of ratings whose user has rated the same item in an earlier row.
    package func repeatedPairs() throws(InputError) -> Int { try pairs().repeats }

    /// The share of all pairs of a user and an item that have a rating, from 0 to 1. A repeated pair counts once.
    package func density() throws(InputError) -> Double {
        Double(rowCount - (try repeatedPairs())) / Double(users.count) / Double(items.count)
    }

    /// The number of ratings in `test` whose user has also rated the same item in this data set.
    ///
    /// - Precondition: `test` was read with the names of this data set.
    package func pairs(in test: RatingsDataset) throws(InputError) -> Int {
        let knownPairs = try pairs()
        return Blocks.matches(of: test.rowCount, length: Blocks.shortLength) { row in
            guard let pair = test[row].pair else { return false }
            return knownPairs.contains(pair)
        }
    }

    private func pairs() throws(InputError) -> KeySet { try KeySet(count: rowCount) { self[$0].pair } }
}
