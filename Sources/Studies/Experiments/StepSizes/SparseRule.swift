// The pilot's rule for runs that update the model one sparse row at a time, with a decaying step size. Runs on the main
// thread.

internal import Measurement
internal import Training

/// Picks the best step size of short trials. It enlarges the sample if rare features have too few rows in it.
///
/// Rare features need large steps. A small sample shows the noise of large steps, but not their benefit.
struct SparseRule: PilotRule {
    /// With fewer rows, the best trial too often wins by luck. On 2,800 real texts, it chose twice the best step size.
    static let fewestRows = 5_000

    /// The first sample is an eighth of the rows, within these limits.
    private static let firstRows = 5_000.0...50_000.0
    /// The sample is not enlarged if it would have to grow by at most this factor. The rare features of such a sample
    /// still show the benefit of large steps.
    private static let toleratedGrowth = 2.0
    /// A second sample is drawn only if it is larger than the first by at least this factor. A smaller one would give
    /// the same step size again.
    private static let leastGrowth = 1.5
    /// Trials use two epochs with this decay. That moves a model about as far as a longer run whose decay is at most
    /// `usualDecay`.
    private static let shortDecay = 0.2
    private static let usualDecay = 0.3
    /// The usual number of trials on both samples. The first sample is often much smaller than the second.
    private static let usualTrials = 10

    let problem: any CompactlySampledProblem
    /// The most rows of the second sample.
    var mostRows = 200_000.0

    func search(_ setup: PilotSetup) throws -> PilotResult {
        var setup = Self.shortened(setup)
        guard let share = setup.fit(share: problem.usualShare(within: Self.firstRows), trials: Self.usualTrials),
            let first = try Self.search(setup, onSampleOf: problem, share: share)
        else { return PilotResult() }
        let neededShare = share * first.neededGrowth
        let wanted = min(1, neededShare, mostRows / Double(problem.rowCount))
        let secondShare = setup.fit(share: wanted, trials: Self.usualTrials) ?? share
        let grows = secondShare >= Self.leastGrowth * share
        let second = try grows ? Self.search(setup, onSampleOf: problem, share: secondShare) : nil
        let last = second ?? first
        var result = last.result
        // Record that `mostRows` or the budget limited the sample, unless the sample still has more than half of the rows.
        if last.neededGrowth > 1, max(share, secondShare) <= 0.5, secondShare < neededShare { result.wasLimited = true }
        return result
    }

    /// Searches on one sample. Also returns the factor by which the sample should grow, which is 1 if it is large
    /// enough. Nil if the sample is too small for a run.
    private static func search(
        _ setup: PilotSetup, onSampleOf problem: any CompactlySampledProblem, share: Double
    ) throws -> (result: PilotResult, neededGrowth: Double)? {
        guard !setup.stop.isRequested,
            let sample = try problem.compactSample(share: share, isShuffled: setup.shufflesOnce),
            let ladder = StepLadder(setup.afterShuffle, on: sample.problem)
        else { return nil }
        let best = try ladder.best(along: StepLadder.upwards)
        let isEnough = try sample.neededGrowth <= toleratedGrowth || hasSeenGain(ladder, best: best)
        return (try ladder.result(choosing: best), isEnough ? 1 : sample.neededGrowth)
    }

    /// Whether the sample already shows the benefit of large steps, as word counts do. More rows would then hardly
    /// change the choice.
    ///
    /// This is the case if a step size of at least 4 times `auto` has a clearly lower loss than `auto`. The required
    /// margin is 1% of the loss of a constant prediction.
    private static func hasSeenGain(_ ladder: StepLadder, best: Int) throws -> Bool {
        guard best >= 2, let first = try ladder.loss(at: 0), let least = try ladder.loss(at: best) else { return false }
        return first - least >= 0.01 * ladder.constantLoss
    }

    /// Shortens the trials to two epochs. Runs with a slow decay overfit more, so their trials keep the full length.
    private static func shortened(_ setup: PilotSetup) -> PilotSetup {
        var short = setup
        var options = setup.request.options
        guard options.epochs > 2, options.stepSize.decay <= usualDecay else { return setup }
        options.shorten(toEpochs: 2)
        options.stepSize.decay = min(shortDecay, options.stepSize.decay)
        short.request.options = options
        return short
    }
}
