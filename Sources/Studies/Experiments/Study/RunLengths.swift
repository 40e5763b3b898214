// Decides how long the runs of each configuration are, so that they leave time for the rest of the study.

/// Shortens the costliest configuration, again and again, until the long runs and their tuning fit their share of the
/// budget.
struct RunLengths {
    /// The larger part of the budget is for the searches, which give the answer.
    private static let shareOfBudget = 0.4
    /// The configurations that can be shortened get this share even if the others take the whole budget.
    private static let leastShare = 0.1
    /// Tuning usually tries three step sizes with three seeds, and a few more with one seed.
    private static let tuningTrials = 12
    /// The configurations of one algorithm are equally long, so that their losses can be compared, unless one takes
    /// over this many times as long for a row.
    private static let farSlower = 4.0
    /// If the runs exceed the budget, a configuration waits for a later wave if it takes over this many times as long
    /// as another.
    private static let farCostlier = 8.0
    /// It does not wait if its wave still fits this share of the budget.
    private static let shareOfWave = 0.7

    private let lines: [Line]
    private let ledger: Ledger
    /// The expected time of the runs that are still to be made, with their tuning and any given repeats.
    private(set) var seconds = 0.0
    /// The part of `seconds` that the runs themselves take.
    private(set) var secondsOfRuns = 0.0
    /// The configurations with runs, the quickest first. Each wave gets its answers before the next one begins. There
    /// is only one, unless the runs exceed the budget.
    private(set) var waves: [[Line]] = []

    /// Sets `length` and `isLeftUntuned` of each configuration.
    init(choosingFor lines: [Line], _ ledger: Ledger) {
        self.lines = lines
        self.ledger = ledger
        let timed = lines.filter { $0.hasRuns && $0.plan.mayBeTimedFirst }
        let missing = timed.filter { $0.plan.storedLength == nil }
        // The stored configurations take part, so that a resumed study has the lengths and the waves of an undisturbed
        // one.
        if !missing.isEmpty { fit(timed) }
        seconds = missing.map { cost(of: $0, by: ledger) }.reduce(0, +)
        secondsOfRuns = missing.map { secondsOfRuns(of: $0, by: ledger) }.reduce(0, +)
        waves = missing.isEmpty ? [lines.filter(\.hasRuns)] : waves(of: timed)
        for line in lines { line.length = line.plan.storedLength ?? line.length }
        // A configuration without runs is shortened like the longest one that it is compared with.
        for line in lines where !line.hasRuns {
            let others = lines.filter { $0.hasRuns && ($0.single == line || $0 == line.rivalOf) }
            line.length.rows *= others.map { $0.rows / $0.plannedRows }.max() ?? 1
        }
    }

    private func fit(_ timed: [Line]) {
        var adjustable = timed
        var allowedSeconds = Self.shareOfBudget * ledger.budget
        while case let costs = adjustable.map(cost), costs.reduce(0, +) > allowedSeconds,
            let (line, cost) = zip(adjustable, costs).max(by: { $0.1 < $1.1 })
        {
            let sameAlgorithm = adjustable.filter { $0.plan.algorithm == line.plan.algorithm }
            if let shorter = line.plan.lengths.first(where: { $0.rows < line.rows }) {
                shorten(line, to: shorter, with: sameAlgorithm)
            } else if line.plan.isTuned && !line.plan.mustBeTuned && !line.isLeftUntuned {
                // Without its tuning, it may be longer again, and so may those that were shortened with it.
                line.isLeftUntuned = true
                for other in sameAlgorithm { other.length = other.plan.lengths[0] }
            } else {
                adjustable.removeAll { $0 == line }
                allowedSeconds = max(allowedSeconds - cost, Self.leastShare * ledger.budget)
            }
        }
        // Make the lengths of each algorithm equal again, in case some were reset above.
        for line in timed where line.rows < line.plannedRows {
            shorten(line, to: line.length, with: timed.filter { $0.plan.algorithm == line.plan.algorithm })
        }
    }

    /// Shortens `line`, and those of `others` that must stay equally long.
    private func shorten(_ line: Line, to length: LinePlan.Length, with others: [Line]) {
        line.length = length
        for other in others where other.rows > length.rows && !isFarSlower(line, than: other) {
            let lengths = other.plan.lengths
            let nearest = lengths.first { $0.rows <= length.rows } ?? lengths[lengths.count - 1]
            if nearest.rows < other.rows { shorten(other, to: nearest, with: others) }
        }
    }

    private func isFarSlower(_ line: Line, than other: Line) -> Bool {
        let times = estimates(for: line)
        return times.secondsOfTraining(line, rows: 1) > Self.farSlower * times.secondsOfTraining(other, rows: 1)
    }

    /// Divides the configurations with runs into waves. Those that were not `timed` are in the first.
    private func waves(of timed: [Line]) -> [[Line]] {
        let withRuns = lines.filter(\.hasRuns)
        guard timed.map(cost).reduce(0, +) > ledger.budget else { return [withRuns] }
        // A configuration is compared with its single worker, so it cannot come before that.
        func weight(of line: Line) -> Double { [line, line.single].filter(timed.contains).map(cost).max() ?? 0 }
        var waves: [[Line]] = []
        for line in timed.sorted(by: { weight(of: $0) < weight(of: $1) }) {
            let wave = (waves.last ?? []) + [line]
            let isAlike = weight(of: line) <= Self.farCostlier * weight(of: wave[0])
            let fits = wave.map(cost).reduce(0, +) <= Self.shareOfWave * ledger.budget
            if !waves.isEmpty && (isAlike || fits) { waves[waves.count - 1] = wave } else { waves.append([line]) }
        }
        let later = waves.dropFirst()
        return [withRuns.filter { !later.joined().contains($0) }] + later
    }

    /// The times that decide the length and the wave of a configuration.
    private func estimates(for line: Line) -> any TimeEstimates {
        if line.plan.hasCountedLength { CountedWork() } else { ledger }
    }

    private func cost(of line: Line) -> Double { cost(of: line, by: estimates(for: line)) }

    private func secondsOfRuns(of line: Line, by times: any TimeEstimates) -> Double {
        Double(line.plan.runCount) * times.secondsOfRun(line, rows: line.rows)
    }

    /// The seconds of all work that grows with the length of a configuration's runs.
    private func cost(of line: Line, by times: any TimeEstimates) -> Double {
        var seconds = secondsOfRuns(of: line, by: times)
        if line.plan.hasGivenRepeats { seconds += times.seconds(ofRepeats: line.plan.repeatCount, of: line) }
        if line.isLeftUntuned { return seconds }
        if line.plan.isTuned {
            let sharing = lines.count { $0.losses === line.losses && $0.rows == line.rows && $0.hasRuns }
            seconds += times.seconds(ofTrials: Self.tuningTrials, of: line, rows: line.rows) / Double(sharing)
        }
        if paysForTarget(line) {
            seconds += times.seconds(ofTrials: Self.tuningTrials, of: line.single, rows: line.rows)
        }
        return seconds
    }

    /// The target needs trials of one worker. Unless these tune that worker anyway, the first configuration that needs
    /// them pays.
    private func paysForTarget(_ line: Line) -> Bool {
        let needsTarget = line.plan.raceKey != nil && !line.plan.isQuick && line.plan.lengths.count > 1
        let isTunedAnyway = line.single.hasRuns && line.single.plan.isTuned
        return needsTarget && !isTunedAnyway && line == lines.first { $0.single == line.single }
    }
}
