// Decides how many seeds the searches of a configuration get.

import Glibc
import Measurement

/// The numbers of seeds for the trials of a study. A cell is the trials of all seeds at one length, step size and
/// delay.
///
/// A search that stopped after lucky seeds would be biased, so these numbers are fixed before their seeds are tried.
enum Seeds {
    /// The fewest seeds that have a median and an error.
    static let fewest = 3
    /// Enough for a useful error. Cheap configurations get them before any other gets more.
    static let usual = 8
    /// The numbers of seeds that a search may have.
    static let levels = [fewest, 5, usual, 16, TargetCrossing.mostSeeds]

    /// The counted work that the trials of one cell may take: about a third of a second.
    private static let workOfCell = 0.3
    /// More than the usual seeds may take the work of this many long runs.
    private static let longRunsOfCell = 5.0
    /// The trials near the target usually have this share of a long run.
    private static let shareOfTrial = 0.125
    /// If the speeds are noisier than the wanted error, seeds cannot make up for it. They then aim only at this error.
    private static let leastErrorOfRows = 0.05
    /// A normal value exceeds this with a probability of 2.5 percent.
    private static let normalQuantile = 1.96

    /// The seeds that the counted work allows for the trials near the target.
    static func planned(for config: Config) -> Int { affordable(for: config, rows: shareOfTrial * config.plannedRows) }

    /// The seeds that test whether a long run's step size is safe: `fewest`, and twice the affordable ones beyond that.
    /// Three would often miss that a fifth of all diverge.
    static func atEdgeOfStability(of config: Config) -> Int {
        2 * affordable(for: config, rows: config.plannedRows) - fewest
    }

    /// The seeds with which the speed-up in time to the target should get its wanted error, from the results of the
    /// planned seeds alone.
    ///
    /// This is Stein's two-stage rule. Few seeds may understate their spread, and Student's t allows for that.
    static func needed(for own: RowsToTarget, over baseline: RowsToTarget, errorOfSpeed: Double) -> Int {
        guard let (error, seeds) = own.error(over: baseline) else { return fewest }
        let wantedError = RaceResult.wantedError
        let otherErrors = hypot(errorOfSpeed, own.interpolationError(over: baseline))
        let smallSampleFactor = StudentT.quantile(above: 0.025, freedom: Double(seeds - 1)) / normalQuantile
        guard hypot(smallSampleFactor * error, otherErrors) > wantedError else { return seeds }
        let allowedVariance = max(
            leastErrorOfRows * leastErrorOfRows, wantedError * wantedError - otherErrors * otherErrors)
        // The variance falls like 1 / seeds.
        let needed = Double(seeds) * pow(smallSampleFactor * error, 2) / allowedVariance
        return levels.first { $0 >= seeds && Double($0) >= needed } ?? TargetCrossing.mostSeeds
    }

    /// The highest level of seeds whose trials of this length fit both `workOfCell` and `longRunsOfCell`.
    private static func affordable(for config: Config, rows: Double) -> Int {
        let trial = config.work(rows: rows)
        let byLongRuns = max(Double(usual), longRunsOfCell * config.work(rows: config.plannedRows) / trial)
        return levels.last { Double($0) <= min(workOfCell / trial, byLongRuns) } ?? fewest
    }
}
