// Predicts how long the work of a configuration (`Line`) takes. One thread uses this code.

/// A source of predicted times: the `Ledger` times brief runs, and `CountedWork` uses only the sizes of the problem.
protocol TimeEstimates {
    typealias Pace = (secondsPerRow: Double, secondsPerRun: Double)

    func paceOfRuns(_ line: Line) -> Pace
    func paceOfTrials(_ line: Line) -> Pace
    /// How many trials run at the same time.
    func width(of line: Line) -> Int
}

extension TimeEstimates {
    /// Besides the run itself, a repeat trains one worker twice, and times it for a fifth of a run.
    private var singleRunsOfRepeat: Double { 2.2 }

    func seconds(ofTrials count: Int, of line: Line, rows: Double) -> Double {
        let pace = paceOfTrials(line)
        let turns = (Double(count) / Double(width(of: line))).rounded(.up)
        return turns * (pace.secondsPerRun + rows * pace.secondsPerRow)
    }

    func secondsOfTraining(_ line: Line, rows: Double) -> Double {
        min(line.plan.mostSeconds, rows * paceOfRuns(line).secondsPerRow)
    }

    func secondsOfRun(_ line: Line, rows: Double) -> Double {
        paceOfRuns(line).secondsPerRun + secondsOfTraining(line, rows: rows)
    }

    /// The time of `count` repeats of each long run.
    func seconds(ofRepeats count: Int, of line: Line) -> Double {
        let ofSingle = singleRunsOfRepeat * secondsOfRun(line.single, rows: line.rows)
        return Double(count * line.plan.runCount) * (secondsOfRun(line, rows: line.rows) + ofSingle)
    }
}

/// The times on one core of a typical machine. They are the same on every machine, whatever its cores and its load.
struct CountedWork: TimeEstimates {
    private static let secondsPerUnit = 1e-9

    func paceOfRuns(_ line: Line) -> Pace { pace(of: line.plan.workOfRun) }
    func paceOfTrials(_ line: Line) -> Pace { pace(of: line.plan.isReplayed ? line.plan.work : line.plan.workOfRun) }
    func width(of line: Line) -> Int { 1 }

    private func pace(of work: (perRow: Double, perTrial: Double)) -> Pace {
        (Self.secondsPerUnit * work.perRow, Self.secondsPerUnit * work.perTrial)
    }
}
