// Finds the number of workers and the layout with which an algorithm in shared memory is fastest. The coordinator's
// thread uses this code.

internal import DataRows
package import Measurement
package import Platform

/// Times a few worker counts on the run's problem. For `hogwild` on sparse rows it also times layouts, which say
/// what the workers share of the model. An estimate shortlists those first, and decides alone if the job is too short.
package struct WorkerCountTrial {
    /// Returns the rows per second of N `workers` in a layout, or nil if they cannot run.
    package typealias Timing = @Sendable (_ workers: Int, _ layout: String?) -> Double?

    /// Runs shorter than this get no trial of layouts. Timing one candidate takes several milliseconds, including the
    /// start of its threads and the filling of its copies.
    private static let minRunSeconds = 0.1

    /// The problem and the options as they were given.
    private let original: any MinibatchProblem
    private let options: TrainingOptions
    /// The run with one worker, and its problem.
    private let plan: RunPlan
    private let problem: any InPlaceProblem
    private let choosesLayout: Bool
    private let cores: Int
    private let place: (Int) throws(InputError) -> Placement
    /// Replaces the clock in tests.
    package var timing: Timing?

    /// Returns nil if the algorithm needs no trial and always uses one worker per core. `place` returns the placement
    /// for a worker count.
    package init?(
        for problem: any MinibatchProblem, options: TrainingOptions, cores: Int,
        place: @escaping (Int) throws(InputError) -> Placement
    ) throws(InputError) {
        guard cores > 1, options.algorithm.type is any SharedAlgorithm.Type else { return nil }
        // With slow gradients, each further worker is a gain.
        guard options.clock.paddedSeconds == nil else { return nil }
        var options = options
        options.attached.chosenLayout = nil
        let plan = try RunPlan.checked(problem, workers: 1, options)
        guard case .inPlace(let algorithm, let inPlace) = plan.executionMode(of: try plan.makeAlgorithm().made),
            algorithm.triesWorkerCounts
        else { return nil }
        self.problem = inPlace
        self.plan = plan
        self.cores = cores
        self.place = place
        choosesLayout = algorithm.choosesLayout
        original = problem
        self.options = options
    }

    /// Whether a run with these estimated speeds takes long enough to justify a trial.
    package static func isWorthwhile(
        after estimates: [RunRecord.WorkerChoice.Trial], rows: Int, _ options: TrainingOptions
    )
        -> Bool
    {
        guard estimates.count > 1, let best = estimates.map(\.rowsPerSecond).max() else { return false }
        let runSeconds = Double(options.epochs) * Double(rows) / best
        return min(runSeconds, options.maxSeconds ?? .infinity) >= minRunSeconds
    }

    /// Returns the fastest number of workers. If `timesLayouts` is false and an estimate is available, no trial is
    /// made.
    package func choose(timesLayouts: Bool) throws(InputError) -> RunRecord.WorkerChoice {
        if LayoutEstimate.serialSeconds(plan, problem) < LayoutEstimate.minRunSeconds {
            return RunRecord.WorkerChoice(workers: 1, cores: cores, trial: [], trialSeconds: 0)
        }
        let start = monotonicNanoseconds()
        let distances = CoreDistances(try place(cores))
        let candidates = choosesLayout ? LayoutEstimate(plan, problem, distances)?.candidates(cores: cores) : nil
        let estimates = candidates.map(Self.bestOfEachCount)
        var timed: [WorkerCandidate] = []
        if let candidates, let estimates {
            if timesLayouts, Self.isWorthwhile(after: estimates, rows: problem.rowCount, plan.options) {
                let bestRowsPerSecond = estimates.reduce(1) { max($0, $1.rowsPerSecond) }
                timed = time(Shortlist(estimated: candidates), runSeconds: rows / bestRowsPerSecond)
            }
        } else {
            // Without an estimate, only worker counts are timed. Each worker gets at least a block of rows.
            let most = max(1, min(cores, problem.rowCount / RowOrder.blockRows))
            timed = time(Shortlist(upTo: most, distances), runSeconds: LayoutEstimate.serialSeconds(plan, problem))
        }
        let winner = Shortlist.winner(timed) ?? candidates.flatMap(Shortlist.winner) ?? WorkerCandidate(workers: 1)
        return RunRecord.WorkerChoice(
            workers: winner.workers, layout: winner.layout?.rawValue, cores: cores, trial: timed.map(Self.entry),
            estimates: estimates, trialSeconds: Double(monotonicNanoseconds() - start) / 1e9)
    }

    /// The rows of all epochs.
    private var rows: Double { Double(plan.options.epochs) * Double(problem.rowCount) }

    private static func entry(_ candidate: WorkerCandidate) -> RunRecord.WorkerChoice.Trial {
        .init(workers: candidate.workers, layout: candidate.layout?.rawValue, rowsPerSecond: candidate.rowsPerSecond)
    }

    /// For each worker count, the candidate with the best layout.
    private static func bestOfEachCount(_ candidates: [WorkerCandidate]) -> [RunRecord.WorkerChoice.Trial] {
        Set(candidates.map(\.workers)).sorted().compactMap { count in
            Shortlist.winner(candidates.filter { $0.workers == count }).map(entry)
        }
    }

    /// Times the candidates for a run of about `runSeconds`. Candidates that do not fit into memory are skipped.
    private func time(_ shortlist: Shortlist, runSeconds: Double) -> [WorkerCandidate] {
        shortlist.search { candidate in
            if let timing { return timing(candidate.workers, candidate.layout?.rawValue) }
            // A pass takes 0.5 percent of the run's time, but between 1 and 20 ms.
            let passSeconds = min(0.02, max(0.001, runSeconds / 200))
            return try? rowsPerSecond(candidate, passSeconds: passSeconds)
        }
    }

    /// Measures the speed of a whole run with `candidate`. It times three passes and takes the fastest, because other
    /// programs and cold caches can only slow a pass down. A pass ends after one epoch or after about `passSeconds`.
    private func rowsPerSecond(_ candidate: WorkerCandidate, passSeconds: Double) throws(InputError) -> Double {
        var options = options
        options.attached.isTrial = true
        options.staleness = .off
        options.attached.chosenLayout = candidate.layout.map { ChosenLayout(layout: $0, wasTimed: false) }
        // The run will move its rows to a random order, and then read them in blocks.
        if options.order == .shuffleOnce { options.order = .blocks }
        let trial = try RunParts.resolve(original, workers: candidate.workers, options)
        let team = try WorkerTeam(placement: place(candidate.workers))
        let stop = StopRequest()
        guard let runner = try trial.layOut(team: team, ranks: nil, stop: stop).runner as? InPlaceRunner else {
            preconditionFailure("\(options.algorithm) does not share memory")
        }
        try runner.fill()
        let trainer = runner.trainer
        let stepSize = trial.step.size
        let epochs = plan.options.epochs
        var preparingSeconds = 0.0
        var finalMergeSeconds = Double.infinity
        var rowSeconds = Double.infinity
        for epoch in 0..<3 {
            let prepared = try trainer.prepare(epoch: epoch, stepSize: stepSize.during(epoch: 0))
            if epoch == 0 { preparingSeconds = prepared }
            // With few replicas, large steps cause frequent merges. So this uses the step size from the middle of the
            // run, which is more typical than the first.
            let segment = Segment(
                index: 0, count: 1, stepSize: (trainer.stepSizeOverride?.size ?? stepSize).during(epoch: epochs / 2),
                deadline: monotonicNanoseconds(in: passSeconds), stop: stop)
            let before = trainer.rowsDone
            let trainingSeconds = try trainer.train(segment) {}.seconds - trainer.settlingSeconds
            if trainer.rowsDone > before {
                rowSeconds = min(rowSeconds, trainingSeconds / Double(trainer.rowsDone - before))
            }
            finalMergeSeconds = min(finalMergeSeconds, trainer.settlingSeconds)
        }
        // Extrapolate to the whole run, which fills its copies once and merges them into the model after each epoch.
        let runSeconds = preparingSeconds + Double(epochs) * finalMergeSeconds + rows * rowSeconds
        return rows / max(1e-9, runSeconds)
    }
}
