package import Platform

/// The neighbours of rank n are n - 1 and n + 1, mod N. With N = 2 there is only one edge.
package struct Ring: Graph {
    package static let facts = GraphFacts(name: "ring", summary: "one neighbour on each side", source: "5.1, W_2")

    package let workers: Int

    package init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError) {
        self.workers = workers
    }

    package var isVertexTransitive: Bool { true }

    package func targets(of rank: Int, round: Int) -> [Int] {
        // The prefix leaves one neighbour for N = 2, and none for N = 1.
        Array([(rank + 1) % workers, (rank + workers - 1) % workers].prefix(workers - 1))
    }
}
