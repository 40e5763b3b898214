package import Platform

/// The neighbours of rank 0 are all other ranks; their only neighbour is rank 0.
package struct Star: Graph {
    package static let facts = GraphFacts(
        name: "star", summary: "rank 0 is connected to all others", source: "Nedic et al. 2018")

    package let workers: Int

    package init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError) {
        self.workers = workers
    }

    package func targets(of rank: Int, round: Int) -> [Int] { rank == 0 ? Array(1..<max(1, workers)) : [0] }

    package func slots(of rank: Int, round: Int) -> [Int?] {
        // Rank 0 sends to rank n, and receives from it, in slot n - 1.
        (1..<max(1, workers)).map { other -> Int? in
            if rank == 0 { return other }
            return rank == other ? 0 : nil
        }
    }
}
