// Draws a sample of the training rows, and holds out a part of it. The threads of a team hash the rows.

package import Platform

/// Rows that can be chosen by their content.
package protocol HashedRows: AnyObject, Sendable {
    var rowCount: Int { get }
    /// For each of these rows, a hash of its features. The label plays no part.
    func hashes(of rows: Range<Int>) -> [UInt64]
    func copy(_ chosen: [Int]) throws(InputError) -> Self
}

extension HashedRows {
    /// About `share` of the rows, of which a quarter is held out. Nil if a part would be empty.
    ///
    /// Equal rows stay together. Otherwise the held-out rows would reward a model that has learnt the others by heart.
    package func sample(share: Double, team: WorkerTeam) throws(InputError) -> (train: Self, held: Self)? {
        var parts = choose(share, team) { self.hashes(of: $0) }
        let expected = [0.75, 0.25].map { $0 * share * Double(rowCount) }
        // Such sizes show that there are only a few different rows. New rows will then be the same ones again.
        if zip(parts, expected).contains(where: { !(0.5...1.5).contains(Double($0.count) / $1) }) {
            parts = choose(share, team) { $0.map { UInt64($0) } }
        }
        return parts.contains([]) ? nil : (try copy(parts[0]), try copy(parts[1]))
    }

    /// The rows for training and the held-out rows, both ascending.
    private func choose(_ share: Double, _ team: WorkerTeam, _ keys: @Sendable (Range<Int>) -> [UInt64]) -> [[Int]] {
        let (rows, threads, limit) = (rowCount, team.count, UInt64(min(1, share) * 0x1p32))
        let found = Locked([[[Int]]](repeating: [], count: threads))
        team.run { rank in
            var own: [[Int]] = [[], []]
            let end = rows * (rank + 1) / threads
            for first in stride(from: rows * rank / threads, to: end, by: 4_096) {
                for (offset, key) in keys(first..<min(end, first + 4_096)).enumerated() {
                    let hash = scrambled(scrambled(key &+ Checksum.factor))
                    if hash >> 32 < limit { own[hash & 3 == 0 ? 1 : 0].append(first + offset) }
                }
            }
            found.withLock { [own] in $0[rank] = own }
        }
        let all = found.withLock { $0 }
        return [0, 1].map { part in all.flatMap { $0[part] } }
    }
}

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

    /// Users and items keep their numbers.
    package func copy(_ chosen: [Int]) throws(InputError) -> RatingsDataset {
        let ratings = try PageBuffer<Rating>(count: chosen.count)
        for (place, row) in chosen.enumerated() { unsafe ratings.pointer[place] = self[row] }
        return RatingsDataset(name: name, users: users, items: items, unknown: Unknown(), ratings: ratings)
    }
}
