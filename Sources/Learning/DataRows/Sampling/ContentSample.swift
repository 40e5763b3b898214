// Draws a sample of the training rows, and holds out a part of it. The main thread calls it, and all cores hash the
// rows.

package import Platform

/// Rows that can be sampled by a hash of their content, so that identical rows are chosen together.
package protocol HashedRows: AnyObject, Sendable {
    var rowCount: Int { get }
    /// Returns a hash of each row's features. The label is not included.
    func hashes(of rows: Range<Int>) -> [UInt64]
    func copy(_ chosen: [Int]) throws(InputError) -> Self
}

/// The indices of a sample's training rows and held-out rows, each in ascending order.
struct ChosenRows {
    let train: [Int]
    let held: [Int]

    /// The training rows in a fixed random order.
    var shuffledTrain: [Int] {
        let order = RowPermutation(count: train.count, seed: 1)
        return unsafe Blocks.array(of: train.count, length: 1 << 11) { block, rows in
            for place in block { unsafe (rows + place).initialize(to: train[order[place]]) }
        }
    }
}

extension HashedRows {
    /// A function that returns a key for each row in a range.
    typealias Keys = (Range<Int>) -> [UInt64]

    /// Samples about `share` of the rows, and holds out a quarter of the sample. Returns nil if either part would be
    /// empty.
    ///
    /// Identical rows go to the same part. Otherwise the held-out rows would reward a model that has memorised the
    /// training rows.
    package func sample(share: Double) throws(InputError) -> (train: Self, held: Self)? {
        guard let chosen = choose(share: share) else { return nil }
        return (try copy(chosen.train), try copy(chosen.held))
    }

    /// Chooses the row indices for `sample`. With `groups`, the sample has either all rows of a group or none.
    func choose(share: Double, groups: Keys? = nil) -> ChosenRows? {
        var chosen = choose(share, keys: hashes, groups: groups)
        let expected = share * Double(rowCount)
        let relativeSizes = [
            Double(chosen.train.count) / (0.75 * expected), Double(chosen.held.count) / (0.25 * expected),
        ]
        // If a part is far from its expected size, the data have only a few distinct rows. Future data will repeat
        // these rows anyway, so identical rows need not stay together: sample by row number instead.
        if !relativeSizes.allSatisfy((0.5...1.5).contains) {
            chosen = choose(share, keys: { $0.map { UInt64($0) } }, groups: nil)
        }
        return chosen.train.isEmpty || chosen.held.isEmpty ? nil : chosen
    }

    /// The hash of a row's group decides whether the row is sampled, and the hash of its key whether it is held out.
    /// Without `groups`, the key serves as the group.
    private func choose(_ share: Double, keys: Keys, groups: Keys?) -> ChosenRows {
        func hash(_ key: UInt64) -> UInt64 { scrambled(scrambled(key &+ Checksum.factor)) }
        // Sampling uses the upper 32 bits of a hash. Holding out uses the lowest two, which are 0 in one case of four.
        let limit = UInt64(min(1, share) * 0x1p32)
        let blocks = Blocks.map(of: rowCount, length: 2_048) { rows in
            let rowKeys = keys(rows)
            var train = [Int]()
            var held = [Int]()
            let groupKeys = groups?(rows) ?? rowKeys
            for (offset, group) in groupKeys.enumerated() where hash(group) >> 32 < limit {
                let row = rows.lowerBound + offset
                if hash(rowKeys[offset]) & 3 == 0 { held.append(row) } else { train.append(row) }
            }
            return ChosenRows(train: train, held: held)
        }
        return ChosenRows(train: blocks.flatMap(\.train), held: blocks.flatMap(\.held))
    }
}

/// Multiplies by a large odd constant, and folds the 128-bit product in half.
@inline(__always) private func scrambled(_ word: UInt64) -> UInt64 {
    let product = word.multipliedFullWidth(by: Checksum.factor)
    return product.high ^ product.low
}

extension SparseDataset: HashedRows {
    package func hashes(of chosen: Range<Int>) -> [UInt64] {
        let rows = unsafe rows
        return chosen.map { row in
            var sum: UInt64 = 0
            for k in unsafe rows.rowOffsets[row]..<rows.rowOffsets[row + 1] {
                sum &+= unsafe scrambled(UInt64(rows.indices[k]) << 32 | UInt64(rows.values[k].bitPattern))
            }
            return sum
        }
    }
}

extension DenseDataset: HashedRows {
    package func hashes(of rows: Range<Int>) -> [UInt64] {
        let bytes = unsafe valueBytes
        let width = bytes.count / rowCount
        return rows.map {
            unsafe Checksum.ofBlock(0, UnsafeRawBufferPointer(rebasing: bytes[$0 * width..<($0 + 1) * width]))
        }
    }

    package func copy(_ chosen: [Int]) throws(InputError) -> DenseDataset { try copy(chosen.count) { chosen[$0] } }
}

extension RatingsDataset: HashedRows {
    package func hashes(of rows: Range<Int>) -> [UInt64] {
        rows.map { UInt64(self[$0].user) << 32 | UInt64(self[$0].item) }
    }

    /// Copies the chosen ratings. Users and items keep their numbers.
    package func copy(_ chosen: [Int]) throws(InputError) -> RatingsDataset {
        let ratings = try PageBuffer<Rating>(count: chosen.count)
        let target = unsafe ratings.pointer
        Blocks.forEach(of: chosen.count, length: Blocks.usualLength / 4) { block in
            for place in block { unsafe target[place] = self[chosen[place]] }
        }
        return RatingsDataset(name: name, users: users, items: items, unknown: Unknown(), ratings: ratings)
    }
}
