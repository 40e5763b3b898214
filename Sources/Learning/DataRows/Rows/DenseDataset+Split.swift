// Holds out rows for testing if there is no test file. One thread calls it before a run, and all cores work.

internal import Kernels
package import Platform

extension DenseDataset {
    /// Holds out a share of the rows, drawn at random, for testing. The others are for training. Both keep the order of
    /// the file.
    ///
    /// Throws if the training set or the test set would be empty.
    /// - Precondition: the share is above 0 and below 1.
    package func split(holdingOut share: Double, seed: UInt64) throws(InputError) -> (
        train: DenseDataset, test: DenseDataset
    ) {
        let isHeld = try heldOut(share, of: rowCount, name: name, seed: seed)
        let training = Blocks.indices(of: rowCount) { !isHeld[$0] }
        let held = Blocks.indices(of: rowCount) { isHeld[$0] }
        return (try copy(training.count) { training[$0] }, try copy(held.count) { held[$0] })
    }

    /// Holds out rows k, 2k, 3k, … of the file, counted from 1, for testing. The others are for training. Both keep the
    /// order of the file.
    ///
    /// Throws if there are fewer than k rows.
    /// - Precondition: k is at least 2.
    package func split(holdingOutEvery k: Int) throws(InputError) -> (train: DenseDataset, test: DenseDataset) {
        try requireRows(toHoldOutEvery: k, of: rowCount, name: name)
        let held = rowCount / k
        // Each closure maps a row of the copy to a row of the file. Training skips one row after every k - 1.
        return (
            try copy(rowCount - held) { $0 + $0 / (k - 1) },
            try copy(held) { ($0 + 1) * k - 1 }
        )
    }

    /// A copy of `count` rows: row k of the copy is row `row(k)` of the original.
    func copy(_ count: Int, row: (Int) -> Int) throws(InputError) -> DenseDataset {
        return DenseDataset(
            name: name, columns: columns, labelName: labelName, classNames: classNames,
            values: try values.copy(count, width: storedWidth, row: row), packing: packing,
            labels: try labels.copy(count, row: row), fileColumns: fileColumns, groups: groups?.copy(count, row: row))
    }
}

/// Throws unless there is a k-th row among `count` rows.
func requireRows(toHoldOutEvery k: Int, of count: Int, name: String) throws(InputError) {
    precondition(k >= 2, "every \(k)th row held out")
    guard count >= k else {
        throw InputError(at: name, found: "\(count) rows", expected: "at least \(k), so that one can be held out")
    }
}

/// Draws a share of `count` rows without replacement. The result tells for each row whether it is held out.
package func heldOut(_ share: Double, of count: Int, name: String, seed: UInt64) throws(InputError) -> [Bool] {
    precondition(share > 0 && share < 1, "a share of \(share) held out")
    let wanted = Int((share * Double(count)).rounded())
    guard wanted > 0 && wanted < count else {
        throw InputError(
            at: .holdOut, found: "\(100 * share)% of \(count) rows of \(name)",
            expected: "a share that leaves rows for training and for testing")
    }
    let start = RandomStream(seed: seed, for: .holdOut)
    let draws: [UInt32] = unsafe Blocks.array(of: count) { rows, draws in
        var stream = start.skipping(words: rows.lowerBound)
        for row in rows { unsafe draws[row] = UInt32(stream.next(upperBound: UInt64(count - row))) }
    }
    // Selection sampling: a row is held out with the probability `stillToHoldOut` / remaining rows. The draws above ran
    // in parallel, but this step depends on how many earlier rows were held out.
    var stillToHoldOut = UInt32(wanted)
    return draws.map { draw in
        let isHeld = draw < stillToHoldOut
        stillToHoldOut &-= isHeld ? 1 : 0
        return isHeld
    }
}
