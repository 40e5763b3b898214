// delayed-sgd: SGD with prescribed delays, to study staleness alone (section 4.2 of the book). Runs on the thread of a
// single rank.

internal import DataRows
internal import Kernels
package import Measurement
package import Messaging
package import Platform

/// SGD with prescribed delays: x_(t+1) = x_t - gamma g(x_(t - tau_t)). One worker keeps its past models, and so
/// reproduces exactly what asgd would do with these delays.
///
/// If step t has no model that is tau_t steps old, its delay is t. On dense rows, the penalty's gradient is
/// computed at the past model, too. On sparse rows, the penalty is spread over the rows, as in asgd.
///
/// With a constant delay tau, gamma must be below 2 sin(pi / (4 tau + 2)) / L, where L is the largest curvature.
package struct DelayedSGD: StatefulAlgorithm, AdjustsAutomaticStep, GradientComparing, StoresGradients {
    package static let facts = AlgorithmFacts(
        name: "delayed-sgd", summary: "one worker applies gradients with prescribed delays",
        section: "4.2, eq. 4.1", theorem: .asynchrony,
        settings: [
            SettingFacts(
                "law", default: "constant:8",
                "delay tau_t: `constant:TAU`, `uniform:LEAST-MOST`, `geometric:RATIO`, `poisson:MEAN`, "
                    + "`binomial:MEAN:TRIALS`, `negative-binomial:MEAN:SHAPE`, `conway-maxwell-poisson:CENTRE:NU`, "
                    + "`cyclic:PERIOD` or `trace:FILE`"),
            SettingFacts(
                "run", default: "all", "which run of the record in `trace:FILE` to take: its line in the table, from 1"),
            SettingFacts(
                "probes", default: "0",
                "steps at which to check Lemma 4.2.1; each takes tau + 2 passes over the rows after the run"),
            DelayedStep.setting,
        ],
        options: Set<AlgorithmOption>.steps.subtracting([.partition]).union([.stalenessOut, .updateLog, .clock]),
        isSerial: true,
        automaticStep: .forRows, batchSize: 1, order: .shuffleOnce, stepSize: StepSize(nil, decay: 0.3)
    ).with(rule: "x_(t+1) = x_t - gamma g(x_(t - tau_t))")
        .with(safeguards: "tau_t is at most t.", Safeguard.implicitPenalty)

    private let law: DelayLaw
    /// How the size of a step depends on its delay.
    let delayed: DelayedStep
    /// The number of steps at which `DelayProbe` checks Lemma 4.2.1.
    private let probes: Int
    let sparseRows: (any SparseRowProblem)?
    private let plan: RunPlan
    private let gradientProbe: GradientProbe?

    package init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        let runNumber = try settings.integer("run", default: 0, in: 1...Int(Int32.max), orWord: "all", meaning: 0)
        let lawOfSettings = try DelayLaw(
            parsing: settings.take("law") ?? "constant:8", run: runNumber > 0 ? runNumber : nil, at: settings.place)
        // A histogram of delays that is attached to the run overrides the setting `law`.
        law = run.options.attached.delays.map(DelayLaw.init(histogram:)) ?? lawOfSettings
        // N workers have a mean tau of N - 1.
        delayed = try DelayedStep(&settings, workers: Int(law.mean.rounded()) + 1)
        probes = try settings.integer("probes", default: 0, in: 0...10_000)
        if probes > 0 && !run.problem.hasHessian {
            throw InputError(
                at: settings.place, found: "probes for \(run.problem.summary.objective)",
                expected: "a smooth objective, because Lemma 4.2.1 needs L")
        }
        if probes > 0 && run.options.stepRule.needsOptimizer {
            throw InputError(
                at: settings.place, found: "probes with an optimizer, momentum or weight decay",
                expected: "plain SGD steps, which Lemma 4.2.1 assumes")
        }
        plan = run
        gradientProbe = run.options.attached.gradientProbe
        // The probe of the gradient error needs the gradient before it is clipped, and so the past model. Lemma 4.2.1
        // is about the whole penalty.
        let needsPastModels = gradientProbe != nil && run.options.stepRule.clipNorm != nil
        sparseRows = needsPastModels ? nil : run.steppedRows(spreadsPenalty: probes == 0)
    }

    /// Nothing is sent. The exchange is marked asynchronous so that unrecorded staleness is not reported as 0.
    package var exchange: ExchangeShape {
        var shape = ExchangeShape()
        shape.isAsynchronous = true
        return shape
    }

    package var largestStaleness: Int? { law.largest }
    func stepFacts(workers: Int) -> StepFacts { StepFacts(staleness: law.mean) }

    /// The number of model versions that are kept, including the newest one.
    private var versionCount: Int {
        1 + min(law.largest, plan.steps(of: self).total)
    }

    package struct State {
        var probe: DelayProbe?
        /// What is stored to create the delays. With sparse gradients, these are the gradients that are not applied
        /// yet. With dense gradients, the past models are stored instead.
        var gradients: PendingGradients?
        var models: [Vector] = []
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        var state = State()
        if probes > 0 {
            let steps = plan.steps(of: self).total
            state.probe = try DelayProbe(count: probes, steps: steps, read: { $0 - delay($0) }, plan)
        }
        let sparse: (rows: any ListsGradients, stepper: SparseStepper)
        if let sparseRows {
            sparse = (sparseRows, try makeStepper(sparseRows))
        } else if let listedRows, let lists = worker.sparse {
            sparse = (listedRows, lists.stepper)
        } else {
            state.models = try worker.makeVectors(versionCount)
            return state
        }
        // On average, as many gradients wait as a step is delayed. The limit keeps the count within `Int`.
        let waiting = min(versionCount, 2 * Int(min(law.mean, 0x1p60)) + 2)
        try MemoryCount.add(plan.usualGradientBytes(of: sparse.rows), times: waiting)
        state.gradients = try PendingGradients(
            sparse.rows, sparse.stepper, lists: worker.sparse, batch: plan.options.batchSize, slots: versionCount)
        return state
    }

    private func makeStepper(_ problem: any SparseRowProblem) throws(InputError) -> SparseStepper {
        let optimizer = try plan.options.stepRule.makeSparseOptimizer(parameters: problem.parameterCount)
        if let optimizer { plan.keepingState(of: optimizer) }
        return try SparseStepper(problem, for: plan, rank: 0, access: .own, optimizer: optimizer)
    }

    /// Whether the gradient error can be measured. A stored sparse gradient cannot be compared with a fresh one of the
    /// same rows if it includes a penalty, as it does for an optimizer or for a network's dense part.
    var comparesGradients: Bool {
        guard let sparseRows, !sparseRows.hasSparseGradients else { return true }
        return !plan.options.stepRule.needsOptimizer && plan.capabilities.layers == nil
    }

    /// The two sides of Lemma 4.2.1, each averaged over the sampled steps, and the Lipschitz constant L.
    package typealias Report = (error: Double, bound: Double, lipschitz: Double, steps: Int)

    package func report(of state: State) -> Report? { state.probe?.sides }
    package func figures(from reports: [Report]) -> [AlgorithmFigure] {
        let source = law.recordedRun.map {
            AlgorithmFigure(
                "replayedRun", $0, text: "delays of \($0), with mean tau \(.number(law.mean, digits: 4))",
                isRemark: true)
        }
        let text: FigureText = "\(law.notes.joined(separator: "; "))"
        let notes = law.notes.isEmpty ? nil : AlgorithmFigure("traceNotes", law.notes, text: text, isRemark: true)
        return reports.flatMap(DelayProbe.figures) + [source, notes].compactMap(\.self)
    }

    private func delay(_ t: UInt64) -> UInt64 { min(t, UInt64(law.delay(t, seed: plan.options.seed))) }

    package func run(_ worker: RankWorker, _ state: inout State, over communicator: Communicator) throws {
        let probe = state.probe
        if let gradients = state.gradients { return try run(worker, gradients, probe, over: communicator) }
        // Dense gradients: keep a ring of past models, and put the old model into x while its gradient is computed.
        let models = state.models
        func slot(_ t: UInt64) -> Int { Int(t % UInt64(models.count)) }
        /// The time at which each model was saved.
        var seconds = [Double](repeating: 0, count: models.count)
        while let step = try worker.nextStep() {
            let t = step.t
            let read = t - delay(t)
            models[slot(t)].copy(from: worker.x)
            seconds[slot(t)] = communicator.now
            if read < t { worker.x.copy(from: models[slot(read)]) }
            try worker.computeGradient()
            if read < t { worker.x.copy(from: models[slot(t)]) }
            let size = delayed.size(step.size, tau: t - read)
            probe?.note(worker.x, stepSize: size)
            if let gradientProbe, gradientProbe.isSampled(t) {
                unsafe worker.sampler.chosen.withUnsafeBufferPointer {
                    unsafe gradientProbe.compare(
                        $0, read: models[slot(read)].floats.baseAddress!, write: worker.x.floats.baseAddress!)
                }
            }
            worker.descend(size)
            worker.recordUpdate(read: read, t: t, readSeconds: seconds[slot(read)])
        }
    }

    /// The loop for sparse gradients. It stores gradients instead of past models: at model version t, it computes the
    /// gradients of all steps that read version t.
    private func run(
        _ worker: RankWorker, _ gradients: PendingGradients, _ probe: DelayProbe?, over communicator: Communicator
    ) throws {
        let slots = versionCount
        var pending = PendingSteps(count: slots)
        var areFinite = [Bool](repeating: true, count: slots)
        /// The time at which the model reached each version, if the run keeps a log.
        var seconds = [Double](repeating: 0, count: slots)
        let end = UInt64(plan.steps(of: self).total)
        let keepsLog = plan.options.keepsUpdateLog
        var stepsChosen: UInt64 = 0
        while let step = try worker.nextStep() {
            // Choose rows and delays ahead, so that all steps that read the current version are known.
            while stepsChosen < min(end, step.t + UInt64(slots)) {
                gradients.choose(worker.sampler, pending.last)
                pending.add(delay: Int(delay(stepsChosen)))
                stepsChosen += 1
            }
            let current = pending.now
            if keepsLog { seconds[current] = communicator.now }
            while let reader = pending.takeReader() {
                areFinite[reader] = worker.minibatches.timed { gradients.compute(reader, at: worker.x) }
            }
            // A modelled clock charges for a gradient in the step that applies it.
            if communicator.isModel {
                try worker.compute { areFinite[current] }
            } else {
                worker.note(finite: areFinite[current])
            }
            if let gradientProbe, gradientProbe.isSampled(step.t) {
                gradients.compareGradients(current, delay: pending.delay, at: worker.x, gradientProbe)
            }
            let size = delayed.size(step.size, tau: UInt64(pending.delay))
            probe?.note(worker.x, stepSize: size)
            gradients.descend(worker, size, current)
            worker.recordUpdate(read: step.t - UInt64(pending.delay), t: step.t, readSeconds: seconds[pending.read])
            pending.advance()
        }
    }
}

extension DelayedSGD: StepsSparsely {
    /// The problem, if gradients are applied as lists, which keeps weight decay and importance sampling sparse. Their
    /// penalty would act on the current model, so they must have none.
    var listedRows: (any ListsGradients)? {
        guard sparseRows == nil, probes == 0, gradientProbe == nil, let rows = plan.listedRows() else { return nil }
        return rows.listShape.penalty == 0 ? rows : nil
    }
}

// A twin repeats the run's updates without delays.
extension DelayedSGD: TwinnedByRanks, DelayingOwnGradients {
    var hasTwin: Bool { delayed.isConstant }

    static func removeDelays(from settings: inout SettingTree) {
        settings.entries = [SettingTree.Entry("law", SettingValue(parsing: "constant:0"))]
    }

    func freshUpdate(of x: Vector, _ samplers: [RowSampler], _ ranks: RankPlan) throws(InputError) -> FreshUpdate {
        if let sparseRows {
            return try FreshUpdate(of: x, samplers, sparseRows) { _ throws(InputError) in try makeStepper(sparseRows) }
        }
        let optimizer = try plan.options.stepRule.makeOptimizer(
            for: 0..<x.count, keepsRoundingErrors: plan.keepsRoundingErrors)
        return try FreshUpdate(of: x, samplers, ranks) { gradient, stepSize in
            optimizer.descend(x, along: gradient, stepSize, share: 1, in: 0..<x.count)
        }
    }
}
