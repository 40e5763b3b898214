package import Platform

/// For N = 2^m, the neighbours of rank n are n XOR 2^j for each j < m.
package struct Hypercube: Graph {
    package static let facts = GraphFacts(
        name: "hypercube", summary: "the ranks whose number differs in one bit", source: "Nedic et al. 2018")

    package let workers: Int

    package init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError) {
        guard workers.nonzeroBitCount == 1 else {
            throw InputError(at: settings.place, found: "hypercube for \(workers) workers", expected: "a power of 2")
        }
        self.workers = workers
    }

    package var isVertexTransitive: Bool { true }
    package func targets(of rank: Int, round: Int) -> [Int] {
        (0..<workers.trailingZeroBitCount).map { bit in rank ^ (1 << bit) }
    }
}
