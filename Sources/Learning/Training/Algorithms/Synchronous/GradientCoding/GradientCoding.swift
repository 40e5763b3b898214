// gradient-coding: the exact gradient of all workers without the slowest ones (Tandon et al. 2017). The thread of each
// rank runs this code.

package import Measurement
package import Messaging
package import Platform

/// x_(t+1) = x_t - gamma (1/N) sum_n g_n(x_t), as in data-parallel SGD, even if any k of the N workers are late or
/// dead.
///
/// Every worker computes the minibatches of k + 1 partitions, which takes k + 1 times as long, and sends a sum of them.
/// If k + 1 divides N, groups of k + 1 workers compute the same minibatches, and one worker of each group is enough.
/// `GradientCode` describes the other cases.
///
/// With `approximate=yes`, the server waits for at most m answers, and steps along the mean gradient of the partitions
/// whose groups have answered (Charles et al. 2017).
package struct GradientCoding: StatefulAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "gradient-coding",
        summary: "exact gradients without waiting for the slowest workers",
        section: "Tandon et al. 2017", theorem: .stochasticGradient,
        settings: [
            SettingFacts("tolerate", default: "1", "k, how many of the N workers may be late; less than N"),
            SettingFacts(
                "approximate", default: "no",
                "with `yes`, a step waits only for `take` answers, even if partitions are missing"),
            SettingFacts("take", default: nil, "with `approximate=yes`: answers to wait for. Default: N / (k + 1)"),
        ],
        options: Set<AlgorithmOption>.steps.union([.clock]), isRacing: true
    ).with(rule: "x -= gamma (1/N) sum_n g_n(x), decoded from the first answers")

    private enum Answer: String, CaseIterable { case no, yes }

    private let tolerated: Int
    /// With `approximate=yes`: the number of answers m for which the server waits. Nil if the gradient must be exact.
    private let take: Int?
    private let plan: RunPlan
    private let fastest: FastestWorkers
    private let code: GradientCode

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        // By default one worker may be late, unless it is the only worker.
        tolerated = try settings.integer("tolerate", default: min(1, run.workers - 1), in: 0...run.workers - 1)
        plan = run
        fastest = FastestWorkers(run)
        let isApproximate = try settings.choice("approximate", Answer.self) == .yes
        code = GradientCode(workers: run.workers, tolerated: tolerated, hasOnlyGroups: isApproximate)
        take = isApproximate ? try settings.integer("take", default: code.groups, in: 1...run.workers) : nil
    }

    package func ranks(workers: Int) -> Int { fastest.ranks(workers: workers) }
    package var serverEnds: Bool { true }
    package var exchange: ExchangeShape { fastest.exchange(sendsLists: false, mayDrop: take != nil) }

    package func partitions(rank: Int, of ranks: Int, workers: Int) -> [Int] {
        rank < workers ? code.partitions(of: rank) : []
    }

    /// The number of sums from the cyclic code that the server keeps until it can decode them.
    private var neededCyclicSums: Int { max(0, code.cyclic - tolerated) }

    package struct State {
        let traffic: DenseTraffic
        /// On the server: the sums that await decoding.
        let cyclicSums: [Vector]
        /// On the server of an approximate code: the mean share of the partitions that a step has used.
        var coveredShare: Double?
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        if !worker.isServer { worker.minibatches.factors = code.coefficients(of: worker.rank) }
        return try State(
            traffic: DenseTraffic(for: worker, plan),
            cyclicSums: worker.makeVectors(worker.isServer ? neededCyclicSums : 0))
    }

    package func report(of state: State) -> Double? { state.coveredShare }

    /// Reports one value. For an exact code, it is the factor by which decoding can amplify rounding errors, which is 1
    /// if there are only groups. For an approximate code, it is the mean share of the partitions that a step has used.
    package func figures(from shares: [Double]) -> [AlgorithmFigure] {
        if take != nil {
            guard let share = shares.first else { return [] }
            return [
                AlgorithmFigure(
                    "coveredShare", share, in: .exchange,
                    text: "a step used \(.share(share)) of the partitions on average", isRemark: true)
            ]
        }
        let condition = code.largestCondition
        return [
            AlgorithmFigure(
                "decodingCondition", condition, in: .exchange,
                text: "decoding the gradient amplifies rounding errors at most \(.number(condition, digits: 3)) times")
        ]
    }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let sum = worker.gradient
        let cyclicSums = state.cyclicSums
        var answeredGroups: Set<Int> = []
        /// The workers whose sums await decoding, in ascending order, and the index of each one's sum in `cyclicSums`.
        var cyclicWorkers: [Int] = []
        var storageIndices: [Int] = []
        var answers = 0
        /// The partitions in this step's gradient. Those of the cyclic code are always included.
        var covered = code.cyclic
        var coveredInAllSteps = 0
        // On the server, the first closure takes worker n's answer, and returns whether the answers now suffice.
        try unsafe fastest.run(worker, state.traffic, over: communicator) { n, message in
            let floats = unsafe message.assumingMemoryBound(to: Float.self)
            let gradient = unsafe Span(_unsafeElements: floats)
            if answeredGroups.isEmpty && cyclicWorkers.isEmpty { sum.fill(with: 0) }
            if n < code.repeated {
                // All workers of a group send the same sum, so only the first counts.
                if answeredGroups.insert(code.group(of: n)).inserted {
                    sum.add(times: gradient)
                    covered += code.members(ofGroup: code.group(of: n)).count
                }
            } else if cyclicWorkers.count < neededCyclicSums {
                let storedSum = cyclicSums[cyclicWorkers.count]
                storedSum.fill(with: 0)
                storedSum.add(times: gradient)
                let position = cyclicWorkers.firstIndex { $0 > n } ?? cyclicWorkers.count
                storageIndices.insert(cyclicWorkers.count, at: position)
                cyclicWorkers.insert(n, at: position)
            }
            answers += 1
            let canDecode = answeredGroups.count == code.groups && cyclicWorkers.count == neededCyclicSums
            return canDecode || answers == take
        } step: { step in
            if !cyclicWorkers.isEmpty {
                guard let coefficients = code.decoding(of: cyclicWorkers) else {
                    preconditionFailure("workers \(cyclicWorkers) of \(plan.workers) are not enough")
                }
                for (i, a) in zip(storageIndices, coefficients) { sum.add(Float(a), times: cyclicSums[i]) }
            }
            worker.descend(step.size, share: 1 / Float(covered))
            for _ in covered..<plan.workers { worker.recordDropped() }
            coveredInAllSteps += covered
            if take != nil {
                state.coveredShare = Double(coveredInAllSteps) / (Double(step.t + 1) * Double(plan.workers))
            }
            answeredGroups.removeAll(keepingCapacity: true)
            cyclicWorkers.removeAll(keepingCapacity: true)
            storageIndices.removeAll(keepingCapacity: true)
            answers = 0
            covered = code.cyclic
        }
    }
}
