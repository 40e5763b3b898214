// Decides how long the runs of each line are, so that they leave time for the rest of the study.

/// Shortens the costliest line, again and again, until the long runs and their tuning fit their share of the budget.
struct RunLengths {
    static let shareOfBudget = 0.4
    /// The lines that can be shortened get this share even if the others take the whole budget.
    private static let leastShare = 0.1
    /// Tuning usually tries three step sizes with three seeds, and a few more with one seed.
    private static let tuningTrials = 12

    private(set) var lengths: [StudyLine.Length]
    /// The lines that are too slow to tune, even at their shortest length.
    private(set) var untuned: Set<Int> = []
    /// Whether the runs as planned would have taken more than their share.
    private(set) var wereTooLong = false
    /// The expected time of the runs that are still to be made, with their tuning and any given repeats.
    private(set) var seconds = 0.0
    /// The part of `seconds` that the runs themselves take.
    private(set) var secondsOfRuns = 0.0

    init(of lines: [StudyLine], _ ledger: Ledger) {
        lengths = lines.map { $0.lengths[0] }
        let timed = lines.indices.filter { lines[$0].runCount > 0 && lines[$0].mayBeTimedFirst }
        let missing = timed.filter { lines[$0].storedLength == nil }
        // The stored lines take part, so that a resumed study shortens the others as an undisturbed one does.
        if !missing.isEmpty { fit(timed, of: lines, ledger) }
        seconds = missing.reduce(0) { $0 + seconds(of: $1, lines, ledger) }
        secondsOfRuns = missing.reduce(0) { $0 + seconds(ofRunsOf: $1, lines, ledger) }
        for index in lines.indices { lengths[index] = lines[index].storedLength ?? lengths[index] }
        for index in lines.indices where lines[index].runCount == 0 {
            let own = lines.indices.filter { lines[$0].single == index && lines[$0].runCount > 0 }
            lengths[index].rows *= own.map { lengths[$0].rows / lines[$0].lengths[0].rows }.max() ?? 1
        }
    }

    private mutating func fit(_ timed: [Int], of lines: [StudyLine], _ ledger: Ledger) {
        var open = timed
        var allowed = Self.shareOfBudget * ledger.budget
        while case let costs = open.map({ seconds(of: $0, lines, ledger) }), costs.reduce(0, +) > allowed,
            let (index, cost) = zip(open, costs).max(by: { $0.1 < $1.1 })
        {
            wereTooLong = true
            let line = lines[index]
            if let shorter = line.lengths.first(where: { $0.rows < lengths[index].rows }) {
                lengths[index] = shorter
            } else if line.isTuned && !line.mustBeTuned && !untuned.contains(index) {
                untuned.insert(index)
                lengths[index] = line.lengths[0]
            } else {
                open.removeAll { $0 == index }
                allowed = max(allowed - cost, Self.leastShare * ledger.budget)
            }
        }
    }

    private func seconds(ofRunsOf index: Int, _ lines: [StudyLine], _ ledger: Ledger) -> Double {
        Double(lines[index].runCount) * ledger.secondsOfRun(index, rows: lengths[index].rows)
    }

    private func seconds(of index: Int, _ lines: [StudyLine], _ ledger: Ledger) -> Double {
        let line = lines[index]
        let rows = lengths[index].rows
        var seconds = seconds(ofRunsOf: index, lines, ledger)
        if line.hasGivenRepeats { seconds += ledger.seconds(ofRepeats: line.repeatCount, of: index, rows: rows) }
        if line.isTuned && !untuned.contains(index) {
            let sharing = lines.indices.count {
                lines[$0].identity == line.identity && lengths[$0].rows == rows && lines[$0].runCount > 0
            }
            seconds += ledger.seconds(ofTrials: Self.tuningTrials, of: index, rows: rows) / Double(sharing)
        }
        // The target needs trials of one worker. Unless these tune a line anyway, the first line that needs them pays.
        let single = lines[line.single]
        let paysForTarget = line.race != nil && !line.isQuick && index == lines.firstIndex { $0.single == line.single }
        if paysForTarget && line.lengths.count > 1 && !untuned.contains(index)
            && (single.runCount == 0 || !single.isTuned)
        {
            seconds += ledger.seconds(ofTrials: Self.tuningTrials, of: line.single, rows: rows)
        }
        return seconds
    }
}
