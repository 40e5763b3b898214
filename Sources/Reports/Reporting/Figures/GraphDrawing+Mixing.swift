// Collects the edges of a graph for `relaxed topology`. The main thread uses this code.

package import Graphs

extension GraphDrawing {
    package init(_ mixing: Mixing) {
        let graph = mixing.graph
        let ranks = 0..<mixing.workers
        self.init(
            ranks: mixing.workers,
            own: (0..<mixing.period).map { round in ranks.map { mixing.own($0, round: round) } },
            rounds: (0..<mixing.period).map { round in
                ranks.flatMap { rank in
                    zip(graph.sources(of: rank, round: round), mixing.incoming(of: rank, round: round)).map {
                        Edge(from: $0, to: rank, weight: $1)
                    }
                }
            })
        gridColumns = (graph as? Torus)?.columns
    }
}
