// Renumbers users and items to match those of a saved model. One thread calls it, and all cores work.

package import Platform
internal import Synchronization

extension RatingsDataset {
    package typealias Names = (users: NameTable, items: NameTable)

    /// Divides the ratings into those for training and those that are held out, if any.
    ///
    /// If `known` is given, all its users and items keep their numbers, even if they have no rating here. New users and
    /// items of the training ratings are numbered after them.
    package func split(_ holdOut: HoldOut?, seed: UInt64, after known: Names?) throws(InputError) -> (
        rest: RatingsDataset, held: RatingsDataset?
    ) {
        let rest: RatingsDataset
        let held: RatingsDataset?
        // The indices of the held-out rows. They are needed only with `known`.
        var heldRows: [Int] = []
        switch holdOut {
        case nil:
            rest = self
            held = nil
        case .every(let k):
            (rest, held) = try split(holdingOutEvery: k)
            if known != nil { heldRows = Array(stride(from: k - 1, to: rowCount, by: k)) }
        case .share(let share):
            (rest, held) = try split(holdingOut: share, seed: seed)
            if known != nil {
                let isHeld = try heldOut(share, of: rowCount, name: name, seed: seed)
                heldRows = Blocks.indices(of: rowCount) { isHeld[$0] }
            }
        }
        guard let known else { return (rest, held) }
        let names = (known.users.adding(rest.users), known.items.adding(rest.items))
        let train = try rest.renumbered(0..<rest.rowCount, as: names, name: name)
        guard let held else { return (train, nil) }
        // Rebuild the held-out rows from the original ratings. `held` cannot be used: it marks a user or item as
        // unknown if the training rows lack it, even if the saved model knows it.
        return (train, try renumbered(heldRows, as: names, name: held.name))
    }

    /// The ratings in the rows `chosen`, with the numbers that their users and items have in `names`.
    private func renumbered(_ chosen: some RandomAccessCollection<Int>, as names: Names, name: String)
        throws(InputError)
        -> RatingsDataset
    {
        let userNumbers = names.users.numbers(ofAnySpelling: users)
        let itemNumbers = names.items.numbers(ofAnySpelling: items)
        let ratings = try PageBuffer<Rating>(count: chosen.count, hugePages: true)
        let target = unsafe ratings.pointer
        func original(_ place: Int) -> Rating { self[chosen[chosen.index(chosen.startIndex, offsetBy: place)]] }
        Blocks.forEach(of: chosen.count) { block in
            for place in block {
                let rating = original(place)
                unsafe target[place] = Rating(
                    user: userNumbers[Int(rating.user)], item: itemNumbers[Int(rating.item)], value: rating.value)
            }
        }
        let unknownRows = Blocks.indices(of: chosen.count) { unsafe target[$0].pair == nil }
        /// The number of distinct users, or items, that occur in the chosen rows but have no new number.
        func unknownNameCount(_ newNumbers: [UInt32], _ oldNumber: (Rating) -> UInt32) -> Int {
            let occurs = Self.occurrences(below: newNumbers.count, in: unknownRows.count) { k in
                Int(oldNumber(original(unknownRows[k])))
            }
            return Blocks.matches(of: newNumbers.count) { occurs[$0] != 0 && newNumbers[$0] == Rating.unknown }
        }
        var unknown = Unknown()
        unknown.ratings = unknownRows.count
        unknown.users = unknownNameCount(userNumbers) { $0.user }
        unknown.items = unknownNameCount(itemNumbers) { $0.item }
        return RatingsDataset(
            name: name, users: names.users, items: names.items, unknown: unknown, ratings: ratings,
            columnNames: columnNames)
    }

    /// Returns a flag for each number below `limit`: 1 if it occurs in any of the `count` rows, otherwise 0.
    private static func occurrences(below limit: Int, in count: Int, number: (_ row: Int) -> Int?) -> [UInt8] {
        var marks = [UInt8](repeating: 0, count: limit)
        unsafe marks.withUnsafeMutableBufferPointer { buffer in
            guard let marks = buffer.baseAddress else { return }
            Blocks.forEach(of: count) { rows in
                for row in rows {
                    guard let marked = number(row) else { continue }
                    let mark = unsafe (marks + marked).atomic
                    // Relaxed ordering suffices: the end of the loop orders the stores. Loading first avoids repeated
                    // writes to the cache line of a frequent number.
                    if unsafe mark.pointee.load(ordering: .relaxed) == 0 {
                        unsafe mark.pointee.store(1, ordering: .relaxed)
                    }
                }
            }
        }
        return marks
    }

    /// The users and items that training ratings add to a saved model. The model's own users and items have the lowest
    /// numbers.
    package struct Growth: Sendable {
        /// The share of all occurrences of users and items in the ratings that belong to new users and items.
        package let newShare: Double
        /// The model's users and items that have no rating here.
        package let absent: (users: Int, items: Int)
        /// The indices of the new users that rate an item of the model, and of the new items that a user of the model
        /// rates.
        package let linked: (users: [Int], items: [Int])
    }

    /// Compares the ratings with a model that has the first `users` users and the first `items` items.
    package func growth(users oldUsers: Int, items oldItems: Int) -> Growth {
        let linkedUsers = Self.occurrences(below: users.count, in: rowCount) {
            self[$0].item < oldItems ? Int(self[$0].user) : nil
        }
        let linkedItems = Self.occurrences(below: items.count, in: rowCount) {
            self[$0].user < oldUsers ? Int(self[$0].item) : nil
        }
        let counts = counts
        // Each rating has two occurrences: its user and its item.
        let newOccurrences = counts.users[oldUsers...].reduce(0, +) + counts.items[oldItems...].reduce(0, +)
        return Growth(
            newShare: Double(newOccurrences) / Double(2 * max(1, rowCount)),
            absent: (counts.users[..<oldUsers].count { $0 == 0 }, counts.items[..<oldItems].count { $0 == 0 }),
            linked: (
                (oldUsers..<users.count).filter { linkedUsers[$0] != 0 },
                (oldItems..<items.count).filter { linkedItems[$0] != 0 }
            ))
    }
}
