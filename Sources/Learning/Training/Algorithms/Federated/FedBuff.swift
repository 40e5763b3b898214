// fedbuff: clients never wait, and the server steps after some of their changes (Nguyen et al. 2022). The thread of
// each client runs this code.

package import Measurement
package import Messaging
package import Platform

/// Each client downloads x, makes local steps from it to y, uploads y - x, and begins again. The server collects K such
/// changes, each times 1 / sqrt(1 + tau), and adds eta times their mean to x.
///
/// tau counts the server's steps between a client's download and its upload. With N equally fast clients it is about N
/// / K. As in the paper, changes are not weighted by the clients' rows, so a client that uploads more often has more
/// weight.
package struct FedBuff: FederatedAlgorithm, ServerAlgorithm, StatefulAlgorithm {
    package static let facts = AlgorithmFacts.federated(
        name: "fedbuff", summary: "clients never wait; the server steps after K changes",
        section: "Nguyen et al. 2022",
        settings: [SettingFacts("buffer", default: nil, "K, changes in a step of the server. Default: 10, at most N")]
            + LocalTraining.settings + [LocalTraining.proxSetting]
            + Federation.settings.map { $0.key == outerStepSetting.key ? outerStepSetting : $0 },
        isAsynchronous: true
    ).with(rule: "x += eta (mean of the next K changes y_n - x_read, each / sqrt(1 + tau))")
        .with(safeguards: Safeguard.feedbackIfBiased, Safeguard.shrunkVectors)

    /// Replaces the usual description of this setting, because the default differs here.
    private static let outerStepSetting = SettingFacts(
        "outer-step", default: nil, "eta. Default: sqrt(K / N); less with `momentum` and `adam`")

    package let federation: Federation
    package var plan: RunPlan { federation.plan }

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        let buffer = try settings.integer("buffer", default: min(10, run.workers), in: 1...1 << 24)
        // The server makes about N / K steps before their effect shows in the clients' uploads, and staleness gives
        // each step a weight near sqrt(K / N). Damp the steps so that together they move the model by at most one mean
        // change. Otherwise the model oscillates and grows.
        let damping = min(1, (Float(buffer) / Float(run.workers)).squareRoot())
        federation = try Federation(&settings, for: run, clientsPerRound: buffer, seats: run.workers, damping: damping)
    }

    package var gradientsPerUpdate: Int { federation.clientsPerRound }
    /// The server's extra state is one float: the number of changes in its buffer.
    package var serverStateCount: Int { 1 }

    package var exchange: ExchangeShape {
        var shape = federation.exchange
        shape.isAsynchronous = true
        return shape
    }

    package struct State {
        /// The client's model, and after its local steps the change y - x. Empty on the server.
        let y: Vector
        /// For error feedback: the compression error that the client adds to its next upload.
        let residual: Vector?
        var uploads: UInt64 = 0
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        try State(
            y: worker.makeVector(count: worker.isServer ? 0 : plan.problem.parameterCount),
            residual: federation.uplink.join(worker))
    }

    /// The number of this client's uploads that the server has accepted.
    package func report(of state: State) -> UInt64? { state.y.count > 0 ? state.uploads : nil }

    package func figures(from uploads: [UInt64]) -> [AlgorithmFigure] {
        let outerStepSize = Double(federation.outer.size)
        let meanUploads = Double(uploads.reduce(0, +)) / Double(plan.workers)
        let silent = uploads.count { $0 == 0 }
        var remarks: [String] = []
        if silent > 0 {
            remarks.append(
                "\(silent) of \(plan.workers) clients have not uploaded a change; raise \(Setting("rounds"))")
        }
        // Every client starts from x_0, so its first upload is less stale than later ones. With few uploads, this
        // biases tau.
        if silent == 0 && meanUploads < 5 {
            remarks.append("clients have uploaded too rarely for tau to settle; raise \(Setting("rounds"))")
        }
        if plan.options.pausesDelayClients {
            remarks.append("each evaluation has waited for the slowest client; \(Setting.clock) virtual avoids that")
        }
        let remark = remarks.isEmpty ? nil : FigureText(stringLiteral: remarks.joined(separator: "; "))
        return federation.outer.figures(text: "the server's step size is \(.number(outerStepSize, digits: 3))") + [
            AlgorithmFigure("uploadsPerClient", meanUploads, text: remark, isRemark: true),
            AlgorithmFigure("silentClients", silent),
        ]
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let server = communicator.window(.parameters, on: worker.server)
        let y = state.y
        let seat = worker.rank  // the index of this client's buffers
        let bufferCount = server.serverState
        // The version of the model that the client downloaded during its last upload. In shared memory, a client does
        // both under one lock.
        var downloadedVersion: UInt64?
        let downloadsWithUpload = plan.hasLockedWindows
        while try worker.nextStep() != nil {
            let readVersion = try downloadedVersion.take() ?? server.pull(into: y)
            worker.beginRound(readVersion)
            let stepSize = worker.stepSize(ofUpdate: readVersion)
            guard try federation.local.train(y, of: worker, seat: seat, stepSize: stepSize) else { continue }
            let bytes = try federation.uplink.encode(
                y, residual: state.residual, seat: seat, round: state.uploads, over: communicator)
            // The server's step that uses this change, and the change's index among the K of that step.
            var t = UInt64(0)
            var part = 0
            if communicator.spansProcesses {
                // The server's process applies the change, in `handler(on:_:)`.
                (t, part, _) = try unsafe server.submit(
                    federation.uplink.message(for: y, seat: seat), byteCount: bytes, read: readVersion)
            } else {
                // This thread applies the change itself, in the closure, which is atomic on the server's model.
                try federation.uplink.decodeOwn(y, seat: seat, over: communicator)
                t = try server.post(byteCount: bytes) { x, t in
                    y.withSpan { add($0, of: seat, rows: worker.rowCount, tau: t - readVersion) }
                    let outcome = stepIfFull(x, bufferCount, round: t, by: worker)
                    if downloadsWithUpload {
                        y.copy(from: x)
                        downloadedVersion = outcome.isUpdate ? t + 1 : t
                    }
                    part = outcome.part
                    return outcome.isUpdate
                }.t
            }
            worker.recordUpdate(read: readVersion, t: t, part: part)
            state.uploads += 1
        }
    }

    private func add(_ change: Span<Float>, of client: Int, rows: Int, tau: UInt64) {
        federation.add(change, of: client, rows: rows, weight: 1, factor: 1 / Float(1 + tau).squareRoot())
    }

    /// Counts one more change in `bufferCount[0]`, and makes the server's step if that is the K-th.
    private func stepIfFull(_ x: Vector, _ bufferCount: Vector, round: UInt64, by worker: RankWorker)
        -> Submission.Outcome
    {
        var outcome = Submission.Outcome()
        outcome.part = Int(bufferCount[0])
        bufferCount[0] = Float((outcome.part + 1) % gradientsPerUpdate)
        outcome.isUpdate = bufferCount[0] == 0
        if outcome.isUpdate { federation.step(x, round: round, by: worker) }
        return outcome
    }
}

extension FedBuff: SubmittingAlgorithm {
    func handler(on server: RankWorker, _ schedule: RankSchedule) -> Submission.Handler {
        { message in
            do {
                try unsafe federation.uplink.open(message.bytes) {
                    add($0, of: message.sender, rows: schedule.workerRows[message.sender], tau: message.tau)
                }
            } catch { server.sawNonFinite = true }
            return stepIfFull(message.x, message.serverState, round: message.t, by: server)
        }
    }
}
