// hogwild for steps that need a whole gradient: on dense networks and users' own models, with most optimizers, and with
// clipping. The coordinator's thread uses this code.

internal import Platform

/// Each worker copies the shared model, computes the gradient of a minibatch at its copy, and subtracts it from the
/// shared model. It takes no lock, so a copy can mix versions, and an update can overwrite parts of another.
struct GradientHogwild: SharedAlgorithm, AdjustsAutomaticStep {
    static var facts: AlgorithmFacts { Hogwild.facts }

    /// Whether a speed trial may choose the number of workers. False for a model in C or Python, because the trial
    /// would call the user's code outside of any run.
    let triesWorkerCounts: Bool
    private let isAtomic: Bool
    private let delayed: DelayedStep

    init(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        try Self.refuseReplicas(&settings, for: run)
        isAtomic = try Hogwild.isAtomic(&settings)
        delayed = try DelayedStep(&settings, workers: run.workers)
        try OptimizerStateSharing.check(&settings, for: run)
        try run.requireNativeClock(for: Self.facts)
        triesWorkerCounts = !run.capabilities.isHosted && !run.options.hasHostedSteps
    }

    /// Throws if a setting asks for copies of the model: a `layout` with replicas, or a `merge` that is not adaptive.
    private static func refuseReplicas(_ settings: inout NamedSettings, for run: RunPlan) throws(InputError) {
        let layout: HogwildLayout = try settings.choice("layout")
        let merge = settings.take("merge").map { "merge=\($0)" }
        let allowsOneModel = layout == .auto || layout == .shared
        let settingForReplicas = allowsOneModel ? merge : "layout=\(layout.rawValue)"
        guard let found = settingForReplicas, found != "merge=adaptive" else { return }
        // The message names the obstacle: the kind of step, or else the kind of model.
        guard run.allowsReplicas else {
            throw InputError(
                at: settings.place, found: "\(found) with an optimizer or clipping",
                expected: "layout=shared; layout=frequent takes only adagrad without clipping, "
                    + "for a sparse linear model with one output and a batch size of 1")
        }
        throw InputError(
            at: settings.place, found: "\(found) for \(run.problem.summary.objective)",
            expected: "layout=shared: only linear models and ratings have replicas")
    }

    var annealsLinearly: Bool { true }

    func stepFacts(workers: Int) -> StepFacts { StepFacts(staleness: Double(workers - 1)) }

    func makeTrainer(for run: InPlaceSetup) throws(InputError) -> any SharedTrainer {
        try GradientHogwildTrainer(run, isAtomic: isAtomic, delayed: delayed)
    }
}

extension GradientHogwild: GradientComparing, SharingOneModel, TwinnedInPlace {
    /// Suggests no other layouts, because only linear models and matrix factorisations can be replicated.
    func remedies(for run: RunPlan) -> [SharingRemedy] { [] }
    func withCopies(for run: RunPlan, on placement: Placement) -> Algorithm? { nil }
    var asksForCopies: Bool { false }
    /// A twin repeats the run on one thread, without staleness. There is none if the step size depends on tau.
    var hasTwin: Bool { delayed.isConstant }

    func makeTwin(for run: InPlaceSetup) throws(InputError) -> any Twin {
        try GradientHogwildTrainer(run, isAtomic: isAtomic).asTwin()
    }
}

extension Hogwild {
    /// What runs as `hogwild` if workers cannot change the model straight from their rows.
    static var withoutRowSteps: (any SharedAlgorithm.Type)? { GradientHogwild.self }
}
