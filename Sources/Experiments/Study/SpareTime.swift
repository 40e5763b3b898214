// Divides the time that is left of a study's budget among its searches and repeats. The main thread uses this code.

import Training

/// The time that a study has to spare. Whatever one part does not need goes to the later ones.
struct SpareTime {
    /// The share of the spare time for finding a target, its baseline and the tolerated delay.
    private static let shareOfRace = 0.6

    private let deadline: Deadline
    /// The runs that are still to come, and the time that they cannot do without.
    private var count: Int
    private var reserved: Double

    init(until deadline: Deadline, before runs: [PreparedRun]) {
        self.deadline = deadline
        count = runs.count
        reserved = runs.reduce(0) { $0 + $1.reservedSeconds }
    }

    private var spare: Double { max(0, deadline.secondsLeft - reserved) }

    /// Half of the spare time is divided equally, and half in proportion to the runs' own times.
    private func share(of run: PreparedRun) -> Double {
        min(1, 0.5 / Double(max(1, count)) + 0.5 * run.reservedSeconds / max(1e-9, reserved))
    }

    /// The limit for tuning a run's step size, which matters more than its repeats.
    func forTuning(_ run: PreparedRun) -> Deadline {
        Deadline(in: spare * min(0.5, 3 * share(of: run)), on: deadline.now)
    }

    /// The limit for the race of `runs` of the runs that are still to come.
    func forRace(of runs: Int) -> Deadline {
        Deadline(in: spare * Self.shareOfRace * min(1, Double(runs) / Double(max(1, count))), on: deadline.now)
    }

    /// The time for a run with its search and its repeats, if `width` runs are made at once.
    func allowance(of run: PreparedRun, width: Int) -> PreparedRun.Allowance {
        (run.reservedSeconds + spare * min(1, Double(width) * share(of: run)), deadline.now)
    }

    mutating func finish(_ run: PreparedRun) {
        count -= 1
        reserved -= run.reservedSeconds
    }
}
