// Predicts how long the work of a configuration (`Config`) takes, from a few brief timings. One thread uses this code.

import Measurement

extension Ledger: TimeEstimates {
    /// A shorter timing would mostly show noise.
    private static let shortestSeconds = 0.005
    /// On a busy machine, several runs in a row may wait this long for a core. Shorter timings get more retries.
    private static let secondsOfWait = 0.02
    private static let mostRetries = 4
    /// A timing must last this many times as long as setting up a run. Load can double the time of that alone, and a
    /// long run would then seem to take a hundred times as long as it does.
    private static let leastSetUps = 4.0
    /// A timing stays far shorter than the run that it predicts: at most this share of it, and this many epochs.
    private static let longestTiming = (share: 0.125, epochs: 4.0)
    /// Each timing is 2 to 8 times as long as the one before. The first ones are too noisy to extrapolate further.
    private static let growth = 2.0...8.0
    /// At least this share of a timing counts as training, so that a slow set-up cannot make rows seem free.
    private static let leastShareOfTraining = 0.25

    /// The times that decide the lengths of a configuration's runs.
    func estimates(for config: Config) -> any TimeEstimates {
        if config.plan.hasCountedLength { CountedWork() } else { self }
    }

    func width(of config: Config) -> Int { config.plan.width }

    func paceOfRuns(_ config: Config) -> Pace {
        if config.plan.hasTrials && !config.plan.isReplayed && !config.plan.isPadded { return paceOfTrials(config) }
        let pace =
            config.paceOfRuns
            ?? measure(config) { try trials.time(config, rows: $0, seconds: nil, forSpeed: false).rows }
        config.paceOfRuns = pace
        return pace
    }

    /// A replay takes as long as a trial of the single worker.
    func paceOfTrials(_ config: Config) -> Pace {
        let losses = config.plan.isReplayed ? config.single.losses : config.losses
        if let known = losses.pace { return known }
        let pace = measure(config) { rows in
            let place = LossTable.Place(rows: rows, stepSize: config.plan.safeStep)
            let delays = config.plan.isReplayed ? TrialRecipe.noDelays : nil
            let order = TrialOrder(config: config, trials: [(place, 0)], delays: delays)
            return try trials.make([order])[0].get()[0].rows
        }
        losses.pace = pace
        return pace
    }

    /// Times ever longer runs, until training outweighs setting them up. The shortest timing counts as the set-up.
    /// `train` returns the rows that it has used. If it fails, the pace is 0: the real work will report the error.
    private func measure(_ config: Config, _ train: (_ rows: Double) throws -> Double) -> Pace {
        var setUpSeconds = Double.infinity
        func time(_ rows: Double) throws -> (rows: Double, seconds: Double) {
            let begin = now()
            let used = try train(rows)
            let seconds = now() - begin
            setUpSeconds = min(setUpSeconds, seconds)
            return (max(1, used), seconds)
        }
        let longest = min(
            Self.longestTiming.share * config.plannedRows, Self.longestTiming.epochs * config.plan.epochRows)
        let mostRows = max(Self.growth.lowerBound * config.plan.fewestRows, longest)
        var rows = config.plan.fewestRows
        var growth = Self.growth.upperBound
        var requiredSeconds: Double { Self.shortestSeconds + Self.leastSetUps * setUpSeconds }
        func isEnough(_ seconds: Double) -> Bool { rows == mostRows || seconds > requiredSeconds }
        guard let first = try? time(rows) else { return (0, 0) }
        while true {
            rows = min(mostRows, growth * rows)
            guard var latest = try? time(rows) else { return (0, 0) }
            // A pause of the machine can spoil a timing, so the one that would be the last is repeated.
            for retry in 0..<Self.mostRetries
            where isEnough(latest.seconds) && (retry == 0 || latest.seconds < Self.secondsOfWait) {
                if let again = try? time(rows) { latest.seconds = min(latest.seconds, again.seconds) }
            }
            if isEnough(latest.seconds) {
                let trainingSeconds = max(latest.seconds - setUpSeconds, Self.leastShareOfTraining * latest.seconds)
                // The set-up includes the rows of the first timing.
                let trainedRows = max(latest.rows - first.rows, latest.rows / 2)
                return (trainingSeconds / trainedRows, setUpSeconds)
            }
            let neededGrowth = (requiredSeconds / (latest.seconds - setUpSeconds)).rounded(.up)
            growth = min(Self.growth.upperBound, max(Self.growth.lowerBound, neededGrowth))
        }
    }
}
