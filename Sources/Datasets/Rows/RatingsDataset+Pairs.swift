// Counts pairs of a user and an item that occur more than once. One thread does this before a run.

public import Platform

extension RatingsDataset {
    /// A note on the first user or item whose name differs from another one only in no-break spaces; nil if there is none.
    public var nameNote: String? {
        (users.nearlyTwice ?? items.nearlyTwice).map { name in
            "\"\(name)\" occurs with a no-break space and with a plain one, which count as different names"
        }
    }

    /// The number of ratings whose user has rated the same item in an earlier row.
    public func repeatedPairs() throws(InputError) -> Int { try commonPairs(with: nil) }

    /// The share of all pairs of a user and an item that have a rating, from 0 to 1. A repeated pair counts once.
    package func density() throws(InputError) -> Double {
        Double(rowCount - (try repeatedPairs())) / Double(users.count) / Double(items.count)
    }

    /// The number of ratings in `test` whose user has also rated the same item in this data set.
    ///
    /// - Precondition: `test` was read with the names of this data set.
    public func pairs(in test: RatingsDataset) throws(InputError) -> Int { try commonPairs(with: test) }

    private func commonPairs(with test: RatingsDataset?) throws(InputError) -> Int {
        let own = try PairsByUser(self)
        let others = if let test { try PairsByUser(test, userCount: users.count) } else { own }
        // For each item: the last user that rated it, plus 1.
        let raters = try PageBuffer<UInt32>(count: max(1, items.count))
        var count = 0
        for user in 0..<users.count {
            let mark = UInt32(user) + 1
            for k in own.places(of: user) {
                let item = own.item(at: k)
                if unsafe test == nil && raters.pointer[item] == mark { count += 1 }
                unsafe raters.pointer[item] = mark
            }
            if test == nil { continue }
            for k in others.places(of: user) where unsafe raters.pointer[others.item(at: k)] == mark { count += 1 }
        }
        return count
    }
}

/// The items that each user has rated.
@safe private final class PairsByUser {
    private let ends: PageBuffer<Int>
    private let sorted: PageBuffer<UInt32>

    init(_ data: RatingsDataset, userCount: Int? = nil) throws(InputError) {
        let users = userCount ?? data.users.count
        ends = try PageBuffer(count: users + 1)
        sorted = try PageBuffer(count: max(1, data.rowCount))
        /// The user and the item of a row; nil if one of them is unknown.
        func pair(_ row: Int) -> (user: Int, item: UInt32)? {
            let rating = data[row]
            if rating.user == Rating.unknown || rating.item == Rating.unknown { return nil }
            return (Int(rating.user), rating.item)
        }
        let counts = unsafe ends.pointer
        for row in 0..<data.rowCount {
            if let user = pair(row)?.user { unsafe counts[user + 1] = counts[user + 1] + 1 }
        }
        for user in 0..<users { unsafe counts[user + 1] = counts[user + 1] + counts[user] }
        // Each entry of `ends` begins as the start offset of a user's items. It advances with each stored item, and so
        // finishes as the end offset.
        for row in 0..<data.rowCount {
            guard let (user, item) = pair(row) else { continue }
            let place = unsafe ends.pointer[user]
            unsafe sorted.pointer[place] = item
            unsafe ends.pointer[user] = place + 1
        }
    }

    /// The places of a user's items.
    func places(of user: Int) -> Range<Int> {
        unsafe (user == 0 ? 0 : ends.pointer[user - 1])..<ends.pointer[user]
    }

    func item(at place: Int) -> Int { unsafe Int(sorted.pointer[place]) }
}
