// Decides how long the runs of each line are, so that they leave time for the rest of the study.

/// Shortens the costliest line, again and again, until the long runs and their tuning fit their share of the budget.
struct RunLengths {
    /// The larger part of the budget is for the searches, which give the answer.
    static let shareOfBudget = 0.4
    /// The lines that can be shortened get this share even if the others take the whole budget.
    private static let leastShare = 0.1
    /// Tuning usually tries three step sizes with three seeds, and a few more with one seed.
    private static let tuningTrials = 12

    private let lines: [Line]
    private let ledger: Ledger
    /// Whether the runs as planned would have taken more than their share.
    private(set) var wereTooLong = false
    /// The expected time of the runs that are still to be made, with their tuning and any given repeats.
    private(set) var seconds = 0.0
    /// The part of `seconds` that the runs themselves take.
    private(set) var secondsOfRuns = 0.0

    /// Sets `length` and `isLeftUntuned` of each line.
    init(choosingFor lines: [Line], _ ledger: Ledger) {
        self.lines = lines
        self.ledger = ledger
        let timed = lines.filter { $0.hasRuns && $0.plan.mayBeTimedFirst }
        let missing = timed.filter { $0.plan.storedLength == nil }
        // The stored lines take part, so that a resumed study shortens the others as an undisturbed one does.
        if !missing.isEmpty { fit(timed) }
        seconds = missing.map(cost).reduce(0, +)
        secondsOfRuns = missing.map(secondsOfRuns(of:)).reduce(0, +)
        for line in lines { line.length = line.plan.storedLength ?? line.length }
        // A single worker without runs is shortened like the longest line that it serves.
        for single in lines where !single.hasRuns {
            let served = lines.filter { $0.single == single && $0.hasRuns }
            single.length.rows *= served.map { $0.rows / $0.plannedRows }.max() ?? 1
        }
    }

    private mutating func fit(_ timed: [Line]) {
        var open = timed
        var allowed = Self.shareOfBudget * ledger.budget
        while case let costs = open.map(cost), costs.reduce(0, +) > allowed,
            let (line, cost) = zip(open, costs).max(by: { $0.1 < $1.1 })
        {
            wereTooLong = true
            if let shorter = line.plan.lengths.first(where: { $0.rows < line.rows }) {
                line.length = shorter
            } else if line.plan.isTuned && !line.plan.mustBeTuned && !line.isLeftUntuned {
                line.isLeftUntuned = true
                line.length = line.plan.lengths[0]
            } else {
                open.removeAll { $0 == line }
                allowed = max(allowed - cost, Self.leastShare * ledger.budget)
            }
        }
    }

    private func secondsOfRuns(of line: Line) -> Double {
        Double(line.plan.runCount) * ledger.secondsOfRun(line, rows: line.rows)
    }

    /// The seconds of all work that grows with the length of a line's runs.
    private func cost(of line: Line) -> Double {
        var seconds = secondsOfRuns(of: line)
        if line.plan.hasGivenRepeats { seconds += ledger.seconds(ofRepeats: line.plan.repeatCount, of: line) }
        if line.isLeftUntuned { return seconds }
        if line.plan.isTuned {
            let sharing = lines.count { $0.losses === line.losses && $0.rows == line.rows && $0.hasRuns }
            seconds += ledger.seconds(ofTrials: Self.tuningTrials, of: line, rows: line.rows) / Double(sharing)
        }
        if paysForTarget(line) {
            seconds += ledger.seconds(ofTrials: Self.tuningTrials, of: line.single, rows: line.rows)
        }
        return seconds
    }

    /// The target needs trials of one worker. Unless these tune a line anyway, the first line that needs them pays.
    private func paysForTarget(_ line: Line) -> Bool {
        let needsTarget = line.plan.race != nil && !line.plan.isQuick && line.plan.lengths.count > 1
        let isTunedAnyway = line.single.hasRuns && line.single.plan.isTuned
        return needsTarget && !isTunedAnyway && line == lines.first { $0.single == line.single }
    }
}
