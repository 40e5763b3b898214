// relay-sum: RelaySGD on a tree (Vogels et al. 2021). The thread of each rank runs this code.

internal import Collectives
internal import Graphs
package import Messaging
package import Platform

/// Every worker relays the models that it receives along the links of a tree. Each model reaches each worker once, with
/// a delay that grows with the length of its path (Vogels et al. 2021, Algorithm 1). With y_n = x_n - gamma g_n(x_n)
/// and the neighbours N_n:
///
/// m_(n->j) = y_n + sum over k in N_n except j of m_(k->n) from the previous step, and x_n = (y_n + sum over j in N_n
/// of m_(j->n)) / c_n.
///
/// c_n is the number of models in that sum. Each message carries a count, and c_n is N once the farthest model has
/// arrived. All models have the same weight, however far away they are. Workers whose data differ therefore agree on
/// the same model as with gradient aggregation.
///
/// The tree has the shortest paths from rank 0; other links of the graph are not used. On the ring it is a path with
/// rank 0 in its middle.
package struct RelaySum: StatefulAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "relay-sum",
        summary: "models are relayed along a tree, all with equal weight",
        section: "Vogels et al. 2021", theorem: .decentralization, settings: [GraphSettings.graphFacts],
        options: Set<AlgorithmOption>.steps.union([.clock, .faults]), evaluates: .mean,
        underFaults: "each worker averages the models that arrive"
    ).with(rule: "y_n = x_n - gamma g_n(x_n); x_n = mean of the newest y_j that have reached worker n")

    private let plan: RunPlan
    private let tree: SpanningTree

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        let place = settings.place
        let (graph, _) = try GraphSettings.connectedGraph(&settings, for: run)
        guard !graph.isDirected, graph.period == 1, let tree = SpanningTree(of: graph) else {
            throw InputError(
                at: place, found: "\(graph.name) of \(run.workers) workers",
                expected: "an undirected graph that stays the same, to make a tree of it")
        }
        self.tree = tree
        plan = run
    }

    package var stopLatency: UInt64? { UInt64(max(1, tree.diameter)) }
    package var stepsUntilMixed: Int? { tree.diameter }

    package var exchange: ExchangeShape {
        tree.shape("relay", elements: plan.problem.parameterCount + 1)
    }

    package struct State {
        /// The outgoing message for each neighbour, and the message received from it in the previous step. Each
        /// is a sum of models, followed by their count in element d. All start as 0.
        let outgoing, incoming: [Vector]
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        let links = tree.neighbours[worker.rank].count
        let count = worker.x.count + 1
        return try State(
            outgoing: worker.makeVectors(links, count: count), incoming: worker.makeVectors(links, count: count))
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let round = tree.round(of: communicator.rank)
        let d = worker.x.count
        let outgoing = state.outgoing
        let incoming = state.incoming
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            worker.descend(step.size)
            for (to, message) in outgoing.enumerated() {
                message.copy(at: 0, from: worker.x)
                message[d] = 1
                for (from, received) in incoming.enumerated() where from != to { message.add(times: received) }
            }
            // A neighbour whose message does not arrive adds no model and no count.
            for received in incoming { received.fill(with: 0) }
            try communicator.exchange(outgoing, count: d + 1, in: round, at: step.t, under: plan.options.faults) {
                place, theirs in incoming[place].add(times: theirs)
            }
            var modelCount: Float = 1
            for received in incoming {
                worker.x.add(1, times: received, from: 0)
                modelCount += received[d]
            }
            worker.x.scale(by: 1 / modelCount)
        }
    }
}
