// Keeps the complete runs of single workers, and tunes the step sizes of a study's runs. The main thread uses this code.

import Glibc
import Measurement
import Platform
import Reporting
import Training

/// The runs of one worker that the searches of a study share. With one worker, `asgd` and `hogwild` are the same plain
/// SGD, so their runs are made once.
final class SingleWorkers {
    /// A model with fewer operations in a step is tuned by a replay on one thread. Its workers are no faster than that.
    fileprivate static let fewOperations = 2e4

    private struct Key: Hashable {
        let problem: RunIdentity
        let options: RunIdentity
        let rows: Double
        let givenStep: Double?
    }

    private var known: [Key: CompleteRuns] = [:]

    /// The complete runs of `single`, which has one worker and no delays.
    func runs(of single: PreparedRun, _ limits: SearchLimits) -> CompleteRuns {
        var contestant = Contestant(single)
        if single.mayReplay && !single.callsHost { contestant = contestant.replaying([[0, 1]]) }
        var options = RunIdentity()
        options.add(contestant.complete(rows: 1, step: 1, repeat: 0))
        options["code"] = single.identity["code"]
        let key = Key(
            problem: single.identity.ofRace, options: options, rows: contestant.plannedRows,
            givenStep: contestant.hasGivenStep ? contestant.firstStep : nil)
        let runs = known[key] ?? CompleteRuns(contestant, limits)
        known[key] = runs
        runs.limits = limits
        return runs
    }

    /// The best step size of a single worker for a run as long as the study's. A shorter run shows where to begin.
    static func bestStep(of runs: CompleteRuns) throws -> Double {
        let judge = Judge(of: runs.contestant.problem)
        let rows = runs.contestant.plannedRows
        var step = runs.contestant.firstStep
        if !runs.contestant.hasGivenStep && rows / 16 >= runs.contestant.fewestRows {
            step = try runs.bestStep(rows: rows / 16, from: step, by: judge).step / 2
        }
        return try runs.bestStep(rows: rows, from: step, by: judge).step
    }

    /// The best step size of `run`, under its own delays. Nil if the time ran out before any was tried. The search
    /// begins at the best step of one worker, so its result does not depend on the other runs of the study.
    func tuning(of run: PreparedRun, _ limits: SearchLimits) throws -> StepSizeTuning? {
        let judge = Judge(of: run.problem)
        var searched: CompleteRuns?
        var best: Double?
        do {
            let single = runs(of: run.single, limits)
            searched = run.isItsOwnSingle ? single : nil
            let step = try Self.bestStep(of: single)
            let own = try searched ?? CompleteRuns(Self.contestant(tuning: run, limits), limits)
            searched = own
            // Delays alone never call for a longer step.
            let limit = run.mayReplay ? step : .infinity
            let start = step * run.shareOfSingleStep
            best = try own.bestStep(rows: own.contestant.plannedRows, from: start, upTo: limit, by: judge).step
        } catch is SearchLimits.OutOfTime {
            // Take the best of those that were tried.
        }
        let schedule = StepSize(nil, annealing: .linear()).description
        let tried = searched.map { $0.tried(rows: $0.contestant.plannedRows, by: judge) } ?? []
        guard let step = best ?? tried.filter(\.loss.isFinite).min(by: { $0.loss < $1.loss })?.step else { return nil }
        let trials = tried.map { StepSizeTuning.Trial(stepSize: $0.step, schedule: schedule, loss: $0.loss) }
        return trials.first { $0.stepSize == step }.map { best in
            var tuning = StepSizeTuning(trials, best: best, seed: run.options.seed)
            tuning.byTestRows = judge.isOnTestRows ? true : nil
            return tuning
        }
    }

    private static func contestant(tuning run: PreparedRun, _ limits: SearchLimits) throws -> Contestant {
        let itself = Contestant(run)
        guard run.isTunedByReplay else { return itself }
        // Real workers need a longer run than simulated ones to show their usual delays.
        let rows = max(256 * itself.fewestRows, itself.threads == nil ? 0 : Double(run.problem.rowCount))
        let delays = try CompleteRuns(itself, limits).timed(rows: min(rows, itself.plannedRows)).delays
        return delays.map(itself.replaying) ?? itself
    }
}

extension PreparedRun {
    /// Whether the study tunes this run's step size on one thread, with the run's delays.
    package var isTunedByReplay: Bool {
        mayReplay && !callsHost
            && problem.operationsPerRow * Double(options.rowsPerUpdate) < SingleWorkers.fewOperations
    }
}
