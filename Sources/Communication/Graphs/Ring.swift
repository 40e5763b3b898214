public import Platform

/// The neighbours of rank n are n - 1 and n + 1, mod N. With N = 2 there is only one edge.
@_documentation(visibility: internal)
public struct Ring: Graph {
    public static let facts = GraphFacts(name: "ring", summary: "one neighbour on each side", source: "5.1, W_2")

    public let workers: Int

    public init(_ settings: inout NamedSettings, workers: Int, seed: UInt64) throws(InputError) {
        self.workers = workers
    }

    public var isVertexTransitive: Bool { true }

    public func targets(of rank: Int, round: Int) -> [Int] {
        Array([(rank + 1) % workers, (rank + workers - 1) % workers].prefix(workers - 1))
    }
}
