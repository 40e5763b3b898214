// The pilot's default rule for choosing a step size. It applies to dense rows, and to all runs that no other rule
// covers. Runs on the main thread.

internal import Measurement
internal import Theory
internal import Training

/// Doubles the step size as long as each doubling clearly lowers the loss on held-out rows. Then chooses half of the
/// best step size, as a safety margin. If the trials closely resemble the run, it keeps a larger step size whose gain
/// is certain.
///
/// Rung k of the `StepLadder` is 2^k times `auto`, the default step size.
struct CautiousRule: PilotRule {
    /// The sample is an eighth of the rows, within these limits.
    private static let sampleRows = 2_000.0...100_000.0
    /// A step size counts as better only if it lowers the loss by this margin. The margin is a share of the loss of the
    /// best constant prediction.
    private static let margin = 0.01
    private static let momentum = 0.9
    /// The sample has rows for this many steps, if the data do. Staleness, local steps and momentum take time to act.
    private static let stepsPerEpoch = 32.0
    /// The usual number of trials in one call of `climb`.
    private static let usualTrials = 7
    /// A sample of this size shows even small gains.
    private static let preciseRows = 4_000.0
    /// A smaller sample shows a gain of this share beyond doubt.
    private static let largeGain = 0.025

    let problem: any SampledProblem
    /// The number of updates, if the run ends within its first epoch; nil otherwise.
    let steps: Int?
    /// The epochs of the run.
    let epochs: Int

    func search(_ setup: PilotSetup) throws -> PilotResult {
        var setup = setup
        let momenta = setup.request.pilotsMomentum ? [nil, Self.momentum] : [nil]
        let trials = Self.usualTrials * momenta.count
        let leastRows = Self.stepsPerEpoch * Double(setup.rowsPerStep)
        let wantedShare = problem.usualShare(within: Self.sampleRows, atLeast: leastRows)
        guard let share = setup.fit(share: wantedShare, trials: trials) else { return PilotResult() }
        if let steps {
            // A trial makes its share of the run's steps, but at least 20 if the run and the budget have that many.
            let affordable = setup.budget.rows(ofEach: trials) / Double(setup.rowsPerStep)
            let leastSteps = min(Double(steps), 20, affordable)
            setup.request.options.steps = max(1, Int(max(leastSteps, share * Double(steps))))
        }
        let isLikeRun = share >= 0.5 && setup.request.options.epochs == epochs
        let isPrecise = isLikeRun && share * Double(problem.rowCount) >= Self.preciseRows
        guard let sample = try problem.sample(share: share) else { return PilotResult() }
        var result = PilotResult()
        var lossToBeat = Double.infinity
        for momentum in momenta {
            guard let ladder = StepLadder(setup, on: sample, momentum: momentum) else { return PilotResult() }
            let climbed = try Self.climb(ladder, hasAllRows: share == 1)
            if climbed.loss <= lossToBeat {
                var rung = climbed.rung
                if isLikeRun { rung = try ladder.lastGain(from: rung, by: 1, margin: Self.largeGain) }
                if isPrecise { rung = try Self.lastSafeGain(on: ladder, from: rung) }
                if rung == 0 && setup.request.workers > 1 {
                    // `auto` is meant for plain SGD, and an exchange can add so much noise that it is too large.
                    rung = try ladder.lastGain(from: 0, by: -1, margin: isPrecise ? StepLadder.leastGain : Self.margin)
                }
                result = try ladder.result(choosing: rung)
                lossToBeat = climbed.lossToBeat
            }
        }
        return result
    }

    /// The best rung from `rung` upwards. If the rung above that one is much worse, it returns the rung below instead,
    /// because a small gain is not worth a run at the edge of stability.
    private static func lastSafeGain(on ladder: StepLadder, from rung: Int) throws -> Int {
        let best = try ladder.lastGain(from: rung, by: 1)
        guard best > rung, let bestLoss = try ladder.loss(at: best) else { return best }
        let next = try ladder.loss(at: best + 1) ?? .infinity
        return next > bestLoss + 2 * largeGain * ladder.constantLoss ? best - 1 : best
    }

    /// Doubles the step size until the loss stops improving. Returns the chosen rung (the number of doublings), the
    /// loss of the last clear improvement, and the loss that a further improvement would have to beat.
    static func climb(_ ladder: StepLadder, hasAllRows: Bool) throws -> (rung: Int, loss: Double, lossToBeat: Double) {
        var best = 0
        var bestLoss = Double.infinity
        var previousLoss = Double.infinity
        var lossToBeat = Double.greatestFiniteMagnitude
        // The closure returns a trial's outcome, and whether the search should go on to the next higher rung.
        try StepSizeSearch(rungs: 0...StepLadder.upwards.upperBound, below: 0, above: 1).run { rung in
            guard let loss = try ladder.loss(at: rung) else { return (.tooLarge, false) }
            let constant = ladder.constantLoss
            defer { previousLoss = loss }
            // A model that has barely started to learn cannot improve by the margin in one doubling, so the search
            // continues. Such a model is within three margins of the constant prediction.
            let isStartingToLearn = loss < previousLoss && loss > (1 - 3 * margin) * constant
            guard loss < lossToBeat else { return (.usable, isStartingToLearn) }
            best = rung
            bestLoss = loss
            lossToBeat = loss - margin * constant
            return (.usable, true)
        }
        // The run makes more updates than the trials, and the held-out rows may have been easy by chance. So the best
        // step size is halved for safety. The exception is a sample that has all rows, if the next doubling still
        // lowered the loss.
        if hasAllRows, bestLoss.isFinite, StepLadder.upwards.contains(best + 1),
            let next = try ladder.loss(at: best + 1),
            next < bestLoss
        {
            best += 1
        }
        return (max(0, best - 1), bestLoss, lossToBeat)
    }
}
