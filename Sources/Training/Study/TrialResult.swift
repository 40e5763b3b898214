// Makes a run that only tries something, for the searches of a study. Any one thread may use this code.

package import Losses
internal import Measurement
package import Platform

/// What a run has shown that makes no record, and evaluates at most its final model.
package struct TrialResult: Sendable {
    /// The number of rows whose gradients were applied.
    package let rows: Double
    /// The seconds of training on the run's clock, without ordering the rows.
    package let seconds: Double
    /// The loss on the requested rows. It is not finite if the run has diverged, or if none were requested.
    package let loss: Double
    /// Pairs of a tau and its count; nil if tau was not counted.
    package let delays: [[UInt64]]?
    /// The time of a minibatch on a modelled clock.
    package let computeSeconds: Double?

    /// Makes the run. The arguments are those of `TrainingRun`. Throws `CancellationError` if a stop is requested.
    package init(
        _ problem: any MinibatchProblem, workers: Int, _ options: TrainingOptions, evaluating wanted: EvaluationFigures,
        team: WorkerTeam, ranks: WorkerTeam?, stop: StopRequest
    ) throws {
        let run = RunPlan(problem: problem, workers: workers, options: options)
        if !wanted.isEmpty, let replay = LinearReplay(run) {
            let start = monotonicNanoseconds()
            let parameters = try replay.parameters(stop: stop)
            rows = Double(replay.steps)
            seconds = Double(monotonicNanoseconds() - start) / 1e9
            var gradient: [Double] = []
            let found = try parameters.map {
                try problem.makeEvaluator(team: team).evaluate($0.span, wanted, gradient: &gradient)
            }
            loss = (found?.test ?? found?.train)?.loss ?? .infinity
            delays = nil
            computeSeconds = nil
            return
        }
        let pass = try StudyPasses(team: team, ranks: ranks, stop: stop).make(run, figures: wanted) { _ in
            !wanted.isEmpty
        }
        rows = pass.rows
        seconds = pass.seconds - pass.setUpSeconds
        loss = pass.loss ?? .infinity
        delays = pass.result.staleness.countsTau ? pass.result.staleness.all.histogram : nil
        computeSeconds = pass.result.exchange?.computeSeconds
    }
}
