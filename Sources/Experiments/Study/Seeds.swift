// Decides how many seeds the searches of a line get.

import Measurement

/// A search that stopped after lucky seeds would be biased, so these numbers are fixed before their seeds are tried.
enum Seeds {
    /// The fewest seeds that have a median and an error.
    static let fewest = 3
    /// Enough for a useful error. Cheap lines get them before any line gets more.
    static let usual = 8
    /// The numbers of seeds that a search may have.
    static let levels = [fewest, 5, usual, 16, TargetCrossing.mostSeeds]

    /// The counted work that the trials of one cell may take: about a third of a second.
    private static let workOfCell = 3e8
    /// More than the usual seeds may take the work of this many long runs.
    private static let longRunsOfCell = 5.0
    /// The trials near the target usually have this share of a long run.
    private static let shareOfTrial = 0.125

    /// The seeds that the counted work allows for the trials near the target.
    static func planned(for line: Line) -> Int { affordable(for: line, rows: shareOfTrial * line.plannedRows) }

    /// The seeds that test whether a long run's step size is safe. Three would often miss that a fifth of all diverge.
    static func atEdgeOfStability(of line: Line) -> Int { 2 * affordable(for: line, rows: line.plannedRows) - fewest }

    private static func affordable(for line: Line, rows: Double) -> Int {
        let trial = line.work(rows: rows)
        let byLongRuns = max(Double(usual), longRunsOfCell * line.work(rows: line.plannedRows) / trial)
        return levels.last { Double($0) <= min(workOfCell / trial, byLongRuns) } ?? fewest
    }
}
