// Collects the edges of a graph for `relaxed topology`. The main thread uses this code.

package import Graphs

extension GraphDrawing {
    package init(_ mixing: Mixing) {
        let graph = mixing.graph
        let ranks = 0..<mixing.workers
        func edges(to rank: Int, round: Int) -> [Edge] {
            let weights = mixing.incoming(of: rank, round: round)
            return zip(graph.sources(of: rank, round: round), weights).map { Edge(from: $0, to: rank, weight: $1) }
        }
        self.init(
            ranks: mixing.workers,
            ownWeights: (0..<mixing.period).map { round in ranks.map { mixing.own($0, round: round) } },
            rounds: (0..<mixing.period).map { round in ranks.flatMap { edges(to: $0, round: round) } })
        gridColumns = (graph as? Torus)?.columns
    }
}
