package import Platform

/// All N - 1 other ranks are neighbours, so one round is an AllReduce.
package struct Complete: Graph {
    package static let facts = GraphFacts(
        name: "complete", summary: "all other ranks: one round gives the exact mean", source: "5.1, W_1")

    package let workers: Int

    package init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError) {
        self.workers = workers
    }

    package var isVertexTransitive: Bool { true }
    package func targets(of rank: Int, round: Int) -> [Int] { (1..<max(1, workers)).map { (rank + $0) % workers } }
}
