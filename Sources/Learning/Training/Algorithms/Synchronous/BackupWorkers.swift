// backup-workers: synchronous SGD that uses only the fastest workers (Chen et al. 2016). The thread of each rank runs
// this code.

import Measurement
package import Messaging
package import Platform

/// Synchronous SGD that waits only for the first m of N gradients: x_(t+1) = x_t - gamma (1/m) sum g_n(x_t).
///
/// The other gradients are dropped, and their workers continue with x_(t+1). An iteration takes the m-th shortest of N
/// computations, then the exchange. If a worker is always slow, its rows are never used.
package struct BackupWorkers: StatefulAlgorithm, StepsSparsely {
    package static let facts = AlgorithmFacts(
        name: "backup-workers", summary: "each step uses the gradients of the fastest workers only",
        section: "Chen et al. 2016", theorem: .stochasticGradient,
        settings: [
            SettingFacts("take", default: nil, "m, how many of the N workers a step uses. Default: N - max(1, N / 10)")
        ],
        options: Set<AlgorithmOption>.steps.union([.clock]), isRacing: true
    ).with(rule: "x -= gamma (mean of the g_n(x) that arrive first)")

    private let take: Int
    private let fastest: FastestWorkers
    let listedRows: (any ListsGradients)?

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        let defaultTake = max(1, run.workers - max(1, run.workers / 10))
        take = try settings.integer("take", default: defaultTake, in: 1...run.workers)
        fastest = FastestWorkers(run)
        listedRows = run.listedRows(listing: take)
    }

    package func ranks(workers: Int) -> Int { fastest.ranks(workers: workers) }
    package var serverEnds: Bool { true }
    package var gradientsTaken: Int? { take }
    package var exchange: ExchangeShape { fastest.exchange(sendsLists: listedRows != nil, mayDrop: true) }

    package struct State {
        let traffic: any RoundTraffic
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        State(traffic: try fastest.makeTraffic(for: worker, take: take))
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        var received = 0
        // On the server, the first closure takes each fresh gradient, and returns whether m have arrived.
        try unsafe fastest.run(worker, state.traffic, over: communicator) { _, gradient in
            unsafe state.traffic.add(gradient, isFirst: received == 0, to: worker)
            received += 1
            return received == take
        } step: { step in
            worker.descend(step.size, share: 1 / Float(take))
            for _ in take..<worker.workers { worker.recordDropped() }
            received = 0
        }
    }
}
