// Predicts how long the work of a configuration (`Config`) takes. One thread uses this code.

/// A source of predicted times: the `Ledger` times brief runs, and `CountedWork` uses only the sizes of the problem.
protocol TimeEstimates {
    /// `secondsPerRun` is the fixed time of setting up a run.
    typealias Pace = (secondsPerRow: Double, secondsPerRun: Double)

    func paceOfRuns(_ config: Config) -> Pace
    func paceOfTrials(_ config: Config) -> Pace
    /// How many trials run at the same time.
    func width(of config: Config) -> Int
}

extension TimeEstimates {
    /// Besides the run itself, a repeat trains one worker twice, and times it for a fifth of a run.
    private var singleRunsOfRepeat: Double { 2.2 }

    func seconds(ofTrials count: Int, of config: Config, rows: Double) -> Double {
        let pace = paceOfTrials(config)
        let turns = (Double(count) / Double(width(of: config))).rounded(.up)
        return turns * (pace.secondsPerRun + rows * pace.secondsPerRow)
    }

    func secondsOfTraining(_ config: Config, rows: Double) -> Double {
        min(config.plan.mostSeconds, rows * paceOfRuns(config).secondsPerRow)
    }

    func secondsOfRun(_ config: Config, rows: Double) -> Double {
        paceOfRuns(config).secondsPerRun + secondsOfTraining(config, rows: rows)
    }

    /// The time of `count` repeats of each long run.
    func seconds(ofRepeats count: Int, of config: Config) -> Double {
        let ofSingle = singleRunsOfRepeat * secondsOfRun(config.single, rows: config.rows)
        return Double(count * config.plan.runCount) * (secondsOfRun(config, rows: config.rows) + ofSingle)
    }
}

/// The times on one core of a typical machine. They are the same on every machine, whatever its cores and its load.
struct CountedWork: TimeEstimates {
    func paceOfRuns(_ config: Config) -> Pace { config.plan.workOfRun }
    func paceOfTrials(_ config: Config) -> Pace { config.plan.work }
    func width(of config: Config) -> Int { 1 }
}
