package import Platform

/// Rank n sends to n + 2^j mod N for each 2^j < N, about log2 N targets. Edges go one way. The matrix is doubly
/// stochastic but not symmetric.
package struct Exponential: Graph {
    package static let facts = GraphFacts(
        name: "exponential", summary: "the ranks 1, 2, 4, … ahead; edges go one way", source: "Ying et al. 2021")

    package let workers: Int

    package init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError) {
        self.workers = workers
    }

    /// The powers of 2 below N. They end at 2^60, so that doubling cannot overflow.
    static func distances(workers: Int) -> [Int] {
        Array(sequence(first: 1) { $0 < 1 << 60 ? 2 * $0 : nil }.prefix { $0 < workers })
    }

    package var isVertexTransitive: Bool { true }
    package var isDirected: Bool { true }

    package func targets(of rank: Int, round: Int) -> [Int] {
        Self.distances(workers: workers).map { (rank + $0) % workers }
    }

    package func sources(of rank: Int, round: Int) -> [Int] {
        Self.distances(workers: workers).map { (rank + workers - $0) % workers }
    }
}

/// In round t, rank n sends to n + 2^(t mod m) mod N, where m = ceil(log2 N), and takes the mean of its own model and
/// the one it receives.
///
/// If N is a power of 2, m rounds give the exact mean. For other N no number of rounds does.
package struct OnePeerExponential: Graph {
    package static let facts = GraphFacts(
        name: "one-peer-exponential", summary: "one rank per round: 1, 2, 4, … ahead; edges go one way",
        source: "Ying et al. 2021")

    package let workers: Int

    package init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError) {
        self.workers = workers
    }

    package var period: Int { max(1, Exponential.distances(workers: workers).count) }
    package var isVertexTransitive: Bool { true }
    package var isDirected: Bool { true }

    package func targets(of rank: Int, round: Int) -> [Int] {
        workers == 1 ? [] : [(rank + (1 << round)) % workers]
    }

    package func sources(of rank: Int, round: Int) -> [Int] {
        workers == 1 ? [] : [(rank + workers - (1 << round)) % workers]
    }
}
