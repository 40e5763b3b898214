// push-sum: stochastic gradient push on directed graphs (section 5.2 of the book; Assran et al. 2019). Runs on the
// thread of each rank.

internal import Collectives
package import Graphs
package import Measurement
package import Messaging
package import Platform

/// Every worker keeps a sum u_n and its weight w_n, and trains at z_n = u_n / w_n (Assran et al. 2019, Algorithm 1):
/// u_n = u_n - gamma g_n(z_n), then u = P u and w = P w, from u_n = x_0 and w_n = 1.
///
/// P is column stochastic: in each round, worker j sends 1/(1 + d_j) of u_j and of w_j to each of its d_j targets, and
/// keeps the same share. A worker need not have as many sources as targets, so this runs on any strongly connected
/// graph. The sums of u and of w over all workers do not change. If every worker has as many sources as targets, w
/// stays 1 and the algorithm is dsgd. A message is u followed by w: 4 d + 4 bytes.
///
/// If faults may lose messages, workers send `RunningSums` instead, which are twice as long. The sums over all workers
/// are then only constant if shares that are still in flight are included.
package struct PushSum: StatefulAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "push-sum",
        summary: "dsgd on directed graphs",
        section: "Assran et al. 2019", theorem: .decentralization, settings: [GraphSettings.graphFacts],
        options: Set<AlgorithmOption>.steps.union([.clock, .faults]), evaluates: .mean,
        underFaults: "each message contains all earlier ones, and so makes up for those that were lost"
    ).with(rule: "u_n -= gamma g_n(u_n / w_n); u = P u; w = P w, with P column stochastic")

    private let plan: RunPlan
    private let graph: any Graph
    package let stopLatency: UInt64?

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        let (graph, diameter) = try GraphSettings.connectedGraph(&settings, for: run)
        self.graph = graph
        stopLatency = UInt64(diameter)
        plan = run
    }

    private var faults: Faults { plan.options.faults }

    package var mixing: Mixing? { try? Mixing(graph) }
    package var exchange: ExchangeShape {
        let floatsPerValue = faults.isNone ? 1 : 2
        return GraphSettings.shape(of: graph, elements: (plan.problem.parameterCount + 1) * floatsPerValue)
    }

    package struct State {
        /// The vector u followed by its weight w, and a buffer of the same size for mixing them.
        let sum, mixed: Vector
        /// The message buffers of `RunningSums`; empty without faults.
        let messages: [Vector]
        /// With faults: this worker's weight w, plus the weight that it has sent and that has not arrived yet.
        var mass: Double?
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        let count = worker.x.count + 1
        return try State(
            sum: worker.makeVector(count: count), mixed: worker.makeVector(count: count),
            messages: faults.isNone ? [] : RunningSums.makeMessages(for: worker, graph, count: count))
    }

    package func report(of state: State) -> Double? { state.mass }

    /// The sum of the weights of all workers and links, divided by its initial value N. Faults must not change it.
    package func figures(from weights: [Double]) -> [AlgorithmFigure] {
        if weights.isEmpty { return [] }
        let mass = weights.reduce(0, +) / Double(weights.count)
        return [
            AlgorithmFigure(
                "mass", mass, in: .faults,
                text: """
                    total weight relative to the start: 1 \(mass < 1 ? "-" : "+") \(.number(abs(mass - 1), digits: 2))
                    """)
        ]
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let graph = graph
        func share(_ rank: Int, _ round: Int) -> Double { 1 / Double(1 + graph.targets(of: rank, round: round).count) }
        let neighbours = Neighbourhood(
            graph, rank: communicator.rank, own: { share(communicator.rank, $0) },
            weights: { round in graph.sources(of: communicator.rank, round: round).map { share($0, round) } })
        let d = worker.x.count
        let sum = state.sum
        let mixed = state.mixed
        sum.copy(at: 0, from: worker.x)
        sum[d] = 1
        var runningSums: RunningSums?
        if !faults.isNone {
            runningSums = RunningSums(graph, rank: communicator.rank, count: d + 1, under: faults, state.messages)
        }
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            // `worker.x` is z = u / w. Compute u - gamma g as u (1 - 1/w) + (z - gamma g), so that the step on z can
            // include momentum and weight decay. Scaling also changes w, so restore it.
            let weight = sum[d]
            worker.descend(step.size)
            sum.scale(by: 1 - 1 / weight)
            sum[d] = weight
            sum.add(times: worker.x, at: 0)
            if runningSums == nil {
                try neighbours.mix(sum, into: mixed, step: step.t, over: communicator)
                sum.swap(with: mixed)
            } else {
                try runningSums?.exchange(sum, step: step.t, of: worker, over: communicator)
                state.mass = runningSums.map { Double(sum[d]) + $0.netSent(at: d) }
            }
            worker.x.copy(from: sum, at: 0)
            worker.x.scale(by: 1 / sum[d])
        }
    }
}
