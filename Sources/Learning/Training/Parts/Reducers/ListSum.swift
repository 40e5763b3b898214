// Sums the workers' sparse gradients, or the sparse changes of their models. The thread of each rank uses this code.

internal import Collectives
internal import Kernels
internal import Messaging
internal import Platform

/// The sum of lists of nonzeros, for ranks that take sparse steps.
struct ListSum: Reducer {
    private let problem: any ListsGradients
    private let plain: PlainSum
    /// The dense reducer whose bytes and times a modelled clock charges; nil on other clocks.
    private let priced: (any Reducer)?
    /// The number of steps whose changes a list holds; nil if it holds a gradient.
    private let changedSteps: Int?
    private let elements: Int
    private let isBetweenThreads: Bool

    init(
        _ problem: any ListsGradients, by plain: PlainSum, pricedAs priced: (any Reducer)?, changedSteps: Int?,
        for plan: RunPlan
    ) {
        self.problem = problem
        self.plain = plain
        self.priced = priced
        self.changedSteps = changedSteps
        elements = plan.problem.parameterCount
        isBetweenThreads = plan.hasLockedWindows
    }

    var listedRows: (any ListsGradients)? { problem }
    var terms: Int { plain.terms }
    var isExact: Bool { true }
    private var pricesLists: Bool { priced?.isExact == true && priced?.exchange.sendsLists == true }

    func ranks(workers: Int) -> Int { plain.ranks(workers: workers) }

    var exchange: ExchangeShape {
        if let priced, !pricesLists { return priced.exchange }
        var shape = (priced ?? plain).exchange
        shape.varies = true
        shape.sendsLists = true
        // Without other information, assume that each of the N workers sends to all others.
        if shape.pattern == nil && shape.pairs == nil { shape.pairs = terms * (terms - 1) }
        // Each list is in flight only once, and all of them together are shorter than one dense vector.
        shape.mostUnderWay = 1
        return shape
    }

    func makeReduction(for worker: RankWorker) throws(InputError) -> any Reduction {
        let (steps, sum) = try makeSum(for: worker)
        return Member(steps: steps, sum: sum, plain: plain, mayRoundDifferently: isBetweenThreads)
    }

    /// The worker's sparse steps, and its part in summing their lists.
    func makeSum(for worker: RankWorker) throws(InputError) -> (steps: SparseDescent, sum: SparseSum) {
        guard let steps = worker.sparse else { preconditionFailure("lists need an algorithm that steps sparsely") }
        let width = steps.own.width
        if changedSteps != nil { steps.changes = SparseVector(width: width) }
        let average = try priced?.compressed?.makeAverage(for: worker)
        let price: SparseSum.Price = average.map(SparseSum.Price.nonzeros) ?? (pricesLists ? .list : .dense)
        let sum = SparseSum(
            by: plain.collective, elements: elements, width: width, workers: terms, price: price,
            isBetweenThreads: isBetweenThreads)
        steps.allocateSum = { [terms, minibatches = changedSteps ?? 1, changes = steps.changes] entries in
            changes?.allocate(entries: minibatches * entries)
            sum.allocate(entries: minibatches * entries, workers: terms)
        }
        return (steps, sum)
    }

    /// One rank's side of the sum.
    private struct Member: Reduction {
        let steps: SparseDescent
        let sum: SparseSum
        /// Sums other vectors than the rank's gradient and model.
        let plain: PlainSum
        /// Whether a single worker may apply its list unmerged, which rounds differently than the merged list.
        let mayRoundDifferently: Bool

        func reduce(
            _ vector: Vector, of worker: RankWorker, step t: UInt64, stepSize: Float, over communicator: Communicator
        ) throws {
            // The dense gradient only stands for the list in `steps.own`.
            guard vector === worker.gradient else {
                return try plain.reduce(vector, of: worker, step: t, stepSize: stepSize, over: communicator)
            }
            // A single list does not travel, so its entries need not be sorted and merged.
            if communicator.count == 1 && mayRoundDifferently { return }
            steps.gradient = try sum.sum(steps.own, over: communicator)
        }

        func reduceToServers(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) {
            preconditionFailure("servers that keep the model take dense steps")
        }

        /// Each worker returns to the last average, and adds the mean of all changes. Subtracting its own changes would
        /// round differently on each worker.
        func averageModels(_ worker: RankWorker, _ step: RankWorker.Step, over communicator: Communicator) throws {
            guard let changes = steps.changes else { preconditionFailure("the reducer was made for gradients") }
            let x = unsafe worker.x.floats.baseAddress!
            communicator.unpriced {
                // `touched` must learn of every entry of x that changes, here and below.
                unsafe steps.touched?.append(splitting: changes.entries)
                unsafe changes.undo(in: x)
                if let weight = worker.weightOfModel { changes.scale(by: weight) }
            }
            try unsafe sum.sum(changes, over: communicator) { part in
                if !worker.isServer { unsafe part.add(to: x, scaledBy: plain.share) }
                unsafe steps.touched?.append(splitting: part)
            }
            changes.removeAll()
        }
    }
}
