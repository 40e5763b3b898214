// Finds out which features sparse rows use. One thread does this before a run.

internal import Platform

extension SparseDataset {
    /// Whether any row has feature 0. The features of a row ascend, so only its first nonzero is checked.
    package var usesFirstFeature: Bool {
        let rows = unsafe rows
        return (0..<rowCount).contains {
            unsafe rows.rowOffsets[$0] < rows.rowOffsets[$0 + 1] && rows.indices[rows.rowOffsets[$0]] == 0
        }
    }

    /// The features of at most `count` nonzeros, from the first row on.
    package func features(ofFirst count: Int) -> Set<Int> {
        defer { withExtendedLifetime(self) {} }
        let indices = unsafe rows.indices
        return Set((0..<min(count, nonzeroCount)).map { unsafe Int(indices[$0]) })
    }

    /// The number of nonzeros whose feature is new to a model: it is not among the first `count` features, or all its
    /// `weights` are still exactly 0. Each feature has `outputs` consecutive weights.
    package func nonzeroCount(beyond count: Int, orZeroIn weights: [Float]?, outputs: Int) -> Int {
        defer { withExtendedLifetime(self) {} }
        let indices = unsafe rows.indices
        return Blocks.sum(of: nonzeroCount) { block in
            block.count { k in
                let feature = unsafe Int(indices[k])
                if feature >= count { return true }
                return weights?[feature * outputs..<(feature + 1) * outputs].allSatisfy { $0 == 0 } ?? false
            }
        }
    }
}

extension [Float] {
    /// A copy with `added` zeros before the last `kept` elements.
    package func inserting(zeros added: Int, beforeLast kept: Int) -> [Float] {
        if added == 0 { return self }
        var grown = [Float](repeating: 0, count: count + added)
        grown.replaceSubrange(0..<count - kept, with: dropLast(kept))
        grown.replaceSubrange(grown.count - kept..<grown.count, with: suffix(kept))
        return grown
    }
}
