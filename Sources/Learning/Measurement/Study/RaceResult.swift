// Defines the parts of a run record that say how many rows the run needs to reach the study's target. A race compares
// the configurations (an algorithm with N workers) that share a target. The budget is the study's time limit.

internal import Glibc
package import Platform

/// The loss to which the runs of a study race.
package struct RaceTarget: Codable, Sendable, Hashable {
    package let loss: Double
    /// Whether the loss is that of the test rows, or of the training rows.
    package let isOnTestRows: Bool
    /// Whether it is that of a fixed eighth of these rows.
    package let isSample: Bool
    /// Whether the user gave it.
    package let isGiven: Bool
    /// True if it comes from runs that the budget has shortened; otherwise nil.
    package var isShortened: Bool?

    package init(loss: Double, isOnTestRows: Bool, isSample: Bool, isGiven: Bool) {
        self.loss = loss
        self.isOnTestRows = isOnTestRows
        self.isSample = isSample
        self.isGiven = isGiven
    }
}

/// The length of a complete run that ends at the target. A study finds it with trials: runs of different lengths.
package struct RowsToTarget: Codable, Sendable, Equatable {
    /// One value, from the medians of the seeds. Without `seeds`, there is one for each seed.
    package let rows: [Double]
    /// Whether the trials of this length missed the target.
    package let isLowerBound: Bool
    /// Whether one thread made the runs, with the delays of the real workers.
    package let isReplayed: Bool
    /// The first step size of these runs.
    package let stepSize: Double
    /// The number of seeds, and the rows for each bootstrap resample of them.
    package var seeds: Int?
    package var resampledRows: [Double]?
    /// The relative error from interpolating between two lengths, which more seeds do not reduce.
    package var interpolationError: Double?

    package init(rows: [Double], isLowerBound: Bool, isReplayed: Bool, stepSize: Double) {
        self.rows = rows
        self.isLowerBound = isLowerBound
        self.isReplayed = isReplayed
        self.stepSize = stepSize
    }

    /// The geometric mean.
    package var meanRows: Double { MeanRatio(rows)?.value ?? .nan }

    /// The standard error of the logarithm of these rows over `other`, and the seeds behind it. It covers only the
    /// variation between seeds. Both results use the same seeds, so their common variation cancels. Nil for results
    /// without resamples.
    package func error(over other: RowsToTarget) -> (relative: Double, seeds: Int)? {
        guard let seedCount = [seeds, other.seeds].compactMap(\.self).min(), seedCount > 1 else { return nil }
        // A result has no resamples if even its shortest trial reached the target. Each resample would do so, too.
        let resampleCount = (resampledRows ?? other.resampledRows)?.count ?? 0
        let ownRows = resampledRows ?? Array(repeating: meanRows, count: resampleCount)
        let otherRows = other.resampledRows ?? Array(repeating: other.meanRows, count: resampleCount)
        let ratios: [Double] = zip(ownRows, otherRows).map(/)
        return TargetCrossing.relativeError(of: ratios, seeds: seedCount).map { ($0, seedCount) }
    }

    /// The error that remains with any number of seeds.
    package func interpolationError(over other: RowsToTarget) -> Double {
        hypot(interpolationError ?? 0, other.interpolationError ?? 0)
    }
}

/// The constant delay at which plain SGD needs twice the rows that it needs without delays.
package struct ToleratedDelay: Codable, Sendable, Equatable {
    package let tau: Double
    package let isLowerBound: Bool
    /// Nil unless trials on both sides enclose `tau`.
    package let standardError: Double?

    package init(tau: Double, isLowerBound: Bool, standardError: Double? = nil) {
        self.standardError = standardError
        self.tau = tau
        self.isLowerBound = isLowerBound
    }
}

/// What the search of a study has found for one algorithm with one worker count.
package struct RaceResult: Codable, Sendable, Equatable {
    /// The relative standard error that a study aims at, for how much sooner the workers reach the target.
    package static let wantedError = 0.1

    /// The reasons that `omission` can give.
    package static let noTime = "\(Setting("budget")) left no time to search for it; raise it"
    package static let onlySpeeds = "\(Setting("quick")) measures only tau and the speeds"
    package static let notFastest = "other numbers of workers were faster"
    package static let noCompleteRuns = "the step size of this algorithm cannot fall to 0"

    package var target: RaceTarget?
    /// What these workers need, and what one worker of the same algorithm needs without delays.
    package var own, single: RowsToTarget?
    /// Whether each length of a run had its best step size.
    package var isTuned: Bool?
    package var toleratedDelay: ToleratedDelay?
    /// The rows per second of these workers and of the single worker, in each round of alternating timings.
    package var ownSpeeds, singleSpeeds: [Double]?
    /// How long a cache line took between two cores, before and after each of these rounds. Nil unless the study has
    /// workers on several real cores.
    package var lineSpans: [LineSpan]?
    /// Why `own` is missing.
    package var omission: String?
    /// True if the budget has left time for fewer trials or timings than planned; otherwise nil.
    package var lacksTrials: Bool?
    /// The seeds that `own` is to have, chosen once from the spread of the planned seeds. Nil until these are made.
    package var chosenSeeds: Int?

    /// Whether the study has ended before `own` had the chosen seeds.
    package var lacksSeeds: Bool {
        guard let own, !own.isLowerBound else { return false }
        return (own.seeds ?? 0) < (chosenSeeds ?? 0)
    }

    package init() {}
}

/// The best alternative use of a configuration's cores. It has trials, but no run of its own.
package struct RivalResult: Codable, Sendable, Equatable {
    package let algorithm: String
    package let race: RaceResult

    package init(algorithm: String, race: RaceResult) {
        self.algorithm = algorithm
        self.race = race
    }
}

extension RunRecord {
    /// The speed in rows that have reached the model. `samples` also counts the gradients that a host program's loop
    /// still had in flight at the end.
    package var appliedRowsPerSecond: Double {
        let runsHostCode = identity?["code"] != nil
        guard runsHostCode, let last = points.last, last.epoch > 0, last.updates == updates else {
            return samplesPerSecond
        }
        return min(samplesPerSecond, last.epoch * Double(train.rows) / seconds)
    }
}

extension RunIdentity {
    /// The settings of the problem and of the clock. Runs are compared only if they agree in all of these.
    private static let settingsOfRace: [Setting] = [
        RunIdentity.data, .objective, .l2, .noIntercept, .hidden, .activation, .factors, "problem", .modelIn, .clock,
        .compute, .latency, .transferPerMb, .network, .ports, .asParameters, .targetLoss,
    ]

    /// The settings by which a budget shortens a run.
    package static let settingsOfLength: [Setting] = [.epochs, "epoch-parts", "steps", "rounds"]

    /// The part of the identity that all runs of a race share.
    package var ofRace: RunIdentity {
        var part = RunIdentity()
        for setting in Self.settingsOfRace { part[setting] = self[setting] }
        return part
    }
}
