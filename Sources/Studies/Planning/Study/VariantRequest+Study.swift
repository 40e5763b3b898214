// Derives from a request what kind of staleness study it asks for. The main thread uses this code.

internal import DataRows
internal import Measurement
package import Platform
internal import Preparation
internal import Training

extension VariantRequest {
    /// Whether the user has chosen the step size, or a way to find it.
    var hasGivenStep: Bool {
        stepSizeChoice != nil || tuning != nil || commonOptions.stepRule.optimizer.facts.hasGivenStepSize
    }

    /// Whether the study may shorten its runs: the user has not given their length. On the virtual clock, counted work
    /// decides the length, and the work of a program's own model cannot be counted.
    var hasOpenLength: Bool {
        let isGiven =
            epochs != nil || commonOptions.steps != nil || commonOptions.rounds != nil
            || commonOptions.maxSeconds != nil
        if isGiven || clock == .mpi { return false }
        return clock != .virtual || isQuick || problem == nil
    }

    /// The default budget for each point of a sweep, in seconds.
    var usualBudget: Double { isQuick ? 2 : 60 }

    /// Whether the study measures only tau and the speed, and nothing that concerns the loss.
    var measuresOnlySpeed: Bool { isQuick || isOnlyTimed }

    /// Whether the study tunes the step size of each configuration. With a time limit, the length over which it should
    /// decay is unknown.
    var tunesEachConfig: Bool {
        purpose == .staleness && !hasGivenStep && !measuresOnlySpeed && clock != .mpi && commonOptions.maxSeconds == nil
    }

    /// The same study of the algorithm that `relaxed train` would choose. `given` has the user's non-default settings.
    package func ofDefaultTraining(given: Set<Setting>, isHosted: Bool) throws(InputError) -> VariantRequest {
        var request = self
        request.algorithms = try AlgorithmChoice(
            nil, focus: nil, given: given, clock: clock, purpose: .training, isHosted: isHosted,
            optimizer: commonOptions.stepRule.optimizer)
        request.algorithms.keepFastestLayout()
        return request
    }

    // MARK: The data

    /// Whether a study of the bundled flights should be judged by held-out rows.
    ///
    /// The bundled test rows are from other days than the training rows. A trial's loss on them varies so much that the
    /// rows needed get eight times the error. But a given target, model or order of updates refers to the usual rows.
    var prefersHeldOutFlights: Bool {
        let hasBundledTestRows = problem == nil && data.path == nil && data.test == nil && data.holdOut == nil
        let hasGivenTarget = commonOptions.targetLoss != nil || commonOptions.targetAccuracy != nil
        let needsUsualRows = hasGivenTarget || modelIn != nil || replay != nil
        return hasBundledTestRows && tunesEachConfig && !needsUsualRows
    }

    /// Holds out a random tenth of the rows. It is the same for all seeds, so that their records can be pooled.
    mutating func holdOutFlights() {
        data.holdOut = .share(0.1)
        data.seed = 1
    }

    // MARK: Quick studies

    /// Throws if a quick study is asked for work that it leaves out.
    func checkQuickStudy() throws(InputError) {
        guard isQuick else { return }
        func refuse(_ other: String, if isAsked: Bool) throws(InputError) {
            if isAsked { throw InputError(at: Setting("quick"), "cannot be combined with \(other)") }
        }
        try refuse("\(Setting("repeats"))", if: (repeats ?? 0) > 0)
        try refuse("\(Setting("tune"))", if: tuning != nil)
        if case .pilot = stepSizeChoice { try refuse("\(Setting.stepSize) pilot", if: true) }
    }

    /// The quick study that previews this one. It has its own length, and takes at most a fifth of a given budget.
    var preview: VariantRequest {
        var quick = self
        quick.isQuick = true
        quick.budget = budget.map { min($0 / 5, quick.usualBudget) }
        quick.seeds = [seeds[0]]
        quick.repeats = nil
        quick.tuning = nil
        quick.stepSizeChoice = stepSizeChoice.map { _ in .given(schedule ?? StepSize(nil)) }
        quick.epochs = nil
        quick.commonOptions.steps = nil
        quick.commonOptions.rounds = nil
        quick.commonOptions.maxSeconds = nil
        quick.commonOptions.targetLoss = nil
        quick.commonOptions.targetAccuracy = nil
        quick.commonOptions.patience = nil
        return quick
    }
}
