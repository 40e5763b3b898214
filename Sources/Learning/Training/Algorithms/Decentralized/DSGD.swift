// dsgd: decentralized SGD (section 5.1 of the book). Runs on the thread of each rank.

package import Graphs
package import Messaging
package import Platform

/// Every worker makes its own step and then averages its model with its neighbours' models: X_(t+1) = (X_t - gamma
/// G(X_t)) W (equation 5.2 of the book).
///
/// With `order=mix-step`, a worker averages first and then steps along the gradient at its own old model: X_(t+1) = X_t
/// W - gamma G(X_t) (Lian et al. 2017). On the ring, every worker sends its model to its right and left neighbours, and
/// W has 1/3 for the worker itself and for each of them. With N = 2 there is one neighbour, and both weights are 1/2. A
/// step on the ring costs 2 t_latency + 2 t_transfer; with k neighbours it costs k times as much as with one.
///
/// With `period=H`, only every H-th step ends with an average (Wang and Joshi 2021). With `exchange=gradients`, workers
/// average gradients instead: X_(t+1) = X_t - gamma G(X_t) W. Nothing then pulls the models together (section 2.1.2).
package struct DSGD: StatefulAlgorithm, PlainWhenAlone {
    package static let facts = AlgorithmFacts(
        name: "dsgd", summary: "every worker makes a step and averages with neighbours",
        section: "5.1, eq. 5.2; Lian et al. 2017", theorem: .decentralization,
        settings: GraphSettings.facts + [
            SettingFacts("order", default: "step-mix", "`step-mix` steps, then averages; `mix-step` averages first"),
            SettingFacts("period", default: "1", "H, steps between two exchanges with the neighbours"),
            SettingFacts("exchange", default: "models", "`models`, or `gradients`, with which models need not agree"),
        ],
        options: Set<AlgorithmOption>.steps.union([.clock, .faults]), ownSettings: [.start],
        evaluates: .mean,
        underFaults: "a worker's own model replaces one that does not arrive, which changes the mean of all models"
    ).with(rule: "x_n = sum_j W_nj (x_j - gamma g_j(x_j))")

    private enum Order: String, CaseIterable {
        case stepMix = "step-mix"
        case mixStep = "mix-step"
    }

    private enum Sent: String, CaseIterable { case models, gradients }

    private let plan: RunPlan
    private let graph: GraphSettings
    private let order: Order
    private let period: Int
    private let sent: Sent

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        graph = try GraphSettings(&settings, for: run)
        order = try settings.choice("order")
        period = try settings.integer("period", default: 1, in: 1...1_000_000)
        sent = try settings.choice("exchange")
        plan = run
        if sent == .gradients && (period > 1 || order == .mixStep) {
            throw InputError(
                at: settings.place, found: "exchange=gradients with \(period > 1 ? "a period" : "order=mix-step")",
                expected: "exchange=models, because gradients are averaged before every step")
        }
        _ = try run.startSpread()  // only to report an invalid setting
    }

    /// A stop request travels one link of the graph per exchange, and there is an exchange every `period` steps.
    package var stopLatency: UInt64? { UInt64(graph.diameter * period) }
    package var mixing: Mixing? { sent == .models ? graph.mixing : nil }

    /// The steps until the workers' models have mixed: H / (1 - rho) if they average every H steps. An average shrinks
    /// their differences by the factor rho. Nil if H is 1, or if rho is unknown or 1 up to rounding.
    package var stepsUntilMixed: Int? {
        guard period > 1, let rho = try? Spectrum(graph.mixing).rho, rho < 1 - 1e-9 else { return nil }
        return Int((Double(period) / (1 - rho)).rounded())
    }

    package var exchange: ExchangeShape {
        var shape = graph.shape(elements: plan.problem.parameterCount)
        shape.period = period
        return shape
    }

    package struct State {
        /// The buffer that receives the average of the neighbours' models or gradients.
        let mixed: Vector
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        State(mixed: try worker.makeVector())
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let neighbours = Neighbourhood(graph.mixing, rank: communicator.rank, under: plan.options.faults)
        let mixed = state.mixed
        let sentVector = sent == .models ? worker.x : worker.gradient
        let stepsFirst = sent == .models && order == .stepMix
        var round: UInt64 = 0
        var stepsSinceMixing = 0
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            if stepsFirst { worker.descend(step.size) }
            stepsSinceMixing += 1
            if stepsSinceMixing == period {
                try neighbours.mix(sentVector, into: mixed, round: round, step: step.t, over: communicator)
                sentVector.swap(with: mixed)
                if worker.sparse != nil { worker.countPass() }
                round += 1
                stepsSinceMixing = 0
            }
            if !stepsFirst { worker.descend(step.size) }
        }
    }
}

extension DSGD: StepsSparsely {
    /// The problem, if steps can be sparse. With a penalty and `mix-step`, they cannot: a sparse step would take the
    /// penalty at the mixed model, but `mix-step` takes it at the worker's old one.
    var listedRows: (any ListsGradients)? {
        guard sent == .models, let rows = plan.listedRows() else { return nil }
        return order == .stepMix || rows.listShape.penalty == 0 ? rows : nil
    }
}
