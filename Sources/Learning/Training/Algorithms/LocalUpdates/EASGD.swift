// easgd: elastic averaging SGD (Zhang et al. 2015). The thread of each worker runs this code.

internal import Collectives
package import Messaging
package import Platform
internal import SwitchModel

/// Every worker trains its own model x_n. In every tau-th step, x_n and a centre variable c on the server move towards
/// each other: e = alpha (x_n - c); x_n = x_n - e - gamma g_n(x_n); c = c + e (asynchronous EASGD, Zhang et al. 2015,
/// Algorithm 1). As in the paper, tau is the period here, and not the staleness.
///
/// alpha is beta / N. The run evaluates the centre, and an update of it takes tau gradients. A worker reads c after
/// computing its gradient. Over a network c may have changed when e arrives, as in the paper. In shared memory a worker
/// reads and updates c under one lock, so the staleness is 0. With momentum, each worker has a velocity of its own
/// (EAMSGD).
package struct EASGD: ServerAlgorithm, StatefulAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "easgd", summary: "workers' models and a central model attract each other",
        section: "Zhang et al. 2015",
        settings: [
            SettingFacts("period", default: "4", "tau, a worker's steps between two exchanges with the server"),
            SettingFacts(
                "beta", default: "0.9", "N alpha, how far the centre moves towards the workers' models, at most 1"),
        ],
        options: Set<AlgorithmOption>.steps.union([.clock]), evaluates: .window, isRacing: true
    ).with(rule: "x_n -= gamma g_n(x_n); periodically: e = alpha (x_n - c); x_n -= e; c += e on the server")

    private let period: Int
    private let alpha: Float
    package let plan: RunPlan

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        period = try settings.integer("period", default: 4, in: 1...1_000_000)
        alpha = Float(try settings.positiveNumber("beta", upTo: 1) ?? 0.9) / Float(run.workers)
        plan = run
    }

    package var gradientsPerUpdate: Int { period }
    package var countsOwnSteps: Bool { true }
    package var exchange: ExchangeShape {
        var shape = shape(.asgd)
        shape.period = period
        return shape
    }

    package struct State {
        /// A buffer that first receives the centre c, and then holds the elastic difference e.
        let elastic: Vector
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        State(elastic: try worker.makeVector())
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let centre = communicator.window(.parameters, on: worker.server)
        let elastic = state.elastic
        var stepsSinceExchange = 0
        while let step = try worker.nextStep() {
            try worker.computeGradient()
            stepsSinceExchange += 1
            if stepsSinceExchange == period {
                stepsSinceExchange = 0
                let (read, t) = try centre.readAndPush(elastic, underOneLock: plan.hasLockedWindows) {
                    // Turn c into e = alpha (x_n - c).
                    elastic.scale(by: -alpha)
                    elastic.add(alpha, times: worker.x)
                }
                worker.x.add(-1, times: elastic)
                worker.recordUpdate(read: read, t: t)
            }
            worker.descend(step.size)
        }
    }
}

extension Window {
    /// Reads the window into `vector`, lets `change` turn that into a difference, and adds it to the window. Returns
    /// the versions of the read and of the update. With `underOneLock`, no other update can come between the two, so
    /// the versions are equal.
    fileprivate func readAndPush(
        _ vector: Vector, underOneLock: Bool, _ change: () -> Void
    ) throws(FabricError) -> (read: UInt64, t: UInt64) {
        let read = underOneLock ? nil : try pull(into: vector)
        if !underOneLock { change() }
        let t = try push(vector) { x, vector in
            if underOneLock {
                vector.copy(from: x)
                change()
            }
            x.add(times: vector)
        }
        return (read ?? t, t)
    }
}
