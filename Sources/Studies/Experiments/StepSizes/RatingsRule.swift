// Chooses the step size of runs that update the model one rating at a time. Runs on the main thread.

internal import Measurement
internal import Training

/// Searches the step size of a matrix factorisation on a sample of the ratings.
///
/// It doubles `auto` as `CautiousRule` does. If that does not lower the held-out loss, it halves `auto` instead,
/// because the factors can overfit.
struct RatingsRule: PilotRule {
    private static let maxSampleRows = 100_000.0
    /// The number of trials that the budget must allow.
    private static let expectedTrials = 5
    /// The minimum density of the sample, relative to the full data. A sample with fewer ratings per user and item
    /// overfits sooner than the run, and would choose too small a step size.
    private static let minRelativeDensity = 0.5

    let problem: RatingsProblem

    func search(_ setup: PilotSetup) throws -> PilotResult {
        var setup = setup
        let wantedShare = min(1, Self.maxSampleRows / Double(problem.rowCount))
        guard let share = setup.fit(share: wantedShare, trials: Self.expectedTrials),
            let sample = try problem.compactSample(share: share, isShuffled: setup.shufflesOnce)
        else { return PilotResult() }
        let halvings = Self.halvings(for: setup.request.options, relativeDensity: sample.relativeDensity)
        // Spare cores try step sizes in advance. Most searches end after one doubling, so the halvings come next.
        let trialOrder = [0, 1] + halvings + StepLadder.upwards.dropFirst()
        guard let ladder = StepLadder(setup.afterShuffle, on: sample.problem, order: trialOrder) else {
            return PilotResult()
        }
        let doublings = try CautiousRule.climb(ladder, hasAllRows: share == 1).rung
        if doublings > 0 { return try ladder.result(choosing: doublings) }
        return try ladder.result(choosing: ladder.best(along: halvings))
    }

    /// The exponents k of the step sizes 2^k `auto` below `auto` that are worth a trial.
    private static func halvings(for options: TrainingOptions, relativeDensity: Double) -> [Int] {
        // Adagrad shortens its own steps, so a smaller size would only stop it early.
        if options.stepRule.optimizer.facts.sumsSquares { return [] }
        return relativeDensity >= minRelativeDensity ? Array(StepLadder.downwards) : []
    }
}
