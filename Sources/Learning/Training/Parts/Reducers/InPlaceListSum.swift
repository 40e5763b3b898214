// Steps along the workers' sparse gradients without copying them. The thread of each rank uses this code.

internal import Collectives
internal import Kernels
internal import Messaging
internal import Platform
internal import SwitchModel

/// The sum of sparse gradients for plain SGD between threads. Each worker applies the workers' lists to its own model
/// in the order of the ranks, and reads each list where it lies. That gives the same bits as `ListSum`.
struct InPlaceListSum: Reducer {
    private let lists: ListSum
    /// If set, the workers send these instead of the nonzeros.
    private let factors: RowFactors?

    /// The collective of `lists` must pass whole lists: see `SparseSum.passesWholeLists`.
    init(like lists: ListSum, sending factors: RowFactors?) {
        self.lists = lists
        self.factors = factors
    }

    var listedRows: (any ListsGradients)? { factors ?? lists.listedRows }
    var terms: Int { lists.terms }
    var isExact: Bool { true }

    func ranks(workers: Int) -> Int { workers }

    var exchange: ExchangeShape {
        var shape = lists.exchange
        shape.sendsRowFactors = factors != nil && terms > 1
        return shape
    }

    func makeReduction(for worker: RankWorker) throws(InputError) -> any Reduction {
        let (steps, sum) = try lists.makeSum(for: worker)
        return Member(steps: steps, sum: sum)
    }

    private struct Member: SteppingReduction {
        let steps: SparseDescent
        let sum: SparseSum

        func computeAndDescend(
            _ worker: RankWorker, _ step: RankWorker.Step, share: Float, _ stages: IterationStages,
            over communicator: Communicator
        ) throws {
            try stages.computeGradient(of: worker)
            let factor = steps.shrink(worker.x, step.size, share: share)
            worker.pauses.scale = Float(steps.scale)
            try unsafe sum.sum(steps.own, over: communicator) { list in
                communicator.enter(.computing)
                unsafe steps.add(list, to: worker.x, scaledBy: factor)
            }
        }
    }
}
