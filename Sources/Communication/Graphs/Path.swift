package import Platform

/// The neighbours of rank n are n - 1 and n + 1, if they exist.
package struct Path: Graph {
    package static let facts = GraphFacts(
        name: "path", summary: "a ring without the edge between its ends", source: "Boyd et al. 2006")

    package let workers: Int

    package init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError) {
        self.workers = workers
    }

    package func targets(of rank: Int, round: Int) -> [Int] { slots(of: rank, round: round).compactMap(\.self) }

    /// A rank sends to the right in the first time slot, and to the left in the second. Two ranks need only one slot.
    package func slots(of rank: Int, round: Int) -> [Int?] {
        if workers <= 2 { return workers == 1 ? [] : [1 - rank] }
        return [rank + 1 < workers ? rank + 1 : nil, rank > 0 ? rank - 1 : nil]
    }
}
