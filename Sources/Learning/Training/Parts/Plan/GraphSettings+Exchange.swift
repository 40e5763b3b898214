// Describes a round of communication on a graph, so that the switch model can predict its time.

internal import Graphs
internal import SwitchModel

extension GraphSettings {
    /// A round in which each rank sends `elements` floats to its targets. Only the ring has a closed form.
    static func shape(of graph: any Graph, elements: Int) -> ExchangeShape {
        let ranks = 0..<graph.workers
        let bytes = 4 * elements
        // A ring of two workers has only one edge, so it does not match the ring pattern, which always sends two
        // messages.
        let hasClosedForm = graph is Ring && graph.workers != 2
        var shape =
            hasClosedForm
            ? ExchangeShape.plain("ring-exchange", .ringExchange, elements: elements, workers: graph.workers)
            : ExchangeShape(name: "\(graph.name)-exchange", bytes: bytes)
        shape.isInStep = true
        if hasClosedForm { return shape }
        if let file = graph as? FileGraph, !file.notes.isEmpty { shape.note = file.notes.joined(separator: "; ") }
        var pairs: Set<[Int]> = []
        for round in 0..<graph.period {
            for rank in ranks {
                for target in graph.targets(of: rank, round: round) { pairs.insert([rank, target]) }
            }
        }
        shape.pairs = pairs.count
        // The time is only predicted for a graph that is the same in every round.
        guard graph.period == 1 else { return shape }
        shape.programs = { _, _ in
            [NeighbourPrograms(graph, round: 0, megabytes: Double(bytes) / 1e6)]
        }
        return shape
    }
}
