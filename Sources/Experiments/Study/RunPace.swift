// Estimates the real time that a run takes, for the budget of a study. The main thread uses this code.

import Losses
import Messaging
import Platform
package import Training

/// The real time of a run, on any clock.
package struct RunPace {
    package let secondsPerRow: Double
    /// The time to set a run up and to evaluate it once.
    package let secondsPerPass: Double

    /// Times that hardly any machine exceeds with a built-in model: 2 microseconds for each row, 10 more for a
    /// simulated step, and a nanosecond for each operation.
    package init(slowestFor run: PreparedRun) {
        let batch = Double(run.options.rowsPerUpdate)
        let operations = run.problem.operationsPerRow + Double(run.problem.parameterCount) / batch
        secondsPerRow = 2e-6 + (run.options.clock.kind.isModel ? 1e-5 / batch : 0) + 1e-9 * operations
        secondsPerPass = 0
    }

    /// Times ever longer parts of the run, until one takes `seconds` or has an eighth of the rows.
    package init(timing run: PreparedRun, for seconds: Double, on now: Deadline.Clock, stop: StopRequest) throws {
        let contestant = Contestant(run)
        let (team, ranks) = try contestant.teams()
        func time(rows: Double, evaluating figures: EvaluationFigures = []) throws -> (rows: Double, seconds: Double) {
            let start = now()
            let result = try TrialResult(
                run.problem, workers: contestant.workers, contestant.timed(rows: rows), evaluating: figures, team: team,
                ranks: ranks, stop: stop)
            return (result.rows, now() - start)
        }
        // The first pass may include the start of a library.
        let first = try time(rows: contestant.fewestRows)
        let evaluated = try time(
            rows: contestant.fewestRows, evaluating: Judge(of: run.problem, maySample: false).figures)
        let setUp = min(first.seconds, evaluated.seconds)
        var rows = 4 * contestant.fewestRows
        var last = try time(rows: rows)
        while last.seconds < max(seconds, 2 * setUp), 8 * max(rows, last.rows) < contestant.plannedRows {
            rows *= 4
            last = try time(rows: rows)
        }
        let added = (rows: last.rows - first.rows, seconds: max(last.seconds - setUp, last.seconds / 4))
        secondsPerRow = added.rows > 0 ? added.seconds / added.rows : last.seconds / last.rows
        secondsPerPass = evaluated.seconds
    }

    package func seconds(rows: Double) -> Double { secondsPerPass + rows * secondsPerRow }
}
