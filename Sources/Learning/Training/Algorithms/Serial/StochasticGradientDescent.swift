// sgd: x_(t+1) = x_t - gamma F'_m(x_t), one row at a time (section 1.2 of the book, equation 1.10). Runs on a single
// worker's thread.

internal import DataRows
package import Platform

/// Serial SGD on single rows.
package struct StochasticGradientDescent: InPlaceAlgorithm {
    package static let facts = AlgorithmFacts(
        name: "sgd", summary: "serial SGD along gradients of single rows", section: "1.2, eq. 1.10",
        theorem: .stochasticGradient, options: .inPlaceRule, isSerial: true,
        automaticStep: .forRows, batchSize: 1, order: .shuffleOnce, stepSize: StepSize(nil, decay: 0.3)
    ).with(rule: "x -= gamma g(x), one row per step")
        .with(safeguards: Safeguard.implicitPenalty)

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        try run.requireSharedMemory(for: Self.facts)
    }

    var annealsLinearly: Bool { true }

    func makeTrainer(for run: InPlaceSetup) throws(InputError) -> any SharedTrainer {
        try run.plan.hasRowSteps ? RowStepTrainer(self, run) : GradientHogwildTrainer(run, isAtomic: false)
    }

    func run(_ worker: SharedWorker, blocks: Range<Int>, stepSize: EpochStepSize, with step: some RowStep) {
        Self.run(worker, blocks: blocks, stepSize: stepSize, with: step)
    }

    /// The loop of a worker that has the model to itself.
    static func run(_ worker: SharedWorker, blocks: Range<Int>, stepSize: EpochStepSize, with step: some RowStep) {
        var cursor = worker.cursor(blocks)
        let derivatives = unsafe worker.batchDerivatives.pointer
        var t = worker.updates
        var areAllFinite = true
        while let row = cursor.next(step) {
            let isRowFinite = unsafe step.read(row, into: derivatives)
            unsafe step.apply(row, derivatives, stepSize: stepSize.value(t))
            areAllFinite = areAllFinite && isRowFinite
            t &+= 1
        }
        worker.updates = t
        if !areAllFinite { worker.sawNonFinite = true }
    }
}
