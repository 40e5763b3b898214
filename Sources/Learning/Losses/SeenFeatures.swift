package import DataRows
package import Platform
internal import Synchronization

/// The features that are not 0 in at least one row.
package struct SeenFeatures: Sendable {
    /// A bit for each feature.
    package private(set) var words: [UInt64]

    /// Looks through the rows on all cores.
    package init(in data: SparseDataset) throws(InputError) {
        defer { withExtendedLifetime(data) {} }
        try MemoryEstimate(data.featureCount / 8).requireFit(at: data.name, "a list of \(data.featureCount) features")
        let rows = unsafe data.rows
        var words = [UInt64](repeating: 0, count: data.featureCount / 64 + 1)
        unsafe words.withUnsafeMutableBufferPointer { buffer in
            guard let first = buffer.baseAddress else { return }
            Blocks.forEach(of: data.nonzeroCount) { block in
                for k in block where unsafe rows.values[k] != 0 {
                    let feature = unsafe Int(rows.indices[k])
                    let word = unsafe (first + feature / 64).atomic
                    let bit = UInt64(1) << (feature % 64)
                    // Relaxed ordering suffices: the end of the loop orders the writes. The load keeps the cores from
                    // fighting over the lines of frequent features.
                    if unsafe word.pointee.load(ordering: .relaxed) & bit == 0 {
                        unsafe word.pointee.bitwiseOr(bit, ordering: .relaxed)
                    }
                }
            }
        }
        self.words = words
    }

    /// Adds the `words` of other rows with the same features.
    package mutating func add(_ others: [UInt64]) { words = zip(words, others).map { $0 | $1 } }

    func contains(_ feature: Int) -> Bool { words[feature / 64] >> (feature % 64) & 1 == 1 }
}
