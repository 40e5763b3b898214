// Explains a finished run with extra runs: repeats for the excess loss of N workers, a pass for the gradient error, and
// control runs for the speed. Runs on the coordinator's thread.

internal import DataRows
internal import Losses
package import Measurement
internal import Messaging
package import Platform

/// The extra runs that `relaxed staleness` makes after a run. Each starts from an initial model, and none changes the
/// run's own results.
package final class RunExplainer {
    /// The plan of the original run.
    private let plan: RunParts
    private let problem: any MinibatchProblem
    private let options: TrainingOptions
    private let passes: StudyPasses

    /// The arguments are those of `TrainingRun`.
    package init(
        _ problem: any MinibatchProblem, workers: Int, _ options: TrainingOptions, team: WorkerTeam, ranks: WorkerTeam?,
        stop: StopRequest
    ) throws(InputError) {
        plan = try RunParts.resolve(problem, workers: workers, options)
        self.problem = problem
        self.options = options
        passes = StudyPasses(team: team, ranks: ranks, stop: stop)
    }

    /// Adds the results that the run's record lacks, and returns a note if its repeats fail. A result is absent if its
    /// runs do not fit into memory, or if a stop is requested before their end.
    @discardableResult package func explain(_ record: inout RunRecord, _ scope: StudyScope) -> [Note] {
        guard record.updates > 0, !passes.stop.isRequested else { return [] }
        let run = runToRepeat(record)
        // If stragglers slowed a run of one worker, time that worker without them.
        if plan.isDisturbedBaseline && record.undisturbedRowsPerSecond == nil {
            record.undisturbedRowsPerSecond = try? passes.make(asLong(run, as: record).alone).rowsPerSecond
        }
        if scope.measuresControls && plan.comparesGradients && record.staleness.counts == .staleness {
            try? addControls(of: asLong(run, as: record), to: &record, seconds: scope.secondsOfControls)
        }
        return record.repeats.count < scope.repeatCount ? addRepeats(of: run, to: &record, scope) : []
    }

    /// The original run without its outputs and its rules on the loss.
    private func runToRepeat(_ record: RunRecord) -> RunPlan {
        var options = options.withoutOutputs
        options.clock.computeSeconds = options.clock.computeSeconds ?? record.exchange?.computeSeconds
        return RunPlan(problem: problem, workers: plan.run.workers, options: options)
    }

    /// Limits `run` to the time of the original run, if that has stopped at its loss.
    private func asLong(_ run: RunPlan, as record: RunRecord) -> RunPlan {
        let hasStopped = record.status == .targetReached || record.status == .stoppedEarly
        return hasStopped && record.seconds > 0 ? run.changing { $0.maxSeconds = record.seconds } : run
    }

    private func addRepeats(of run: RunPlan, to record: inout RunRecord, _ scope: StudyScope) -> [Note] {
        let name = options.algorithm.name
        do {
            let maker = try RepeatMaker(run, repeating: plan, record, scope, passes: passes)
            while record.repeats.count < scope.repeatCount {
                let count = record.repeats.count
                let repeats = try maker.make(count..<min(scope.repeatCount, count + maker.mostAtOnce))
                record.repeats += repeats
                record.addDelays(ofRepeats: maker.histograms.suffix(repeats.count))
            }
            return []
        } catch {
            if passes.stop.isRequested { return [] }
            return [Note("the repeats of \(name) at N = \(run.workers) ended early: \(error)")]
        }
    }

    /// Adds the gradient error and the control runs.
    private func addControls(of run: RunPlan, to record: inout RunRecord, seconds: Double) throws {
        // The rows are moved once for all passes, and the probe must have them in the same order. An order variant may
        // wrap the problem, so each of its passes orders the rows itself.
        let run = run.options.orderVariant == nil ? try run.movingRows(team: passes.team) : run
        // The gradient error gets a third of the time. The control runs take four times their `mostSeconds`, which
        // makes the other two thirds.
        let error = try? gradientError(of: run.changing { $0.use(plan.step.size) }, record, mostSeconds: seconds / 3)
        let controls = try? controls(of: run, record, mostSeconds: seconds / 6)
        // After a stop, store neither: a resumed study could not tell that one is missing.
        if passes.stop.isRequested { return }
        record.gradientError = error
        record.controls = controls
    }

    /// Repeats one epoch with a `GradientProbe`, which compares stale gradients with fresh ones.
    private func gradientError(of run: RunPlan, _ record: RunRecord, mostSeconds: Double) throws
        -> RunRecord.GradientError?
    {
        let checkedRun = try RunPlan.checked(run.problem, workers: run.workers, run.options)
        // A run that diverged within its first epoch is followed only as far as it came.
        let epochsReached = record.points.last?.epoch ?? 0
        let hasEndedEarly = record.status == .diverged && epochsReached < 1 && record.seconds > 0
        let leastSeconds = 0.1
        let budget = run.hasThreads && mostSeconds.isFinite ? max(leastSeconds, mostSeconds) : nil
        let timeLimits = [run.options.maxSeconds, hasEndedEarly ? record.seconds : nil, budget]
        let mayOverlap = run.hasThreads && run.workers > 1 && passes.team.placement.oversubscription <= 1
        return try GradientProbe.error(needsOverlap: mayOverlap) {
            let probe = try checkedRun.fitting { () throws(InputError) in try GradientProbe(for: checkedRun) }.made
            let probed = run.changing {
                $0.attached.gradientProbe = probe
                $0.staleness = .off
                $0.maxSeconds = timeLimits.compactMap(\.self).min()
            }
            return try passes.make(probed, epochs: 1).end == .notFinite ? nil : probe
        }
    }

    private func controls(of run: RunPlan, _ record: RunRecord, mostSeconds: Double) throws -> RunRecord.Controls? {
        // If there are more workers than cores, timings do not show the cost of sharing the model.
        guard let algorithm = plan.sharingOneModel, passes.team.placement.oversubscription <= 1,
            record.status != .diverged, record.updatesPerSecond > 0
        else { return nil }
        return try SpeedControls(
            passes: passes, run: run, stepSize: plan.step.size, record: record, remedies: algorithm.remedies(for: run),
            mostSeconds: mostSeconds
        ).measure()
    }
}
