// The pilot's rule for runs that update the model one rating at a time. Runs on the main thread.

internal import Measurement
internal import Training

/// Tries larger step sizes as `CautiousRule` does. If none is better, it tries smaller ones, because the factors can
/// overfit with `auto`.
struct RatingsRule: PilotRule {
    private static let mostRows = 100_000.0
    private static let usualTrials = 5
    /// The minimum density of the sample, relative to the full data. A sample with fewer ratings per user and item
    /// overfits sooner than the run, and would choose too small a step size.
    private static let leastRelativeDensity = 0.5

    let problem: RatingsProblem

    func search(_ setup: PilotSetup) throws -> PilotResult {
        var setup = setup
        let usual = min(1, Self.mostRows / Double(problem.rowCount))
        guard let share = setup.fit(share: usual, trials: Self.usualTrials),
            let sample = try problem.compactSample(share: share, isShuffled: setup.shufflesOnce)
        else { return PilotResult() }
        // Adagrad shortens its own steps, so a smaller size would only stop it early.
        let mayLower = !setup.request.options.stepRule.optimizer.facts.sumsSquares
        let lower = mayLower && sample.relativeDensity >= Self.leastRelativeDensity ? Array(StepLadder.downwards) : []
        // The order in which spare cores try the step sizes. Most upward searches end after one doubling, so smaller
        // sizes come next.
        let order = [0, 1] + lower + StepLadder.upwards.dropFirst()
        guard let ladder = StepLadder(setup.afterShuffle, on: sample.problem, order: order) else {
            return PilotResult()
        }
        let higher = try CautiousRule.climb(ladder, hasAllRows: share == 1).rung
        return try ladder.result(choosing: higher > 0 ? higher : ladder.best(along: lower))
    }
}
