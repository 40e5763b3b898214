// The pilot's rule for a network on sparse rows that is updated in place. Runs on the main thread.

internal import Losses
internal import Measurement
internal import Training

/// Finds the best step size of the first layer's weights. Then it multiplies or divides the dense share by 4 as long as
/// that lowers the held-out loss, with the best step size for each share. The dense share is the factor by which the
/// steps of the dense layers are scaled.
struct NetworkRule: PilotRule {
    /// The sample is an eighth of the rows, within these limits. A network needs more rows than a linear model to show
    /// what its rare features gain.
    private static let sampleRows = 20_000.0...50_000.0
    /// The usual number of trials for one dense share.
    private static let usualTrials = 4
    private static let denseShares = 0x1p-10...1.0
    /// Another share must lower the loss by this part of the loss of a constant prediction.
    private static let leastGain = 0.002

    let problem: SparseNetworkProblem
    /// False if the user has given the dense share.
    let choosesShare: Bool

    /// The best step size for one share.
    private struct Best {
        var setup: PilotSetup
        let loss: Double
        let constantLoss: Double
        var denseShare: Double? { setup.request.options.stepRule.denseShare }
    }

    func search(_ setup: PilotSetup) throws -> PilotResult {
        var setup = setup
        let trials = Self.usualTrials * (choosesShare ? 3 : 1)
        guard let rowShare = setup.fit(share: problem.usualShare(within: Self.sampleRows), trials: trials),
            let sample = try problem.compactSample(share: rowShare, isShuffled: setup.shufflesOnce)?.problem
        else { return PilotResult() }
        var result = PilotResult()
        guard var best = try climb(setup.afterShuffle, on: sample, &result) else { return PilotResult() }
        let initialShare = best.denseShare
        // Larger shares are tried only if no smaller one has helped.
        let factors: [Double] = choosesShare ? [0.25, 4] : []
        for factor in factors where best.denseShare == initialShare {
            while let denseShare = best.denseShare.map({ $0 * factor }), Self.denseShares.contains(denseShare) {
                var other = best.setup
                other.request.options.stepRule.denseShare = denseShare
                guard let candidate = try climb(other, on: sample, &result),
                    candidate.loss < best.loss - Self.leastGain * best.constantLoss
                else { break }
                best = candidate
            }
        }
        // The squared loss has unbounded gradients. Near its best step size, one large error can switch off all ReLUs.
        let safetyFactor = problem.network.perceptron.loss == .squared ? 2.0 : 1
        result.stepSize = best.setup.request.options.stepSize.start.map { $0 / safetyFactor }
        result.denseShare = choosesShare ? best.denseShare : nil
        return result
    }

    /// Walks up from the step size of `setup`, or else down. Adds the trials to `result`.
    private func climb(_ setup: PilotSetup, on sample: SparseNetworkProblem, _ result: inout PilotResult) throws
        -> Best?
    {
        // Spare cores try the rungs in this order. Rung k is 2^k times the step size of `setup`.
        let order = [0, 1] + StepLadder.downwards + StepLadder.upwards.dropFirst()
        guard !setup.stop.isRequested, let ladder = StepLadder(setup, on: sample, order: order) else { return nil }
        // With small steps, a network stays on a plateau, where the next rung may be no better.
        let higher = try ladder.best(along: StepLadder.upwards)
        let wanted = higher > 0 ? higher : try ladder.best(along: StepLadder.downwards, whileImproving: true)
        let rung = try ladder.stable(atMost: wanted)
        let ladderResult = try ladder.result(choosing: rung)
        result.rows = ladderResult.rows
        for var trial in ladderResult.trials {
            trial.denseShare = choosesShare ? setup.request.options.stepRule.denseShare : nil
            result.trials.append(trial)
        }
        guard let loss = try ladder.loss(at: rung) else { return nil }
        var best = Best(setup: setup, loss: loss, constantLoss: ladder.constantLoss)
        if let size = ladderResult.stepSize { best.setup.request.options.stepSize.start = size }
        return best
    }
}
