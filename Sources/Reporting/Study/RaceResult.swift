// Defines the parts of a run record that say how many rows the run needs to reach the study's target.

package import Measurement
import Platform

/// The loss to which the runs of a study race.
package struct RaceTarget: Codable, Sendable, Hashable {
    package let loss: Double
    /// Whether the loss is that of the test rows, or of the training rows.
    package let isOnTestRows: Bool
    /// Whether it is that of a fixed eighth of these rows.
    package let isSample: Bool
    /// Whether the user gave it.
    package let isGiven: Bool

    package init(loss: Double, isOnTestRows: Bool, isSample: Bool, isGiven: Bool) {
        self.loss = loss
        self.isOnTestRows = isOnTestRows
        self.isSample = isSample
        self.isGiven = isGiven
    }
}

/// The length of a complete run that ends at the target.
package struct RowsToTarget: Codable, Sendable, Equatable {
    /// One for each repeat. The repeats of all searches in a study have the same seeds, in the same order.
    package let rows: [Double]
    /// Whether some repeats missed the target with these rows.
    package let isLowerBound: Bool
    /// Whether one thread made the runs, with the delays of the real workers.
    package let isReplayed: Bool
    /// The first step size of these runs.
    package let stepSize: Double

    package init(rows: [Double], isLowerBound: Bool, isReplayed: Bool, stepSize: Double) {
        self.rows = rows
        self.isLowerBound = isLowerBound
        self.isReplayed = isReplayed
        self.stepSize = stepSize
    }

    /// The geometric mean.
    package var meanRows: Double { MeanRatio(rows)?.value ?? .nan }
}

/// The constant delay at which plain SGD needs twice the rows that it needs without delays.
package struct ToleratedDelay: Codable, Sendable, Equatable {
    package let tau: Double
    package let isLowerBound: Bool

    package init(tau: Double, isLowerBound: Bool) {
        self.tau = tau
        self.isLowerBound = isLowerBound
    }
}

/// What the search of a study has found for one algorithm with one worker count.
package struct RaceResult: Codable, Sendable, Equatable {
    package static let noTime = "\(Setting("budget")) left no time to search for it; raise it"
    package static let noCompleteRuns = "the step size of this algorithm cannot fall to 0"

    package var target: RaceTarget?
    /// What these workers need, and what one worker of the same algorithm needs without delays.
    package var own, single: RowsToTarget?
    /// Whether each length of a run had its best step size.
    package var isTuned: Bool?
    package var toleratedDelay: ToleratedDelay?
    /// Why `own` is missing.
    package var omission: String?

    package init() {}
}

extension RunRecord {
    /// Nil unless a study has searched for the rows that this run needs. It does so for the lowest seed of a series.
    package var race: RaceResult? {
        get { figures["race"] }
        set { figures["race"] = newValue }
    }

    /// The share of the workers' cores that other programs took just before and after the run; nil if it was not probed.
    package var loadOfOthers: Double? {
        get { figures["loadOfOthers"] }
        set { figures["loadOfOthers"] = newValue }
    }

    /// What the study of this run lacks; nil if it is complete.
    package var unfinished: String? {
        get { figures["unfinished"] }
        set { figures["unfinished"] = newValue }
    }

    /// Takes the results of the search and of the pairs from a rehearsal of this run.
    package mutating func takeRepeats(of rehearsal: RunRecord) {
        race = rehearsal.race
        pairs = rehearsal.pairs
        if !pairs.isEmpty { setDelaysOfRepeats([rehearsal.delaysOfRepeats]) }
    }
}

extension RunIdentity {
    /// The settings of the problem and of the clock. Runs are compared only if they agree in all of these.
    private static let settingsOfRace: [Setting] = [
        RunIdentity.data, .objective, .l2, .noIntercept, .hidden, .activation, .factors, "problem", .modelIn, .clock,
        .compute, .latency, .transferPerMb, .network, .ports, .asParameters, .targetLoss,
    ]

    /// The part of the identity that all runs of a race share.
    package var ofRace: RunIdentity {
        var part = RunIdentity()
        for setting in Self.settingsOfRace { part[setting] = self[setting] }
        return part
    }
}
