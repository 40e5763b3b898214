// Finds the tree of the shortest paths from rank 0 on a graph.

internal import Collectives
internal import Graphs
internal import SwitchModel

/// Links of a graph that connect all workers without a cycle.
struct SpanningTree: Sendable {
    /// A round is divided into time slots for one message each. For each rank and slot, this is the neighbour to which
    /// the rank sends; nil if it sends nothing.
    private let slots: [[Int?]]
    /// The neighbours of each rank, in the order of their time slots.
    let neighbours: [[Int]]

    /// Builds the tree by breadth-first search from rank 0. Returns nil if some rank cannot be reached.
    init?(of graph: any Graph) {
        var adjacent = [[Int]](repeating: [], count: graph.workers)
        var isReached = [Bool](repeating: false, count: graph.workers)
        isReached[0] = true
        var queue = [0]
        var next = 0
        while next < queue.count {
            let rank = queue[next]
            next += 1
            for other in graph.targets(of: rank, round: 0) where !isReached[other] {
                isReached[other] = true
                adjacent[rank].append(other)
                adjacent[other].append(rank)
                queue.append(other)
            }
        }
        guard queue.count == graph.workers else { return nil }
        slots = Connections.slots(adjacent.map { $0.sorted() })
        neighbours = slots.map { $0.compactMap(\.self) }
    }

    /// The length of the longest path. The rank that is farthest from rank 0 is always an end of such a path.
    var diameter: Int { farthest(from: farthest(from: 0).rank).distance }

    private func farthest(from start: Int) -> (rank: Int, distance: Int) {
        var distances = [Int?](repeating: nil, count: neighbours.count)
        distances[start] = 0
        var queue = [start]
        var next = 0
        while next < queue.count {
            let rank = queue[next]
            next += 1
            for other in neighbours[rank] where distances[other] == nil {
                distances[other] = distances[rank]! + 1
                queue.append(other)
            }
        }
        // The search visits the ranks in the order of their distance, so the last one is the farthest.
        return (queue[queue.count - 1], distances[queue[queue.count - 1]]!)
    }

    /// Indices into `neighbours[rank]`, in the order in which `rank` receives.
    private func receivingOrder(of rank: Int) -> [Int] {
        Connections.receivingOrder(of: rank, from: neighbours[rank]) { slots[$0] }
    }

    /// What `rank` sends and receives in a round.
    func round(of rank: Int) -> NeighbourRound {
        NeighbourRound(targets: slots[rank], sources: neighbours[rank], receivingOrder: receivingOrder(of: rank))
    }

    /// A round in which each rank sends `elements` floats to each neighbour.
    func shape(_ name: String, elements: Int) -> ExchangeShape {
        let bytes = MemoryLayout<Float>.stride * elements
        var shape = ExchangeShape(name: name, bytes: bytes)
        shape.pairs = 2 * (neighbours.count - 1)  // N - 1 links, in both directions
        let sources = neighbours.indices.map { rank in receivingOrder(of: rank).map { neighbours[rank][$0] } }
        shape.programs = { [slots] _, _ in
            [NeighbourPrograms(targets: slots, sources: sources, megabytes: Double(bytes) / 1e6)]
        }
        return shape
    }
}
