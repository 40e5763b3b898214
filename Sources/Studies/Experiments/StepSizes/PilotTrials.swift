// Makes the trials of a pilot on one sample. The main thread uses this code.

internal import Glibc
internal import Losses
internal import Measurement
internal import Platform
internal import Training

/// Runs a `StepSearch` for a pilot. The trials make no record, so they call no callback and write no file.
struct PilotTrials {
    typealias Candidate = StepSearch.Candidate

    private static let leastTolerance = 0.002
    /// Below these shares of the loss without training, larger steps only chase rounding errors, or saturate a
    /// classifier so that it cannot be trained further.
    private static let negligibleShares = (usual: 1e-4, ofClassifier: 1e-2)
    /// Concurrent trials together may take this much memory, even if the run takes less.
    private static let freeBytes = 32 << 20

    private(set) var search: StepSearch
    /// The trials that the search has asked for, in order.
    private(set) var asked: [Candidate] = []
    private let trial: PreparedRun
    private let variants: StepVariants
    private let isHeldOut: Bool
    /// The powers of sqrt(2) by which the run's step size lies below the best of the trials.
    private let reduction: Int

    /// With the same step size, `trial` moves the model `shareOfRun` times as far as the run.
    init(_ trial: PreparedRun, isHeldOut: Bool, shareOfRun: Double) throws {
        self.trial = trial
        variants = StepVariants(of: trial)
        self.isHeldOut = isHeldOut
        // The best step size falls with the square root of a run's length. Half a run counts as a whole one.
        reduction = shareOfRun > 0.5 ? 0 : min(StepSearch.stride, Int(-log2(shareOfRun).rounded()))
        search = StepSearch(start: trial.needs.stepSize, tolerance: Self.leastTolerance, avoidsBorder: reduction < 2)
        search.negligibleShare = Self.negligibleShares.usual
        variants.add(to: &search)
        if isHeldOut, let sample = trial.problem as? any SampledProblem {
            search.constantLoss = sample.constantLoss
            if sample.minorityShare < 1 { search.negligibleShare = Self.negligibleShares.ofClassifier }
            // The rows outside the largest class decide how noisy a difference of two held-out losses is.
            let tellingRows = max(1, Double(sample.summary.test?.rows ?? 0) * sample.minorityShare)
            search.tolerance = max(Self.leastTolerance, 0.1 / tellingRows.squareRoot())
        }
        // A host may start the threads of its workers only after a request that belongs to no worker, so this comes
        // first.
        let loss = try trial.loss(on: isHeldOut ? .heldOut : .training, team: WorkerTeam(placement: trial.placement))
        if loss.isFinite { search.firstLoss = loss }
    }

    /// Makes at most `count` trials. Spare cores run the next ones of the scan in advance, within the `bytes` of the run.
    /// Trials that the search never asks for do not affect the result.
    mutating func run(count: Int, mostAtOnce: Int, bytes: Int, stop: StopRequest) throws {
        let fitting = max(bytes, Self.freeBytes) / max(1, trial.memoryBytes)
        let width = [trial, trial].width(most: max(1, min(mostAtOnce, fitting, 8)))
        let threads = SideBySide()
        var known: [Candidate: StepSearch.Score] = [:]
        while case let wanted = search.next.prefix(count - asked.count), let last = wanted.last {
            var batch = wanted.filter { known[$0] == nil }
            let isScanningUp = asked.allSatisfy { $0.variant != last.variant || $0.power < last.power }
            if isScanningUp && !batch.isEmpty {
                let spare = min(width, count - asked.count)
                let ahead = (1..<spare).map { last.moved(by: $0 * StepSearch.stride) }
                batch += ahead.filter { known[$0] == nil && search.mayTry($0) }
            }
            let runs = batch.map {
                trial.starting(
                    at: search.stepSize(of: $0), momentum: variants.momentum(of: $0.variant),
                    denseShare: variants.denseShare(of: $0.variant))
            }
            try threads.make(runs, width: width, stop: stop, by: score) { ended in
                for (index, result) in ended { known[batch[index]] = result }
            }
            if stop.isRequested { return }
            for candidate in wanted { search.scores[candidate] = known[candidate] }
            asked += wanted
        }
    }

    /// Whether a larger step size than `auto` has lowered the loss by 1% of that of a constant prediction.
    var hasClearGain: Bool {
        guard let auto = search.scores[Candidate()], let chosen = search.scores[search.choice] else { return false }
        return search.choice.power >= StepSearch.stride && auto.loss - chosen.loss >= 0.01 * search.constantLoss
    }

    var result: PilotResult {
        var result = PilotResult()
        result.rows = trial.problem.rowCount + (isHeldOut ? trial.problem.summary.test?.rows ?? 0 : 0)
        result.trials = asked.map { candidate in
            let score = search.scores[candidate] ?? StepSearch.Score()
            let loss = score.loss.isFinite ? score.loss : nil
            var trial = PilotResult.Trial(
                stepSize: search.stepSize(of: candidate), heldOutLoss: isHeldOut ? loss : nil,
                trainLoss: isHeldOut ? nil : loss)
            trial.updatesToTarget = score.time.isFinite ? score.time : nil
            trial.momentum = variants.momentum(of: candidate.variant)
            trial.denseShare = variants.denseShare(of: candidate.variant)
            return trial
        }
        let choice = search.choice(loweredBy: reduction)
        result.stepSize = choice.power == 0 ? nil : search.stepSize(of: choice)
        result.momentum = variants.momentum(of: choice.variant)
        result.denseShare = variants.denseShare(of: choice.variant)
        return result
    }

    @Sendable private func score(of trial: PreparedRun, team: WorkerTeam, stop: StopRequest) throws -> StepSearch.Score
    {
        let figures: EvaluationFigures = isHeldOut ? .heldOut : .training
        var score = StepSearch.Score()
        var loss: Double?
        if trial.options.hasTarget {
            let record = try trial.training(trial.options, team: team, stop: stop).run().record
            if let updates = record.updatesToTarget { score.time = Double(updates) }
            loss = record.status == .diverged ? nil : record.points.last?.loss
        } else {
            let ranks = try trial.rankPlacement.map { try WorkerTeam(placement: $0) }
            do {
                loss = try TrialResult.all(
                    trial.problem, workers: trial.workers, [trial.options], evaluating: figures, team: team,
                    ranks: ranks, stop: stop)[0].loss
            } catch is CancellationError {
                // The trial was stopped, or has failed before its first update.
            }
        }
        if let loss, loss.isFinite { score.loss = loss }
        return score
    }
}
