// Lists the defaults that have changed between versions, so that a sweep can be resumed by a later version.

/// The defaults of this version, or those of the version that began a resumed sweep.
///
/// To change a default, give it a property here, and put its old value under the last release in `restoreValues`.
package struct DefaultsVersion: Sendable, BitwiseCopyable {
    /// The releases after which a default has changed, from the oldest on.
    package enum Release: String, CaseIterable, Sendable, BitwiseCopyable {
        case v03 = "0.3.0"
        case v04 = "0.4.0"
        case v05 = "0.5.0"
        case v06 = "0.6.0"
        case v07 = "0.7.0"
        case v08 = "0.8.0"
    }

    /// How the data are read and scaled.
    package struct Data: Sendable, BitwiseCopyable {
        /// Whether the numbers of a table get the logarithmic scale, instead of one that suits their kind.
        package var scalesTablesLogarithmically = false
        /// Whether large features or mixed units are scaled without being asked for.
        package var scalesAsNeeded = true
        package var centresTargets = true
        package var followsScaleOfRatings = true
        /// Whether categories that differ only in their spelling, or only in the encoding of their accents, are one.
        package var joinsSpellings = true
        package var composesAccents = true
        /// Whether the names of users and items are joined like categories.
        package var joinsSpellingsOfRatings = true
        /// Whether a neural network gets a dense copy of sparse rows even if that is large, or if they resemble text.
        package var densifiesLargeRows = false
        package var densifiesText = false
        /// Whether a neural network ignores the inputs that never varied in its training rows.
        package var ignoresUnseenInputs = true
    }

    package struct Training: Sendable, BitwiseCopyable {
        /// Whether `relaxed train` without `--algorithm` chooses its own settings.
        package var isAutomatic = true
        package var recordsDefaults = true
        /// Whether every run gets one worker for each core, on every clock.
        package var hasWorkerPerCore = false
        /// Whether the first data-parallel algorithm of a comparison decides the batch size of all.
        package var takesBatchSizeOfFirst = false
        package var fewestBackupWorkers = 1
        /// Whether an option that is given with its default value has no say in the choice of the algorithm.
        package var ignoresNamedDefaults = true
        /// Whether the workers of `hogwild` share the velocities of lazy momentum.
        package var sharesLazyMomentum = true
        /// Whether weight decay becomes an L2 penalty, if that allows `hogwild`.
        package var turnsDecayIntoPenalty = true
        /// Whether a saved model is continued with a pilot, with scales that fit the new rows, and with its curvature.
        package var pilotsSavedModels = true
        package var widensSavedScales = true
        package var usesSavedCurvature = true
    }

    package struct Study: Sendable, BitwiseCopyable {
        /// Whether a study scales its data and tunes its step sizes.
        package var tunesSteps = true
        package var findsRowsNeeded = true
        package var hasRival = true
        package var timesRivalAtEachN = true
        /// Whether step sizes between the powers of two are tried near the target.
        package var triesHalfSteps = true
        /// Whether the interpolation of the rows needed fits its floor to the losses, and states its own error.
        package var fitsInterpolation = true
        /// Whether time that is left goes into more seeds for imprecise answers.
        package var addsSeeds = true
        /// Whether the budget shortens each line on its own, and whether it shortens the algorithms that take rounds.
        package var shortensEachLine = true
        package var shortensRounds = true
        /// Whether the runs of a resumed record get the repeats and controls that they lack.
        package var extendsStoredRuns = true
        /// Whether the flights are judged by held-out rows, instead of their bundled test rows.
        package var holdsOutFlights = true
        /// The batch size of a neural network; nil leaves it at 1. Single rows take up to ten times as long, and each
        /// would write all dense layers of a shared model.
        package var batchSizeOfDenseNetworks: Int? = 32
        package var batchSizeOfSparseNetworks: Int? = 32
    }

    /// Nil for this version.
    package let release: Release?
    package var data = Data()
    package var training = Training()
    package var study = Study()

    package init(_ release: Release? = nil) {
        self.release = release
        for later in Release.allCases.drop(while: { $0 != release }).reversed() { restoreValues(of: later) }
    }

    /// The table of old defaults: for each release, the values that the next one has changed.
    private mutating func restoreValues(of release: Release) {
        switch release {
        case .v08:
            data.joinsSpellingsOfRatings = false
            training.ignoresNamedDefaults = false
            training.sharesLazyMomentum = false
            study.timesRivalAtEachN = false
            study.triesHalfSteps = false
            study.fitsInterpolation = false
            study.addsSeeds = false
            study.holdsOutFlights = false
            study.batchSizeOfSparseNetworks = nil
        case .v07:
            data.composesAccents = false
            data.densifiesText = true
            data.ignoresUnseenInputs = false
            study.hasRival = false
            study.shortensEachLine = false
            study.shortensRounds = false
            study.extendsStoredRuns = false
            study.batchSizeOfDenseNetworks = nil
        case .v06:
            data.densifiesLargeRows = true
            study.tunesSteps = false
            study.findsRowsNeeded = false
        case .v05:
            training.widensSavedScales = false
            training.usesSavedCurvature = false
        case .v04:
            data.followsScaleOfRatings = false
            training.takesBatchSizeOfFirst = true
            training.fewestBackupWorkers = 0
            training.turnsDecayIntoPenalty = false
            training.pilotsSavedModels = false
        case .v03:
            data.scalesTablesLogarithmically = true
            data.scalesAsNeeded = false
            data.centresTargets = false
            data.joinsSpellings = false
            training.isAutomatic = false
            training.recordsDefaults = false
            training.hasWorkerPerCore = true
        }
    }
}
