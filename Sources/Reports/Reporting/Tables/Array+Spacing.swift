// Picks the sizes or bandwidths for which a table has room.

extension Array {
    /// At most `most` evenly spaced indices, including the first and the last. `most` must be at least 2.
    package func evenlySpacedIndices(atMost most: Int) -> [Int] {
        let step = Double(count - 1) / Double(most - 1)
        return count <= most ? [Int](indices) : (0..<most).map { Int((Double($0) * step).rounded()) }
    }
}
