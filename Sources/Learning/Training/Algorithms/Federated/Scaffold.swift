// scaffold: fedavg with control variates against the drift of clients (Karimireddy et al. 2020). The thread of each
// rank runs this code.

package import Measurement
package import Messaging
package import Platform

/// SCAFFOLD corrects each client's local steps with control variates: c_n estimates the client's gradient, and c is the
/// mean of all c_n.
///
/// Client n downloads x and c, and steps along g_n(y) - c_n + c. Its new c_n is the mean gradient of these steps
/// (option II of the paper). It uploads the changes of y and of c_n.
///
/// The server weights both means by rows, so that the fixed point is the minimum over all rows. With a codec, a client
/// changes c_n by the decoded value of its upload, so that c stays the mean of all c_n.
package struct Scaffold: FederatedAlgorithm, StatefulAlgorithm, AdjustsAutomaticStep {
    package static let facts = AlgorithmFacts.federated(
        name: "scaffold", summary: "fedavg with a correction of each client's drift",
        section: "Karimireddy et al. 2020",
        settings: Rounds.settings()
    ).with(rule: "fedavg along g_n - c_n + c; c_n = mean of the round's g_n; c = mean of all c_n")
        .with(safeguards: Safeguard.feedbackIfBiased, Safeguard.shrunkVectors)

    private let rounds: Rounds
    /// For each client that takes part in a round: the sum of its gradients in that round.
    private let gradientSums: [Vector]
    package var federation: Federation { rounds.federation }

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        rounds = try Rounds(&settings, for: run, parts: 2)
        gradientSums = try (0..<rounds.federation.clientsPerRound).map { _ throws(InputError) in
            try Vector(count: run.problem.parameterCount)
        }
    }

    package func ranks(workers: Int) -> Int { workers + 1 }
    package var serverEnds: Bool { true }
    package var exchange: ExchangeShape { rounds.exchange }
    package func figures(of workers: [RankWorker]) -> [AlgorithmFigure] { rounds.figures }

    package struct State {
        /// The control variate: c_n on a client, and c on the server.
        let control: Vector
        /// For error feedback: the compression error that the client adds to its next upload of y.
        let residual: Vector?
        /// Every client's c_n, and the rule that computes c from them. Only a server with a robust aggregation rule or
        /// with Byzantine clients keeps these. If the rule were applied to the changes of c_n instead, its errors would
        /// accumulate in c permanently.
        let robust: (controls: [Vector], mean: any ClientMean)?
    }

    /// The step size `auto` needs a safety factor, because the control variates repeat a step that overshoots.
    func stepFacts(workers: Int) -> StepFacts { StepFacts(curvatureFactor: 2) }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        let plan = federation.plan
        let d = federation.plan.problem.parameterCount
        let keepsAllControls = worker.isServer && plan.options.exchange.robustSetting != nil
        return try State(
            control: worker.makeVector(count: d), residual: rounds.join(worker),
            robust: keepsAllControls ? (worker.makeVectors(plan.workers), plan.clientMean(of: plan.workers)) : nil)
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        if worker.isServer { return try serve(worker, state, over: communicator) }
        let ownControl = state.control
        let uplink = federation.uplink
        try rounds.answer(worker, over: communicator) { turn in
            let c = turn.vectors[1]  // vector 0 is the model
            let seat = turn.seat
            let sum = gradientSums[seat]
            sum.fill(with: 0)
            try rounds.train(worker, turn) { g in
                sum.add(times: g)
                g.add(1, times: c, minus: ownControl)
            }
            // The client uploads the change of c_n in the buffer that held c.
            let controlChange = c
            controlChange.copy(from: sum)
            controlChange.scale(by: 1 / Float(federation.local.steps(of: worker.rowCount)))
            controlChange.add(-1, times: ownControl)
            if uplink.shrink != 1 { controlChange.scale(by: uplink.shrink) }
            try rounds.encode(turn, residual: state.residual, over: communicator)
            try rounds.encode(turn, part: 1, residual: nil, over: communicator)
            try uplink.decodeOwn(controlChange, seat: seat, part: 1, over: communicator)
            ownControl.add(times: controlChange)
        }
    }

    /// The server's loop. It adds each change of a c_n to c, or with `robust` recomputes c after each round.
    private func serve(_ server: RankWorker, _ state: State, over communicator: Communicator) throws {
        let c = state.control
        let rows = server.schedule.workerRows
        let totalRows = Float(federation.plan.rowCount)
        try rounds.serve(server, sending: [c], over: communicator) { client, change in
            guard let robust = state.robust else { return c.add(Float(rows[client]) / totalRows, times: change) }
            robust.controls[client].add(times: change)
        } finish: { round in
            guard let (controls, mean) = state.robust else { return }
            for (client, control) in controls.enumerated() {
                control.withSpan { mean.add($0, of: client, weight: Float(rows[client]), factor: 1) }
            }
            c.copy(from: mean.finish(round: round, by: server))
        }
    }
}
