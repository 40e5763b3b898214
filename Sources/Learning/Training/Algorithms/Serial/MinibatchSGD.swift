// minibatch-sgd: x_(t+1) = x_t - gamma (1/B) sum of F'_m(x_t) over B rows (section 1.2.3 of the book). Runs on a single
// worker's thread.

internal import DataRows
package import Messaging
package import Platform

/// Serial minibatch SGD: computes B derivatives at the same x_t, then makes one update. The last batch of an epoch may
/// be smaller. Its step is then smaller, too, so that all rows have the same weight.
///
/// On dense rows, and with options such as momentum, it runs as a single rank with its own vectors. All batches then
/// have B rows.
package struct MinibatchSGD: InPlaceAlgorithm, MessageAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "minibatch-sgd", summary: "serial SGD along mean gradients of `\(Setting.batchSize)` rows",
        section: "1.2.3",
        theorem: .stochasticGradient,
        options: Set<AlgorithmOption>.steps.subtracting([.partition]).union([.clock]),
        ownSettings: [.fetchTime, .updateTime], isSerial: true,
        automaticStep: .forRows, order: .shuffleOnce,
        stepSize: StepSize(nil, decay: 0.3)
    ).with(rule: "x -= gamma g(x), with g the mean over B rows")
        .with(safeguards: "If the last minibatch of an epoch has fewer rows, its step is shorter in proportion.")

    private let plan: RunPlan

    package init(_ settings: inout NamedSettings, for run: RunPlan) { plan = run }

    // MARK: In shared memory

    var spreadsPenalty: Bool { false }

    func run(_ worker: SharedWorker, blocks: Range<Int>, stepSize: EpochStepSize, with step: some RowStep) {
        var cursor = worker.cursor(blocks)
        var t = worker.updates
        while true {
            let count = readBatch(worker, step, &cursor)
            if count == 0 { break }
            let gamma = stepSize.value(t)
            computeBatch(worker, stepSize: gamma)
            // The penalty shrinks every weight by a tiny factor. Accumulate that shrinkage until a float can represent
            // it to within 1 percent, and only then apply it.
            worker.pendingShrinkage += Double(gamma) * Double(step.l2) * Double(count) / Double(worker.fullBatch)
            if worker.pendingShrinkage >= 0x1p-17 {
                step.shrink(by: Float(worker.pendingShrinkage))
                worker.pendingShrinkage = 0
            }
            applyBatch(worker, step, count: count, stepSize: gamma)
            t &+= 1
        }
        worker.updates = t
    }

    // MARK: With its own vectors

    package func ranks(workers: Int) -> Int { 1 }
    package var exchange: ExchangeShape { IterationStages.addTimes(of: plan, to: ExchangeShape()) }

    package func run(_ worker: RankWorker, over communicator: Communicator) throws {
        let stages = IterationStages(plan, worker, communicator)
        while let step = try worker.nextStep() {
            try stages.computeGradient(of: worker)
            try stages.update { worker.descend(step.size) }
        }
    }
}

extension MinibatchSGD: StepsSparsely {
    var listedRows: (any ListsGradients)? { plan.workers == 1 && plan.hasLargeModel ? plan.listedRows() : nil }
}
