// Draws a sample of sparse rows with only the features that it uses, and counts how well it knows them. The main thread
// calls it, and all cores help.

package import Platform
internal import Synchronization

/// Training rows and held-out rows whose features are renumbered without gaps, so that a model of them is small.
package struct SparseSample {
    /// A feature with fewer training rows is rare.
    private static let enoughRows = 10

    package let train: SparseDataset
    package let held: SparseDataset
    /// The nonzeros of `held` by the training rows that their feature has: 0, 1, …, and `enoughRows` or more.
    let nonzerosByRows: [Int]

    /// About `share` of the rows, chosen as by `HashedRows.sample`. Nil if a part would be empty.
    package init?(of data: SparseDataset, share: Double, isShuffled: Bool) throws(InputError) {
        guard let chosen = data.choose(share: share) else { return nil }
        let train = try data.copy(isShuffled ? chosen.shuffledTrain : chosen.train)
        let held = try data.copy(chosen.held)
        let used = try UsedNumbers(below: data.featureCount) { marker in
            for part in [train, held] { part.forEachIndex { marker.mark($0) } }
        }
        let counts = try PageBuffer<UInt16>(count: used.count + 1)
        let rows = unsafe UnsafeMutableRawPointer(counts.pointer).assumingMemoryBound(to: Atomic<UInt16>.self)
        train.forEachIndex { index in
            index = used[index]
            // Relaxed: the counts are read only after the loop. They stop early, so that frequent features are only read.
            if unsafe rows[Int(index)].load(ordering: .relaxed) < Self.enoughRows {
                unsafe rows[Int(index)].wrappingAdd(1, ordering: .relaxed)
            }
        }
        let indices = unsafe held.nonzeros.indices.pointer
        let blocks = Blocks.map(of: held.nonzeroCount, length: SparseDataset.indicesPerBlock) { block in
            var found = [Int](repeating: 0, count: Self.enoughRows + 1)
            for k in block {
                unsafe indices[k] = used[indices[k]]
                unsafe found[min(Int(counts.pointer[Int(indices[k])]), Self.enoughRows)] += 1
            }
            return found
        }
        nonzerosByRows = (0...Self.enoughRows).map { count in blocks.reduce(0) { $0 + $1[count] } }
        self.train = train.narrowed(to: max(1, used.count))
        self.held = held.narrowed(to: max(1, used.count))
    }

    /// The factor by which the sample must grow, so that rare features have at most a tenth of the nonzeros, and at
    /// most one for every two rows. It is 1 if they do already, and infinite if too many features are new.
    ///
    /// The second limit finds a single rare column among many frequent ones.
    package var neededGrowth: Double {
        var allowed = min(held.nonzeroCount / 10, held.rowCount / 2)
        for rows in 0..<Self.enoughRows {
            allowed -= nonzerosByRows[rows]
            if allowed < 0 { return Double(Self.enoughRows) / Double(rows) }
        }
        return 1
    }
}

extension SparseDataset {
    fileprivate static let indicesPerBlock = 1 << 13

    /// Visits the feature of each nonzero on all cores. Only for a new copy, which nothing else reads yet.
    @inline(__always) fileprivate func forEachIndex(_ visit: (inout UInt32) -> Void) {
        let indices = unsafe nonzeros.indices.pointer
        Blocks.forEach(of: nonzeroCount, length: Self.indicesPerBlock) { block in
            for k in block { unsafe visit(&indices[k]) }
        }
    }

    fileprivate func narrowed(to count: Int) -> SparseDataset {
        SparseDataset(
            name: name, featureCount: count, classes: classes, classLabels: classLabels, nonzeros: nonzeros,
            labels: labels)
    }
}
