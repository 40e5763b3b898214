internal import Glibc
internal import Kernels
package import Platform

/// The random graph G(N, p), in which each edge exists with probability p (Gilbert 1959). It is redrawn until it is
/// connected.
package struct ErdosRenyi: Graph {
    package static let facts = GraphFacts(
        name: "erdos-renyi", summary: "each pair with the same probability, redrawn until connected",
        source: "Gilbert 1959",
        settings: [SettingFacts("probability", default: nil, "probability of each edge. Default: min(1, 2 ln N / N)")])

    private static let mostTries = 200

    package let workers: Int
    /// The neighbours of each rank, by time slot.
    private let neighbours: [[Int?]]

    package init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError) {
        self.workers = workers
        let defaultProbability = workers < 2 ? 1 : min(1, 2 * log(Double(workers)) / Double(workers))
        let probability = try settings.positiveNumber("probability", upTo: 1) ?? defaultProbability
        for attempt in 0..<Self.mostTries {
            // `rank` only selects a stream. `RandomRegular` uses 0.
            var stream = RandomStream(seed: seed, for: .graph, rank: 1, step: UInt64(attempt))
            var drawn = [[Int]](repeating: [], count: workers)
            for i in 0..<workers {
                for j in i + 1..<max(i + 1, workers) where stream.nextUnitDouble() < probability {
                    drawn[i].append(j)
                    drawn[j].append(i)
                }
            }
            if Connections.areConnected(drawn) {
                neighbours = Connections.slots(drawn)
                return
            }
        }
        throw InputError(
            at: settings.place,
            found:
                "no connected graph of probability \(probability) for \(workers) workers in \(Self.mostTries) draws",
            expected: "a larger probability: most graphs are connected above ln N / N")
    }

    package func targets(of rank: Int, round: Int) -> [Int] { neighbours[rank].compactMap(\.self) }
    package func slots(of rank: Int, round: Int) -> [Int?] { neighbours[rank] }
}
