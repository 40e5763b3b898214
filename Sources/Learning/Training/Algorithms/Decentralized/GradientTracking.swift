// gradient-tracking: every worker tracks an estimate of the mean gradient (Pu and Nedic 2021). The thread of each rank
// runs this code.

internal import Collectives
package import Graphs
package import Messaging
package import Platform

/// Decentralized SGD in which each worker steps along y_n, its estimate of the mean gradient of all workers.
///
/// X_(t+1) = (X_t - gamma Y_t) W with Y_t = Y_(t-1) W + G_t - G_(t-1) and Y_0 = G_0 (Pu, Nedic 2021, eq. 7). In every
/// step, the mean of Y equals the mean of G. If the workers agree, each y_n is the gradient over all rows, not only
/// over the worker's own.
///
/// x_n - gamma y_n and y_n are sent in one message of 8 d bytes. Gradients are clipped before they are tracked;
/// momentum and weight decay belong to the step along y. W can be any doubly stochastic matrix. On a graph that
/// changes, each round has its own W.
package struct GradientTracking: StatefulAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "gradient-tracking",
        summary: "dsgd along estimates of the mean gradient",
        section: "Pu, Nedic 2021", theorem: .decentralization, settings: GraphSettings.facts,
        options: Set<AlgorithmOption>.steps.union([.clock]), evaluates: .mean,
        underFaults: "whose estimates would stay wrong after a lost message"
    ).optimizingOwnGradient(false).with(rule: "Y_t = Y_(t-1) W + G_t - G_(t-1); X_(t+1) = (X_t - gamma Y_t) W")

    private let plan: RunPlan
    private let graph: GraphSettings

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        graph = try GraphSettings(&settings, for: run)
        plan = run
    }

    package var stopLatency: UInt64? { UInt64(graph.diameter) }
    package var mixing: Mixing? { graph.mixing }
    package var exchange: ExchangeShape { graph.shape(elements: 2 * plan.problem.parameterCount) }

    package struct State {
        /// The message: x - gamma y, followed by y.
        let sent: Vector
        /// The result of mixing the messages: the new x, followed by sum_j W_nj y_j. The second half is 0 before the
        /// first step.
        let mixed: Vector
        let previousGradient: Vector
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        let messageLength = 2 * worker.x.count
        return try State(
            sent: worker.makeVector(count: messageLength), mixed: worker.makeVector(count: messageLength),
            previousGradient: worker.makeVector())
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let neighbours = Neighbourhood(graph.mixing, rank: communicator.rank)
        let d = worker.x.count
        let sent = state.sent
        let mixed = state.mixed
        // To save a vector, y is computed in the buffer of the previous gradient, and then copied to `sent`.
        let previousGradient = state.previousGradient
        let y = previousGradient
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            // y = -(previous g) + g + W y
            y.scale(by: -1)
            y.add(times: worker.gradient)
            y.add(1, times: mixed, from: d)
            sent.copy(at: d, from: y)
            previousGradient.copy(from: worker.gradient)
            // Step along y instead of g.
            worker.gradient.copy(from: sent, at: d)
            worker.descend(step.size)
            sent.copy(at: 0, from: worker.x)
            try neighbours.mix(sent, into: mixed, step: step.t, over: communicator)
            worker.x.copy(from: mixed, at: 0)
        }
    }
}
