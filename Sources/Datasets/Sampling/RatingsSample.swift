// Draws all ratings of some users or items. The main thread calls it, and all cores help.

package import Platform

/// Training ratings and held-out ratings whose users and items are renumbered without gaps. Their names no longer apply.
///
/// A sample of single ratings would leave each user with few of them, so that a model overfits it far sooner than all ratings.
package struct RatingsSample {
    private static let ratingsPerBlock = 1 << 12

    package let train: RatingsDataset
    package let held: RatingsDataset
    package let userCount: Int
    package let itemCount: Int
    /// The ratings for each user or item in the sample, divided by those in all data.
    package let relativeDensity: Double

    /// The ratings of about `share` of the users, or of the items if these are more. Nil if a part would be empty.
    package init?(of data: RatingsDataset, share: Double, isShuffled: Bool) throws(InputError) {
        let isByUser = data.users.count >= data.items.count
        let chosen = data.choose(share: share) { rows in rows.map { UInt64(isByUser ? data[$0].user : data[$0].item) } }
        guard let chosen else { return nil }
        func used(below limit: Int, _ number: (Rating) -> UInt32) throws(InputError) -> UsedNumbers {
            try UsedNumbers(below: limit) { marker in
                for part in [chosen.train, chosen.held] {
                    Blocks.forEach(of: part.count, length: Self.ratingsPerBlock) { block in
                        for row in part[block] { marker.mark(number(data[row])) }
                    }
                }
            }
        }
        let users = try used(below: data.users.count) { $0.user }
        let items = try used(below: data.items.count) { $0.item }
        train = try Self.copy(isShuffled ? chosen.shuffledTrain : chosen.train, of: data, users, items)
        held = try Self.copy(chosen.held, of: data, users, items)
        userCount = users.count
        itemCount = items.count
        let density = Double(chosen.train.count + chosen.held.count) / Double(userCount + itemCount)
        relativeDensity = density * Double(data.users.count + data.items.count) / Double(data.rowCount)
    }

    private static func copy(
        _ rows: [Int], of data: RatingsDataset, _ users: borrowing UsedNumbers, _ items: borrowing UsedNumbers
    ) throws(InputError) -> RatingsDataset {
        let buffer = try PageBuffer<Rating>(count: rows.count)
        let ratings = unsafe buffer.pointer
        Blocks.forEach(of: rows.count, length: ratingsPerBlock) { block in
            for place in block {
                let rating = data[rows[place]]
                unsafe ratings[place] = Rating(user: users[rating.user], item: items[rating.item], value: rating.value)
            }
        }
        return RatingsDataset(name: data.name, users: data.users, items: data.items, unknown: .init(), ratings: buffer)
    }
}
