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
/// If step t has no model that is tau_t steps old, its delay is t. The penalty's gradient is computed at the past
/// model, too. On a large sparse model, a small penalty acts on the current model instead: see `listedRows`.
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

    private let law: DelayLaw
    /// How the size of a step depends on its delay.
    let delayed: DelayedStep
    /// The number of steps at which `DelayProbe` checks Lemma 4.2.1.
    private let probes: Int
    let store: GradientStore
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
        store = run.storeOfDelayedGradients
        plan = run
        gradientProbe = run.options.attached.gradientProbe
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
        var gradients: SparseGradients?
        var models: [Vector] = []
    }

    package func makeState(for worker: RankWorker) throws(InputError) -> State {
        var state = State()
        if probes > 0 {
            let steps = plan.steps(of: self).total
            state.probe = try DelayProbe(count: probes, steps: steps, read: { $0 - delay($0) }, plan)
        }
        switch store {
        case .derivatives: break
        case .coordinates(let problem):
            state.gradients = try makeGradients(problem, worker.sampler, slots: versionCount)
        case .vectors:
            if let steps = worker.sparse {
                // `run` creates the `PendingLists`. Count their estimated size here.
                let entryBytes = MemoryLayout<Float>.stride * (steps.own.width + 2)
                let overheadBytes = 128
                try MemoryCount.add(entryBytes * steps.usualEntries + overheadBytes, times: versionCount)
            } else {
                state.models = try worker.makeVectors(versionCount)
            }
        }
        return state
    }

    private func makeGradients(_ problem: any SparseRowProblem, _ sampler: RowSampler, slots: Int) throws(InputError)
        -> SparseGradients
    {
        let optimizer = try plan.options.stepRule.makeSparseOptimizer(parameters: problem.parameterCount)
        if let optimizer { plan.keepingState(of: optimizer) }
        return try SparseGradients(problem, plan, sampler, slots: slots, optimizer: optimizer)
    }

    /// Whether the gradient error can be measured. A stored sparse gradient cannot be compared with a fresh one of the
    /// same rows if it is clipped, or has a penalty.
    var comparesGradients: Bool {
        guard case .coordinates(let problem) = store else { return true }
        return problem.hasSparseGradients && plan.options.stepRule.clipNorm == nil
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
        func runSparse(_ gradients: some PendingGradients) throws {
            guard let probe else { return try run(worker, gradients, over: communicator) }
            try run(worker, ProbedGradients(wrapped: gradients, probe: probe), over: communicator)
        }
        if case .derivatives(let problem) = store {
            return try runSparse(LinearRowGradients(problem, x: worker.x, slots: versionCount))
        }
        if let gradients = state.gradients { return try runSparse(gradients) }
        if let steps = worker.sparse {
            return try runSparse(PendingLists(worker, steps, batch: plan.options.batchSize, slots: versionCount))
        }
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
    private func run(_ worker: RankWorker, _ gradients: some PendingGradients, over communicator: Communicator) throws {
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
                areFinite[reader] = worker.minibatches.timed {
                    gradients.compute(reader, at: worker.x, worker.gradient)
                }
            }
            // A modelled clock charges for a gradient in the step that applies it.
            if communicator.isModel {
                try worker.compute { areFinite[current] }
            } else {
                worker.note(finite: areFinite[current])
            }
            if let gradientProbe, gradientProbe.isSampled(step.t) {
                gradients.compareGradients(current, at: worker.x, gradientProbe)
            }
            gradients.descend(worker.x, delayed.size(step.size, tau: UInt64(pending.delay)), current)
            worker.recordUpdate(read: step.t - UInt64(pending.delay), t: step.t, readSeconds: seconds[pending.read])
            pending.advance()
        }
    }
}

extension DelayedSGD: StepsSparsely {
    /// The problem, if gradients are stored as lists of nonzeros. The penalty then acts on the current model, as `asgd`
    /// does on sparse rows. That changes a step by about gamma l2 tau of its length, so l2 tau must be tiny, or l2 far
    /// below L: a stable step has gamma tau below 1.6 / L.
    var listedRows: (any ListsGradients)? {
        guard case .vectors = store, plan.hasLargeModel, probes == 0, gradientProbe == nil,
            let rows = plan.listedRows()
        else { return nil }
        let penalty = rows.listShape.penalty
        let isTinyOverDelay = penalty * law.mean <= 1e-3
        if isTinyOverDelay { return rows }
        let isFarBelowCurvature = penalty * plan.problem.automaticStepSize <= 0.01
        return isFarBelowCurvature ? rows : nil
    }
}

// A twin repeats the run's updates without delays.
extension DelayedSGD: TwinnedByRanks, DelayingOwnGradients {
    var hasTwin: Bool { delayed.isConstant }

    static func removeDelays(from settings: inout SettingTree) {
        settings.entries = [SettingTree.Entry("law", SettingValue(parsing: "constant:0"))]
    }

    func freshUpdate(of x: Vector, _ samplers: [RowSampler], _ ranks: RankPlan) throws(InputError) -> FreshUpdate {
        switch store {
        case .derivatives(let problem):
            return try FreshUpdate(of: x, samplers) { _ throws(InputError) in
                try LinearRowGradients(problem, x: x, slots: 1)
            }
        case .coordinates(let problem):
            return try FreshUpdate(of: x, samplers) { sampler throws(InputError) in
                try makeGradients(problem, sampler, slots: 1)
            }
        case .vectors:
            let optimizer = try plan.options.stepRule.makeOptimizer(
                for: 0..<x.count, keepsRoundingErrors: plan.keepsRoundingErrors)
            return try FreshUpdate(of: x, samplers, ranks) { gradient, stepSize in
                optimizer.descend(x, along: gradient, stepSize, share: 1, in: 0..<x.count)
            }
        }
    }
}
