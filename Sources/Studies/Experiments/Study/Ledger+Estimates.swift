// Predicts how long the work of a configuration (`Line`) takes, from a few brief timings. One thread uses this code.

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
    /// A timed trial takes this share of the step size `auto`, because a trial that diverges would end early.
    private static let safeShareOfStep = 0.0625

    func width(of line: Line) -> Int { line.plan.width }

    func paceOfRuns(_ line: Line) -> Pace {
        if line.plan.hasTrials && !line.plan.isReplayed && !line.plan.isPadded { return paceOfTrials(line) }
        let pace =
            line.paceOfRuns ?? measure(line) { try trials.time(line, rows: $0, seconds: nil, forSpeed: false).rows }
        line.paceOfRuns = pace
        return pace
    }

    /// A replay takes as long as a trial of the single worker.
    func paceOfTrials(_ line: Line) -> Pace {
        let losses = line.plan.isReplayed ? line.single.losses : line.losses
        if let known = losses.pace { return known }
        let pace = measure(line) { rows in
            let place = LossTable.Place(rows: rows, stepSize: Self.safeShareOfStep * line.plan.automaticStep)
            let order = TrialOrder(line: line, trials: [(place, 0)], delays: line.plan.isReplayed ? [[0, 1]] : nil)
            return try trials.make([order])[0].get()[0].rows
        }
        losses.pace = pace
        return pace
    }

    /// Times ever longer runs, until training outweighs setting them up. A pause of the machine can spoil a timing, so
    /// the last one is repeated. A configuration that fails here counts as free: its real work will report the error.
    private func measure(_ line: Line, _ train: (_ rows: Double) throws -> Double) -> Pace {
        var setUpSeconds = Double.infinity
        func time(_ rows: Double) throws -> (rows: Double, seconds: Double) {
            let begin = now()
            let used = try train(rows)
            let seconds = now() - begin
            setUpSeconds = min(setUpSeconds, seconds)
            return (max(1, used), seconds)
        }
        let longest = min(Self.longestTiming.share * line.plannedRows, Self.longestTiming.epochs * line.plan.epochRows)
        let mostRows = max(Self.growth.lowerBound * line.plan.fewestRows, longest)
        var rows = line.plan.fewestRows
        var growth = Self.growth.upperBound
        var requiredSeconds: Double { Self.shortestSeconds + Self.leastSetUps * setUpSeconds }
        func isEnough(_ seconds: Double) -> Bool { rows == mostRows || seconds > requiredSeconds }
        guard let first = try? time(rows) else { return (0, 0) }
        while true {
            rows = min(mostRows, growth * rows)
            guard var latest = try? time(rows) else { return (0, 0) }
            for retry in 0..<Self.mostRetries
            where isEnough(latest.seconds) && (retry == 0 || latest.seconds < Self.secondsOfWait) {
                if let again = try? time(rows) { latest.seconds = min(latest.seconds, again.seconds) }
            }
            if isEnough(latest.seconds) {
                let trainingSeconds = max(latest.seconds - setUpSeconds, Self.leastShareOfTraining * latest.seconds)
                return (trainingSeconds / max(latest.rows - first.rows, latest.rows / 2), setUpSeconds)
            }
            let neededGrowth = (requiredSeconds / (latest.seconds - setUpSeconds)).rounded(.up)
            growth = min(Self.growth.upperBound, max(Self.growth.lowerBound, neededGrowth))
        }
    }
}
