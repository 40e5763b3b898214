// Gives ratings the numbers that a saved model has for their users and items. One thread does this before a run.

package import Platform

extension RatingsDataset {
    package typealias Names = (users: NameTable, items: NameTable)

    /// Divides the ratings into those for training and those that are held out, if any.
    ///
    /// With `known`, all its users and items keep their numbers, also those without a rating here. Those that only the
    /// training ratings have come after them.
    package func split(_ holdOut: HoldOut?, seed: UInt64, after known: Names?) throws(InputError) -> (
        rest: RatingsDataset, held: RatingsDataset?
    ) {
        let (rest, held): (RatingsDataset, RatingsDataset?)
        var heldRows: [Int] = []
        switch holdOut {
        case nil: (rest, held) = (self, nil)
        case .every(let k):
            (rest, held) = try split(holdingOutEvery: k)
            if known != nil { heldRows = Array(stride(from: k - 1, to: rowCount, by: k)) }
        case .share(let share):
            (rest, held) = try split(holdingOut: share, seed: seed)
            if known != nil {
                let isHeld = try heldOut(share, of: rowCount, name: name, seed: seed)
                heldRows = isHeld.indices.filter { isHeld[$0] }
            }
        }
        guard let known else { return (rest, held) }
        let names = (known.users.adding(rest.users), known.items.adding(rest.items))
        let train = try rest.renumbered(0..<rest.rowCount, as: names, name: name)
        guard let held else { return (train, nil) }
        // `held` has lost the names that `rest` lacks, but the model may know them.
        return (train, try renumbered(heldRows, as: names, name: held.name))
    }

    private func renumbered(_ chosen: some Collection<Int>, as names: Names, name: String) throws(InputError)
        -> RatingsDataset
    {
        let (userNumbers, itemNumbers) = (names.users.numbers(of: users), names.items.numbers(of: items))
        let ratings = try PageBuffer<Rating>(count: chosen.count, hugePages: true)
        var unknown = Unknown()
        var strangers = (users: Set<UInt32>(), items: Set<UInt32>())
        for (place, row) in chosen.enumerated() {
            let rating = self[row]
            let (user, item) = (userNumbers[Int(rating.user)], itemNumbers[Int(rating.item)])
            if user == Rating.unknown { strangers.users.insert(rating.user) }
            if item == Rating.unknown { strangers.items.insert(rating.item) }
            if user == Rating.unknown || item == Rating.unknown { unknown.ratings += 1 }
            unsafe ratings.pointer[place] = Rating(user: user, item: item, value: rating.value)
        }
        unknown.users = strangers.users.count
        unknown.items = strangers.items.count
        return RatingsDataset(
            name: name, users: names.users, items: names.items, unknown: unknown, ratings: ratings,
            columnNames: columnNames)
    }

    /// What training ratings add to a model, whose users and items have the lowest numbers.
    package struct Growth: Sendable {
        /// The share of the ratings' users and items that are new. Each counts once for each of its ratings.
        package let newShare: Double
        /// The model's users and items that have no rating here.
        package let absent: (users: Int, items: Int)
        /// The numbers of the new users that rate an old item, and of the new items that an old user rates.
        package let linked: (users: [Int], items: [Int])
    }

    /// Compares the ratings with a model that has the first `users` users and the first `items` items.
    package func growth(users oldUsers: Int, items oldItems: Int) -> Growth {
        var isLinked = (
            users: [Bool](repeating: false, count: users.count), items: [Bool](repeating: false, count: items.count)
        )
        for row in 0..<rowCount {
            let (user, item) = (Int(self[row].user), Int(self[row].item))
            if item < oldItems { isLinked.users[user] = true }
            if user < oldUsers { isLinked.items[item] = true }
        }
        let counts = counts
        let new = counts.users[oldUsers...].reduce(0, +) + counts.items[oldItems...].reduce(0, +)
        return Growth(
            newShare: Double(new) / Double(2 * max(1, rowCount)),
            absent: (counts.users[..<oldUsers].count { $0 == 0 }, counts.items[..<oldItems].count { $0 == 0 }),
            linked: (
                (oldUsers..<users.count).filter { isLinked.users[$0] },
                (oldItems..<items.count).filter { isLinked.items[$0] }
            ))
    }
}

extension NameTable {
    /// These names, followed by those of `other` that are not among them in any spelling.
    fileprivate func adding(_ other: NameTable) -> NameTable {
        var all = self
        for (own, number) in numbers(of: other).enumerated() where number == Rating.unknown { all.insert(other[own]) }
        return all
    }
}
