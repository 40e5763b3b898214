// The pilot's rule for single sparse rows with a falling step size. The main thread uses it.

internal import Measurement
internal import Training

/// Takes the best step size of short trials, on a sample that grows until it shows what rare features can gain.
///
/// Only large steps learn a feature with few rows. A small sample shows their noise, but not their gain.
struct SparseRule: PilotRule {
    /// With fewer rows, the best trial is too often a lucky one. On 2,800 real texts, it was twice the best step size.
    static let fewestRows = 5_000

    /// The first sample is an eighth of the rows, within these limits.
    private static let firstRows = 5_000.0...50_000.0
    /// If twice the rows would do, the rare features have enough rows to show their gain.
    private static let toleratedGrowth = 2.0
    /// A sample that grows by less than this factor gives the same step size.
    private static let leastGrowth = 1.5
    /// Two epochs with this decay move a model about as far as any number with a decay of at most `usualDecay`.
    private static let shortDecay = 0.2
    private static let usualDecay = 0.3

    let problem: any SparseRowsProblem
    var mostRows = 200_000.0

    func search(_ setup: StepLadder.Setup) throws -> PilotResult {
        let share = problem.usualShare(within: Self.firstRows)
        guard let first = try Self.stage(setup, of: problem, share: share) else { return PilotResult() }
        let larger = min(1, share * first.neededGrowth, mostRows / Double(problem.rowCount))
        let grows = larger >= Self.leastGrowth * share
        let last = try (grows ? Self.stage(setup, of: problem, share: larger) : nil) ?? first
        var result = last.result
        // A sample with half of the rows has lost little by the limit.
        if last.neededGrowth > 1, max(share, larger) <= 0.5, larger < share * first.neededGrowth {
            result.wasLimited = true
        }
        return result
    }

    /// The search on one sample, and the factor by which a better sample would be larger. Nil if it is too small.
    private static func stage(
        _ setup: StepLadder.Setup, of problem: any SparseRowsProblem, share: Double
    ) throws -> (result: PilotResult, neededGrowth: Double)? {
        guard !setup.stop.isRequested,
            let sample = try problem.compactSample(share: share, isShuffled: setup.shufflesOnce),
            let ladder = StepLadder(shortened(setup.afterShuffle), on: sample.problem)
        else { return nil }
        let best = try ladder.best(along: StepLadder.upwards)
        let isEnough = try sample.neededGrowth <= toleratedGrowth || hasSeenGain(ladder, best: best)
        return (ladder.result(choosing: best), isEnough ? 1 : sample.neededGrowth)
    }

    /// Whether at least 4 times `auto` has gained 1 percent of the constant's loss over `auto`. The sample then has
    /// features that need large steps, as with words or other long tails, and more rows hardly change the choice.
    private static func hasSeenGain(_ ladder: StepLadder, best: Int) throws -> Bool {
        guard best >= 2, let first = try ladder.loss(at: 0), let least = try ladder.loss(at: best) else { return false }
        return first - least >= 0.01 * ladder.constantLoss
    }

    /// A slower decay learns more by heart, so its trials keep the epochs of the run.
    private static func shortened(_ setup: StepLadder.Setup) -> StepLadder.Setup {
        var (short, options) = (setup, setup.request.options)
        guard options.epochs > 2, options.stepSize.decay <= usualDecay else { return setup }
        options.stepRule.warmUpEpochs *= 2 / Double(options.epochs)
        options.epochs = 2
        options.stepSize.decay = min(shortDecay, options.stepSize.decay)
        short.request.options = options
        return short
    }
}
