// Draws a sample of sparse rows, keeps only the features that it uses, and measures how many of them are rare. The main
// thread calls it, and all cores help.

package import Platform
internal import Synchronization

/// A sample of training rows and held-out rows. Their features are renumbered without gaps, so that a model for them is
/// small.
package struct SparseSample {
    /// A feature counts as rare if it occurs in fewer training rows than this.
    private static let enoughRows = 10

    package let train: SparseDataset
    package let held: SparseDataset
    /// A histogram of the nonzeros of `held`. Entry k counts the nonzeros whose feature occurs in k training rows. The
    /// last entry covers `enoughRows` or more rows.
    package let nonzerosByRows: [Int]

    /// Samples about `share` of the rows, as `HashedRows.sample` does. Returns nil if the training or the held-out part
    /// would be empty. `isShuffled` puts the training part in a random order.
    package init?(of data: SparseDataset, share: Double, isShuffled: Bool) throws(InputError) {
        guard let chosen = data.choose(share: share) else { return nil }
        let train = try data.copy(isShuffled ? chosen.shuffledTrain : chosen.train)
        let held = try data.copy(chosen.held)
        let used = try UsedNumbers(below: data.featureCount) { marker in
            for part in [train, held] { part.forEachIndex { marker.mark($0) } }
        }
        // Renumber the features of the training rows, and count the rows that have each.
        let counts = try PageBuffer<UInt16>(count: used.count + 1)
        let atomicCounts = unsafe UnsafeMutableRawPointer(counts.pointer).assumingMemoryBound(to: Atomic<UInt16>.self)
        train.forEachIndex { index in
            index = used[index]
            // Relaxed ordering suffices: the counts are read only after the loop. Counting stops at `enoughRows`, which
            // avoids contention on frequent features.
            if unsafe atomicCounts[Int(index)].load(ordering: .relaxed) < Self.enoughRows {
                unsafe atomicCounts[Int(index)].wrappingAdd(1, ordering: .relaxed)
            }
        }
        // Renumber the features of the held-out rows, and build the histogram in parallel blocks.
        let indices = unsafe held.nonzeros.indices.pointer
        let histograms = Blocks.map(of: held.nonzeroCount, length: SparseDataset.indicesPerBlock) { block in
            var histogram = [Int](repeating: 0, count: Self.enoughRows + 1)
            for k in block {
                unsafe indices[k] = used[indices[k]]
                unsafe histogram[min(Int(counts.pointer[Int(indices[k])]), Self.enoughRows)] += 1
            }
            return histogram
        }
        nonzerosByRows = (0...Self.enoughRows).map { count in histograms.reduce(0) { $0 + $1[count] } }
        self.train = train.with(featureCount: max(1, used.count))
        self.held = held.with(featureCount: max(1, used.count))
    }

    /// The factor by which the sample must grow until rare features hardly matter.
    ///
    /// Two limits apply to the held-out nonzeros of rare features: at most a tenth of all held-out nonzeros, and at
    /// most one per two held-out rows. The second limit catches a single column of rare features among many frequent
    /// ones.
    ///
    /// The factor is 1 if both limits hold already, and infinite if too many features never occur in training.
    package var neededGrowth: Double {
        var allowed = min(held.nonzeroCount / 10, held.rowCount / 2)
        for rows in 0..<Self.enoughRows {
            allowed -= nonzerosByRows[rows]
            // Features that occur in `rows` rows exceed the limit, so the sample must grow until they have enough.
            if allowed < 0 { return Double(Self.enoughRows) / Double(rows) }
        }
        return 1
    }
}

extension SparseDataset {
    fileprivate static let indicesPerBlock = 1 << 13

    /// Calls `visit` on the feature index of each nonzero, on all cores. It may change the index, so use it only on a
    /// new copy that nothing else reads yet.
    @inline(__always) fileprivate func forEachIndex(_ visit: (inout UInt32) -> Void) {
        let indices = unsafe nonzeros.indices.pointer
        Blocks.forEach(of: nonzeroCount, length: Self.indicesPerBlock) { block in
            for k in block { unsafe visit(&indices[k]) }
        }
    }

    fileprivate func with(featureCount count: Int) -> SparseDataset {
        SparseDataset(
            name: name, featureCount: count, classes: classes, classLabels: classLabels, nonzeros: nonzeros,
            labels: labels)
    }
}
