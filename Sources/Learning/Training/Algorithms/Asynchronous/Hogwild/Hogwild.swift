// hogwild: asynchronous SGD without a lock (section 4.1 of the book, second variant; Niu et al. 2011). Every worker
// runs it, on the shared model or on a copy. Coordinates are relaxed atomics: updates may be lost, but values never
// tear.
//
// There are two ways to train, in the folders RowSteps and Gradients. `RunPlan.hasRowSteps` chooses between them.
//
// 1. `Hogwild` changes the model straight from a row, and stores no gradient. An update takes tens of nanoseconds, so
//    its loops are compiled for each kind of model. It runs plain SGD on all built-in models except dense neural
//    networks. It also runs Adagrad without clipping on single rows of a sparse linear model with one output.
// 2. `GradientHogwild` runs all other cases, in which a gradient must be computed before it is applied. Either the
//    model offers only whole gradients (a dense neural network, or a user's own model), or an optimizer or clipping
//    changes the gradient first. This way has only the layout `shared`.
//
// For the first way, `HogwildTrainer` sets up the layout, and `Hogwild.run` takes the first loop that fits:
//
//     if the worker                                 it runs                  in
//     has its own copy of parameters to merge       runOnCopy                Hogwild+Updates.swift
//     measures the gradient error                   runComparingGradients    Hogwild+Measuring.swift
//     measures tau, as it does by default           runMeasuringStaleness    Hogwild+Measuring.swift
//     has a batch size of 1                         hogwildLoop              this file
//     has minibatches, or steps that depend on tau  runUpdates               Hogwild+Updates.swift
//
// `hogwildLoop` is the plainest form, so read it first. `runUpdates` is the general form: `runOnCopy` calls it between
// two merges, and `runMeasuringStaleness` between two samples. Hogwild+Modified.swift adds injected delays, atomic
// additions or a count of lost writes to the step that these loops take.
//
// The second way has one loop, `GradientLoop` in GradientHogwildTrainer.swift. It reads, computes and writes through
// the first `WorkerGradient` that fits:
//
//     for                                           it uses                  which keeps
//     steps that skip the zeros of rows             SparseWorkerGradient     a `SparseGradient`
//     plain steps of a dense network                BatchWorkerGradient      no gradient
//     all other steps                               DenseWorkerGradient      a copy of the model, and a dense gradient

internal import DataRows
internal import Measurement
package import Platform

/// The Hogwild loop: read the model, compute one row's gradient, and write the update. All workers run it on the same
/// model, and none takes a lock.
@inline(never) private func hogwildLoop(
    _ worker: SharedWorker, _ step: some RowStep, _ rows: RowCursor, _ stepSize: EpochStepSize
) {
    var rows = rows
    let derivatives = unsafe worker.batchDerivatives.pointer
    // The step size depends on the global update count t. To avoid a shared counter, approximate t by this worker's
    // count times the number of workers.
    let workers = UInt64(worker.workers)
    var updates = worker.updates
    var areAllFinite = true
    while let row = rows.next(step) {
        // Read x and compute the gradient g. Other workers may change x meanwhile, which makes g stale.
        let isRowFinite = unsafe step.read(row, into: derivatives)
        // Write x -= gamma g, coordinate by coordinate.
        unsafe step.apply(row, derivatives, stepSize: stepSize.value(updates &* workers))
        areAllFinite = areAllFinite && isRowFinite
        updates &+= 1
    }
    worker.updates = updates
    if !areAllFinite { worker.sawNonFinite = true }
}

/// Asynchronous SGD on relaxed atomic coordinates, without locks.
package struct Hogwild: InPlaceAlgorithm, AdjustsAutomaticStep {
    package static let facts = AlgorithmFacts(
        name: "hogwild", summary: "workers update a shared model without a lock",
        section: "4.1; Niu et al. 2011", theorem: .asynchrony,
        settings: [
            SettingFacts(
                "layout", default: "auto",
                "`shared`: one model; `frequent`: each worker merges its own copy of the frequent features, or for a network its own changes of these and of the dense part; `per-core`, `per-cache`, `per-node`: replicas of the whole model; `auto`: the fastest by a trial or an estimate"
            ),
            SettingFacts(
                "merge", default: nil,
                "rows between two merges; by default `adaptive`: as often as the loss needs it"
            ),
            SettingFacts(
                "atomic", default: "no",
                "with `yes`, each addition to a coordinate is atomic, as the paper assumes, so no write is lost"),
            OptimizerStateSharing.setting, DelayedStep.setting,
        ], options: Set<AlgorithmOption>.inPlaceRule.union([.batchSize, .stalenessEvery, .stalenessOut, .updateLog]),
        ownSettings: [.steps], isRacing: true, automaticStep: .forRows, batchSize: 1,
        order: .shuffleOnce,
        stepSize: StepSize(nil, decay: 0.3)
    ).with(rule: "x -= gamma g(x_read), coordinate by coordinate")
        .with(
            safeguards: Safeguard.implicitPenalty,
            "In a layout with copies, a merge scales the changes down, so that all workers together do not overshoot.")

    let layout: HogwildLayout
    /// The number of rows that a worker trains on between two merges of its copy of the model. Nil to let the layout
    /// choose that number.
    let mergeRows: Int?
    /// Whether each coordinate is changed with one atomic operation.
    let isAtomic: Bool
    /// How the size of a step depends on its staleness tau.
    let delayed: DelayedStep
    private let gradientProbe: GradientProbe?

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        let requested: HogwildLayout = try settings.choice("layout")
        isAtomic = try Self.isAtomic(&settings)
        delayed = try DelayedStep(&settings, workers: run.workers)
        let oneModelOptions: [(isUsed: Bool, name: String)] = [
            (isAtomic, "atomic=yes"), (!delayed.isConstant, "a step that depends on tau"),
            (run.options.keepsUpdateLog, "\(Setting.updateLog)"),
        ]
        let needingOneModel = oneModelOptions.first(where: \.isUsed)?.name
        if let needingOneModel, requested != .shared && requested != .auto {
            throw InputError(
                at: settings.place, found: "\(needingOneModel) with layout=\(requested.rawValue)",
                expected: "layout=shared")
        }
        layout = needingOneModel == nil ? requested : .shared
        let saysAdaptive = settings.word("merge", "adaptive")
        // 0 rows stand for `merge=adaptive`, which is also the default.
        let rows = saysAdaptive ? 0 : try settings.integer("merge", default: 0, in: 1...1_000_000_000)
        mergeRows = rows > 0 ? rows : nil
        gradientProbe = run.options.attached.gradientProbe
        if rows > 0 && (layout == .shared || layout == .auto) {
            throw InputError(
                at: settings.place, found: "merge=\(rows) with layout=\(layout.rawValue)",
                expected: "a layout with replicas: frequent, per-core, per-cache or per-node")
        }
        try OptimizerStateSharing.check(&settings, for: run)
        try run.requireSharedMemory(for: Self.facts)
    }

    /// Reads the setting `atomic`.
    static func isAtomic(_ settings: inout NamedSettings) throws(InputError) -> Bool {
        enum Answer: String, CaseIterable { case no, yes }
        return try settings.choice("atomic", Answer.self) == .yes
    }

    var triesWorkerCounts: Bool { true }
    var choosesLayout: Bool { layout == .auto }
    var annealsLinearly: Bool { true }

    /// The automatic step size assumes a staleness of 0.6 (N - 1), because a worker spends about 60 percent of its time
    /// between a read and the following write. Training stays stable even if the true share is higher, because workers
    /// overwrite some of each other's writes.
    func stepFacts(workers: Int) -> StepFacts { StepFacts(staleness: 0.6 * Double(workers - 1)) }

    func makeTrainer(for run: InPlaceSetup) throws(InputError) -> any SharedTrainer { try HogwildTrainer(self, run) }

    /// Trains on these blocks of the worker's rows, with the simplest loop that does what the run needs.
    func run(_ worker: SharedWorker, blocks: Range<Int>, stepSize: EpochStepSize, with step: some RowStep) {
        var rows = worker.cursor(blocks)
        // `isSingleRowOnly` is a constant of the step's type. Testing it spares compiling loops that never run.
        if !step.isSingleRowOnly, let copy = worker.copy {
            runOnCopy(worker, copy, step, &rows, stepSize)
        } else if !step.isSingleRowOnly, let gradientProbe {
            runComparingGradients(worker, step, &rows, stepSize, gradientProbe)
        } else if let probe = worker.probe {
            runMeasuringStaleness(worker, step, &rows, stepSize, probe)
        } else if worker.stepsRowByRow {
            hogwildLoop(worker, step, rows, stepSize)
        } else {
            _ = runUpdates(worker, step, &rows, stepSize, atMost: .max)
        }
    }
}

extension Hogwild: GradientComparing, SharingOneModel {
    /// The layouts to suggest if sharing one model is slow. Copying only the frequent features is cheapest. Replicating
    /// the whole model helps even if no feature is frequent. Neither has atomic additions or steps that depend on tau.
    func remedies(for run: RunPlan) -> [SharingRemedy] {
        guard let problem = run.capabilities.inPlace, !isAtomic, delayed.isConstant else { return [] }
        func remedy(_ layout: HogwildLayout, unshared: String?) -> SharingRemedy {
            SharingRemedy(algorithm: Self.algorithm(layout, like: run), unshared: unshared)
        }
        let copiedPart = problem.hasReplicas ? "frequent features" : "dense part and frequent features"
        var remedies = problem.sparseFeatures == nil ? [] : [remedy(.frequent, unshared: copiedPart)]
        if run.allowsReplicas && LayoutEstimate.suitsReplicas(problem, workers: run.workers) {
            remedies.append(remedy(.perCore, unshared: nil))
        }
        return remedies
    }

    /// Hogwild in the most promising layout with copies; nil if none suits the run. Copies of the frequent features are
    /// preferred: replicas can be a little faster, but they need more rows.
    func withCopies(for run: RunPlan, on placement: Placement) -> Algorithm? {
        guard let problem = run.capabilities.inPlace else { return nil }
        let estimate = LayoutEstimate(run, problem, CoreDistances(placement))
        let hasFrequentFeatures = estimate?.frequentFeatures(workers: run.workers) != nil
        let canReplicate = run.allowsReplicas && LayoutEstimate.suitsReplicas(problem, workers: run.workers)
        if hasFrequentFeatures { return Self.algorithm(.frequent, like: run) }
        return canReplicate ? Self.algorithm(.perCore, like: run) : nil
    }

    /// Hogwild in `layout`, with the optimizer's state kept as in `run`.
    private static func algorithm(_ layout: HogwildLayout, like run: RunPlan) -> Algorithm {
        var algorithm = Algorithm(Self.self, settings: "layout=\(layout.rawValue)")
        let key = OptimizerStateSharing.setting.key
        if let state = run.options.algorithm.tree[key] { algorithm.tree[key] = state }
        return algorithm
    }

    var asksForCopies: Bool { layout != .auto && layout != .shared }
}
