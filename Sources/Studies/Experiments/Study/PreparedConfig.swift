// Defines what the planning says about a configuration of a study: its checked runs, and the lengths that they may
// have.

import DataRows
package import Measurement
import Messaging
import Platform
package import Training

/// The checked runs of one configuration (an algorithm with N workers), and what the study adds to them.
package struct PreparedConfig {
    package enum Role: Equatable {
        /// A row of the study's table. Only these get long runs; the others have only trials.
        case run
        /// One worker, which another configuration is compared with.
        case single
        /// Another algorithm on the cores of the configuration with this index.
        case alternative(to: Int)
    }

    /// The steps of each worker in a quick study: at least on real threads, so that they overlap, and always on the
    /// virtual clock, whose results must not depend on real time.
    private static let quickSteps = 256.0
    /// A shorter length must have less than this share of the planned rows, or it would save too little.
    private static let mostShareOfShorter = 0.75
    /// Whole minibatches rarely fill whole epochs. Within this share, a length counts as whole, so that configurations
    /// can share their trials.
    private static let toleranceOfEpochs = 0.01

    /// One for each seed.
    package let runs: [PreparedRun]
    package let role: Role
    /// The index of the configuration that has one worker of this algorithm; nil if that is this one, or if none is
    /// needed.
    package var single: Int?
    /// Whether the study searches for its rows to the target. `ConfigPlan` describes the next five properties.
    package var entersRace = false
    package var hasGivenStep = false
    package var hasGivenRepeats = false
    package var isQuick = false
    package var isOnlyTimed = false
    package var mayBeTimedFirst = false
    /// Whether the study may make runs that only measure tau.
    package var mayHaveTauRuns = false
    package var scope = StudyScope()
    /// The expected peak memory of the process during the extra runs.
    package var peakBytes = 0
    /// Returns the same runs with another length; nil if their length is given.
    package var makeShorterRuns: ((ChosenDefaults.Shortening) throws -> [PreparedRun])?
    /// The defaults that a resumed record has for these runs.
    package var stored: ChosenDefaults?

    package init(_ runs: [PreparedRun], role: Role) {
        self.runs = runs
        self.role = role
    }

    /// The index of the run with the lowest seed, whose record gets the results of the trials.
    package var first: Int { runs.indices.min { runs[$0].options.seed < runs[$1].options.seed } ?? 0 }
    var firstRun: PreparedRun { runs[first] }

    // MARK: Lengths

    /// The planned length, and the shorter ones that the budget may choose. `fewestRows` give each worker one step.
    func lengths(fewestRows: Double) -> [ConfigPlan.Length] {
        let all = ([nil] + shortenings).map(length)
        guard isQuick else { return all }
        let quickRows = Self.quickSteps * fewestRows
        let quick: ConfigPlan.Length
        if role == .run {
            quick = all.first { $0.rows <= quickRows } ?? all[all.count - 1]
        } else {
            // A configuration without runs is only timed, at any length.
            quick = (nil, min(quickRows, all[0].rows))
        }
        let clock = firstRun.options.clock.kind
        if clock.isVirtual { return [quick] }
        // A program's own model, or a modelled network, may be so slow that the budget must cut runs further.
        return all.filter { $0.rows >= quick.rows || firstRun.callsHost || clock.isModel }
    }

    var storedLength: ConfigPlan.Length? { stored.map { length(makeShorterRuns == nil ? nil : $0.shortening) } }

    /// Lengths of 2^k epochs below the planned one. With finer steps, noise would give each configuration another
    /// length.
    private var shortenings: [ChosenDefaults.Shortening] {
        guard makeShorterRuns != nil else { return [] }
        let run = runs[0]
        let atOnce = max(run.options.rowsPerUpdate, run.needs.isInPlace ? run.options.order.rowsPerBlock : 1)
        let mostParts = run.problem.mostEpochParts(workers: run.workers, rowsAtOnce: atOnce)
        let powers = (0...40).map { 1 << $0 }
        let all =
            powers.reversed().map { ChosenDefaults.Shortening(epochs: $0) }
            + powers.filter { 1 < $0 && $0 <= mostParts }.map { ChosenDefaults.Shortening(epochs: 1, epochParts: $0) }
        return all.filter { length($0).rows < Self.mostShareOfShorter * run.usualRows }
    }

    /// The length of a run with this shortening; nil gives the planned length.
    private func length(_ shortening: ChosenDefaults.Shortening?) -> ConfigPlan.Length {
        let epochs = shortening.map { Double($0.epochs) / Double(max(1, $0.epochParts ?? 1)) } ?? .infinity
        let epoch = Double(runs[0].problem.rowCount)
        let planned = runs[0].usualRows / epoch
        let isWhole = abs(planned.rounded() - planned) < Self.toleranceOfEpochs * planned
        return (shortening, epoch * min(epochs, isWhole ? planned.rounded() : planned))
    }
}
