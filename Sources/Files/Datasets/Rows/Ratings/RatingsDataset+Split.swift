// Holds out ratings for testing if there is no test file. One thread calls it before a run, and all cores work.

package import Platform
internal import Synchronization

extension RatingsDataset {
    /// Holds out every `k`th rating. A user or item that occurs only in held-out ratings is marked as unknown.
    ///
    /// Throws if the remaining or the held-out data would be empty.
    package func split(holdingOutEvery k: Int) throws(InputError) -> (rest: RatingsDataset, held: RatingsDataset) {
        let heldCount = rowCount / k
        guard heldCount > 0 && heldCount < rowCount else {
            throw InputError(
                at: .holdOut, found: "\(k) for \(rowCount) ratings",
                expected: "a number from 2 to the number of ratings")
        }
        return try split(name: "\(name), one in \(k)", isHeld: Blocks.elements(of: rowCount) { ($0 + 1) % k == 0 })
    }

    /// Holds out a share of the ratings, drawn at random.
    package func split(holdingOut share: Double, seed: UInt64) throws(InputError) -> (
        rest: RatingsDataset, held: RatingsDataset
    ) {
        try split(name: "\(name), \(100 * share)%", isHeld: heldOut(share, of: rowCount, name: name, seed: seed))
    }

    private func split(name heldName: String, isHeld: [Bool]) throws(InputError) -> (
        rest: RatingsDataset, held: RatingsDataset
    ) {
        defer { withExtendedLifetime(self) {} }
        let rows = unsafe rows
        let users = TrainingNumbering(users, isHeld: isHeld) { unsafe rows[$0].user }
        let items = TrainingNumbering(items, isHeld: isHeld) { unsafe rows[$0].item }
        // The number of held-out rows before each block, and then their total.
        let heldStarts = Blocks.starts(of: rowCount) { block in block.count { isHeld[$0] } }
        try MemoryEstimate.requireRoomForCopy(of: rowCount, bytes: MemoryLayout<Rating>.stride, at: name)
        let held = try PageBuffer<Rating>(count: heldStarts[heldStarts.count - 1])
        let rest = try PageBuffer<Rating>(count: rowCount - held.count)
        let heldRows = unsafe held.pointer
        let restRows = unsafe rest.pointer
        var unknown = Unknown()
        // A name is unknown if it occurs in held-out rows only.
        unknown.users = self.users.count - users.names.count - users.unusedCount
        unknown.items = self.items.count - items.names.count - items.unusedCount
        unknown.ratings = Blocks.sum(of: rowCount) { block in
            var heldBefore = heldStarts[block.lowerBound / Blocks.usualLength]
            var unknownCount = 0
            for row in block {
                var rating = unsafe rows[row]
                rating.user = users.numbers[Int(rating.user)]
                rating.item = items.numbers[Int(rating.item)]
                if rating.pair == nil { unknownCount += 1 }
                if isHeld[row] {
                    unsafe heldRows[heldBefore] = rating
                    heldBefore += 1
                } else {
                    unsafe restRows[row - heldBefore] = rating
                }
            }
            return unknownCount
        }
        return (
            RatingsDataset(
                name: name, users: users.names, items: items.names, unknown: Unknown(), ratings: rest,
                columnNames: columnNames),
            RatingsDataset(
                name: heldName, users: users.names, items: items.names, unknown: unknown, ratings: held,
                columnNames: columnNames)
        )
    }
}

/// Renumbers the users, or the items, in the order in which they first occur in the rows that are not held out.
private struct TrainingNumbering {
    let names: NameTable
    /// The new number for each old one, or `Rating.unknown`.
    let numbers: [UInt32]
    /// How many of the old names occur in no row at all.
    let unusedCount: Int

    init(_ old: NameTable, isHeld: [Bool], number: (_ row: Int) -> UInt32) {
        // `firstRows` gets the first training row of each name, or one of two markers that are larger than any row.
        let unused = Int.max
        let onlyHeld = Int.max - 1
        var firstRows = Blocks.elements(of: old.count) { _ in unused }
        unsafe firstRows.withUnsafeMutableBufferPointer { buffer in
            guard let firstRows = buffer.baseAddress else { return }
            Blocks.forEach(of: isHeld.count) { rows in
                for row in rows {
                    let first = unsafe (firstRows + Int(number(row))).atomic
                    let candidate = isHeld[row] ? onlyHeld : row
                    // Relaxed ordering suffices: only the minimum matters, and the end of the loop orders it. Loading
                    // first avoids repeated writes to the cache line of a frequent name.
                    if unsafe candidate < first.pointee.load(ordering: .relaxed) {
                        unsafe first.pointee.min(candidate, ordering: .relaxed)
                    }
                }
            }
        }
        let rowsWithNewName = Blocks.indices(of: isHeld.count) { firstRows[Int(number($0))] == $0 }
        let oldNumbers = Blocks.elements(of: rowsWithNewName.count) { Int(number(rowsWithNewName[$0])) }
        var numbers = Blocks.elements(of: old.count) { _ in Rating.unknown }
        unsafe numbers.withUnsafeMutableBufferPointer { buffer in
            let numbers = unsafe buffer
            Blocks.forEach(of: oldNumbers.count) { block in
                for new in block { unsafe numbers[oldNumbers[new]] = UInt32(new) }
            }
        }
        self.numbers = numbers
        names = NameTable(distinct: old.list.selecting(oldNumbers))
        unusedCount = Blocks.matches(of: old.count) { firstRows[$0] == unused }
    }
}
