// Makes the trial runs for the searches of a study. Any one thread may use this code.

package import Losses
package import Measurement
package import Platform

/// The result of a trial: a run that makes no record, and evaluates at most its final model.
package struct TrialResult: Sendable {
    /// The number of rows whose gradients were applied.
    package let rows: Double
    /// The seconds of training on the run's clock, without ordering the rows.
    package let seconds: Double
    /// The loss on the requested rows. It is not finite if the run has diverged, or if none were requested.
    package let loss: Double
    /// The number of updates and their staleness, without a fitted distribution; nil if tau was not counted.
    package private(set) var tau: TauRun?
    /// The time of a minibatch on a modelled clock.
    package private(set) var computeSeconds: Double?

    /// How many step sizes can share one pass over the rows.
    package static func mostStepSizes(_ problem: any MinibatchProblem, workers: Int, _ options: TrainingOptions) -> Int
    {
        LinearReplay(RunPlan(problem: problem, workers: workers, options: options)) == nil
            ? 1 : LinearReplay.Lanes.scalarCount
    }

    /// Makes up to `mostStepSizes` runs, which differ only in their first step sizes. The arguments are those of
    /// `TrainingRun`. Throws `CancellationError` if a stop is requested.
    package static func all(
        _ problem: any MinibatchProblem, workers: Int, _ runs: [TrainingOptions], evaluating wanted: EvaluationFigures,
        team: WorkerTeam, ranks: WorkerTeam?, stop: StopRequest
    ) throws -> [TrialResult] {
        let run = RunPlan(problem: problem, workers: workers, options: runs[0])
        guard !wanted.isEmpty, let replay = LinearReplay(run) else {
            // Without the fast replay for linear models, train the runs one after the other.
            let passes = StudyPasses(team: team, ranks: ranks, stop: stop)
            return try runs.map { try TrialResult(passes.make(run.with($0), figures: wanted) { _ in !wanted.isEmpty }) }
        }
        let start = monotonicNanoseconds()
        let models = try replay.models(firstSteps: runs.compactMap(\.stepSize.start), stop: stop)
        let seconds = Double(monotonicNanoseconds() - start) / 1e9
        let rows = Double(replay.steps) * Double(run.options.batchSize)
        let evaluator = try problem.makeEvaluator(team: team)
        var gradient: [Double] = []
        return try runs.indices.map { lane in
            let evaluation = try models.model(inLane: lane).map {
                try evaluator.evaluate($0.span, wanted, gradient: &gradient)
            }
            let loss = (evaluation?.test ?? evaluation?.train)?.loss
            return TrialResult(rows: rows, seconds: seconds, loss: loss ?? .infinity)
        }
    }
}

extension TrialResult {
    fileprivate init(_ pass: StudyPasses.Pass) {
        rows = pass.rows
        seconds = pass.seconds - pass.setUpSeconds
        loss = pass.loss ?? .infinity
        tau = pass.result.staleness.countsTau ? TauRun(pass.result.staleness, updates: pass.updates) : nil
        tau?.staleness.note(pass.result.places, cpuCount: Affinity.processCPUCount)
        computeSeconds = pass.result.exchange?.computeSeconds
    }
}
