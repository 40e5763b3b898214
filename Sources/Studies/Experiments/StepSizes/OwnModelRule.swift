// The pilot's rule for a program's own model, whose rows cannot be held out. Runs on the main thread.

internal import Losses
internal import Measurement
internal import Messaging
internal import Platform
internal import Theory
internal import Training

/// Makes the first steps of the run with step sizes that differ by factors of 4, and compares the training losses.
///
/// The trials make no record, so they call no callback and write no file.
struct OwnModelRule: PilotRule {
    private static let trialCounts = 3...10
    private static let fewestSteps = 4.0
    /// A trial longer than both of these would hardly choose better.
    private static let ample = (steps: 200.0, shareOfRun: 1.0 / 40)

    /// The step size `auto` of the run, which allows for its staleness and its codec.
    let automaticStepSize: Double
    /// The rows that the run trains on.
    let rowsOfRun: Double

    func search(_ setup: PilotSetup) throws -> PilotResult {
        var single = setup
        single.request.workers = 1
        single.request.options = setup.request.options.forOneWorker(on: setup.request.problem)
        // Fall back to one worker if trials with all workers do not fit into the budget, or cannot run.
        for candidate in [setup, single] {
            guard let (count, rows) = length(of: candidate), let trial = Self.trial(of: candidate, rows: rows)
            else { continue }
            return try search(like: trial, trials: count, isWholeRun: rows >= rowsOfRun, stop: candidate.stop)
        }
        return PilotResult()
    }

    /// The number of trials that fit into the budget, and the rows of each; nil if too few fit. Each trial ends with an
    /// evaluation of all rows, and one more is made at the start. An evaluation counts as a third of an epoch if the
    /// model's own work dominates. In a short run calls dominate, and it counts as a tenth.
    private func length(of setup: PilotSetup) -> (trials: Int, rows: Double)? {
        // All amounts of work are in rows.
        let epoch = Double(setup.request.problem.rowCount)
        let step = Double(setup.rowsPerStep)
        let longest = min(rowsOfRun, max(Self.ample.steps * step, Self.ample.shareOfRun * rowsOfRun))
        func fitting(_ budget: Double, evaluation: Double) -> (trials: Int, rows: Double)? {
            let shortest = min(longest, max(Self.fewestSteps * step, evaluation / 4))
            let forTrials = budget - evaluation
            let affordableTrials = (forTrials / (evaluation + shortest)).rounded(.down)
            let count = min(Double(Self.trialCounts.upperBound), affordableTrials)
            guard count >= Double(Self.trialCounts.lowerBound) else { return nil }
            return (Int(count), min(longest, forTrials / count - evaluation))
        }
        let lengths = [
            fitting(setup.budget.freeRows, evaluation: epoch / 10),
            fitting(setup.budget.rowsOfRun / 2, evaluation: epoch / 3),
        ]
        return lengths.compactMap(\.self).max { ($0.trials, $0.rows) < ($1.trials, $1.rows) }
    }

    /// Prepares a trial that trains on about `rows` rows. Returns nil if the algorithm cannot run it.
    private static func trial(of setup: PilotSetup, rows: Double) -> PreparedRun? {
        var request = setup.request
        let epochs = rows / Double(request.problem.rowCount)
        let steps = max(1, Int(rows / Double(setup.rowsPerStep)))
        request.options.stepRule.warmUpSteps = min(request.options.stepRule.warmUpSteps, steps / 4)
        request.options.stepRule.warmUpEpochs = min(request.options.stepRule.warmUpEpochs, epochs / 4)
        request.options.epochs = max(1, Int(epochs))
        if request.options.clock.kind.isVirtual {
            request.options.steps = steps
        } else if epochs < 1 {
            // Divide the epoch into parts, and train and anneal within the first.
            let parts = (1 / epochs).rounded(.up)
            request.options.derived.epochParts = Int(parts)
            request.options.attached.annealedShare = 1 / parts
        }
        return try? PreparedRun.all(of: request, on: setup.machine)[0]
    }

    private func search(like trial: PreparedRun, trials: Int, isWholeRun: Bool, stop: StopRequest) throws -> PilotResult
    {
        let team = try WorkerTeam(placement: trial.placement)
        let ranks = try trial.rankPlacement.map { try WorkerTeam(placement: $0) }
        let initialLoss = try Self.firstLoss(of: trial, team: team)
        var result = PilotResult()
        result.rows = trial.problem.rowCount
        var best: (rung: Int, loss: Double)?
        var lowestRung = 0
        /// 4 to the power of `rung`.
        func factor(_ rung: Int) -> Double { Double(sign: .plus, exponent: 2 * rung, significand: 1) }
        do {
            try StepSizeSearch(rungs: (1 - trials)...(trials - 1), below: 1, above: 1).run { rung in
                // Once the trials are used up, further rungs get an outcome without a run.
                guard result.trials.count < trials else { return (.tooSmall, false) }
                let size = StepSize.rounded(trial.needs.stepSize * factor(rung))
                let loss = try TrialResult.all(
                    trial.problem, workers: trial.workers, [trial.starting(at: size).options], evaluating: .training,
                    team: team, ranks: ranks, stop: stop)[0].loss
                result.trials.append(PilotResult.Trial(stepSize: size, trainLoss: loss.isFinite ? loss : nil))
                lowestRung = min(lowestRung, rung)
                let isBest = loss < (best?.loss ?? .infinity)
                if isBest { best = (rung, loss) }
                if loss == initialLoss { return (.tooSmall, false) }
                return loss < initialLoss ? (.usable, isBest) : (.tooLarge, false)
            }
        } catch is CancellationError { return PilotResult() }
        let hasNoEffect = best?.loss == initialLoss
        if hasNoEffect { return result }
        // If no trial had a finite loss, go below all of them.
        let rung = best?.rung ?? (lowestRung - 1)
        // A run that is longer than its trials has more chances to diverge.
        let chosen = factor(rung) / (isWholeRun ? 1 : 2)
        result.stepSize = chosen == 1 ? nil : StepSize.rounded(chosen * automaticStepSize)  // Nil means `auto`.
        return result
    }

    /// The training loss before the first step. A host may start the threads of its workers only after a request that
    /// belongs to no worker, so this comes first.
    private static func firstLoss(of trial: PreparedRun, team: WorkerTeam) throws -> Double {
        let start = trial.options.startParameters ?? trial.problem.initialParameters(seed: trial.options.seed)
        var gradient: [Double] = []
        let figures = try trial.problem.makeEvaluator(team: team).evaluate(start.span, .training, gradient: &gradient)
        return figures.train?.loss ?? .nan
    }
}
