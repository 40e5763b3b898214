// Draws all ratings of some users or items. The main thread calls it, and all cores help.

package import Platform

/// A sample of ratings, split into training and held-out ratings. Users and items are renumbered without gaps, so their
/// names no longer apply.
///
/// The sample takes all ratings of the chosen users or items. Sampling single ratings would leave each user with only a
/// few, and a model would overfit the sample far sooner than the full data.
package struct RatingsSample {
    private static let ratingsPerBlock = 1 << 12

    package let train: RatingsDataset
    package let held: RatingsDataset
    package let userCount: Int
    package let itemCount: Int
    /// The mean number of ratings per user or item in the sample, relative to that in the full data.
    package let relativeDensity: Double

    /// Samples all ratings of about `share` of the users, or of the items if there are more items than users. Returns
    /// nil if the training or the held-out part would be empty. `isShuffled` puts the training part in a random order.
    package init?(of data: RatingsDataset, share: Double, isShuffled: Bool) throws(InputError) {
        let isByUser = data.users.count >= data.items.count
        func groupKey(ofRow row: Int) -> UInt64 { UInt64(isByUser ? data[row].user : data[row].item) }
        guard let chosen = data.choose(share: share, groups: { $0.map(groupKey) }) else { return nil }
        func usedNumbers(below limit: Int, _ number: (Rating) -> UInt32) throws(InputError) -> UsedNumbers {
            try UsedNumbers(below: limit) { marker in
                for part in [chosen.train, chosen.held] {
                    Blocks.forEach(of: part.count, length: Self.ratingsPerBlock) { block in
                        for row in part[block] { marker.mark(number(data[row])) }
                    }
                }
            }
        }
        let users = try usedNumbers(below: data.users.count) { $0.user }
        let items = try usedNumbers(below: data.items.count) { $0.item }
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
