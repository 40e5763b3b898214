// Chooses hogwild's worker count and layout just before a series runs. The main thread uses this code.

internal import Measurement
internal import Platform
internal import Training

/// Makes one timing trial for all series that do the same work, so that a sweep compares them with the same worker
/// count and layout. A series is the runs that differ only in their seed. The layout says which workers share a model.
struct WorkerChooser {
    /// The properties that determine the speed of a run. The step size and the penalty have little effect on it.
    private struct Work: Hashable {
        let algorithm: String
        let placement: String
        let sizes: [Int]

        init(_ run: PreparedRun, cores: Int) {
            algorithm = run.options.algorithm.description
            placement = run.placement.rule.description
            let problem = run.problem
            sizes = [
                problem.rowCount, problem.summary.train.nonzeros, problem.parameterCount, run.options.batchSize, cores,
            ]
        }
    }

    private let machine: Topology
    private var choicesByWork: [Work: RunRecord.WorkerChoice] = [:]

    init(on machine: Topology) { self.machine = machine }

    /// Stores the choice for later series, if it came from a timing trial.
    mutating func remember(_ choice: RunRecord.WorkerChoice, of run: PreparedRun) {
        if !choice.trial.isEmpty { choicesByWork[Work(run, cores: choice.cores)] = choice }
    }

    /// Returns the worker count and layout that replace the initial estimate of `run`; nil if the run keeps that
    /// estimate.
    mutating func choice(for run: PreparedRun) throws(InputError) -> RunRecord.WorkerChoice? {
        guard run.awaitsWorkers, let initial = run.workerChoice, let estimates = initial.estimates else { return nil }
        if let known = choicesByWork[Work(run, cores: initial.cores)] { return known }
        // A pilot search may have changed the step size since the estimate was made.
        let isOutdated = run.hasPilotedStepSize && initial.dependsOnStepSize
        guard isOutdated || WorkerCountTrial.isWorthwhile(after: estimates, rows: run.problem.rowCount, run.options)
        else { return nil }
        var trial = try WorkerCountTrial(for: run.problem, options: run.options, cores: initial.cores) {
            [machine] count throws(InputError) in try Placement(run.placement.rule, workers: count, on: machine)
        }
        trial?.timing = run.trialTiming
        guard let choice = try trial?.choose(timesLayouts: true) else { return nil }
        remember(choice, of: run)
        return choice
    }
}
