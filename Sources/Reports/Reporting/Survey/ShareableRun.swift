// Builds the record of a run that users may publish, from a list of allowed keys.

import Measurement
import Platform

/// The part of a run's record that holds no cell, label, column name, path or note.
///
/// A key that is not listed is left out, so a new key of `RunRecord` stays private until somebody adds it here. List a
/// key only if all texts below it come from this program.
enum ShareableRun {
    /// The allowed keys, by the path of the object that has them. A list has the path of its elements.
    private static let keys: [String: Set<String>] = [
        "": [
            "cacheLines", "constantLoss", "contention", "controls", "defaults", "delaysOfRepeats",
            "denseStepsBy", "deterministic", "epochsPerEvaluation", "estimatedMemoryBytes", "evaluationSeconds",
            "exchange", "gradientError", "identity", "keptPoint", "layout", "loadOfOthers", "lossTables",
            "missedAveragings", "momentum",
            "mostUsefulWorkers", "nesterov", "network", "optimizer", "optimizerState", "orderSeconds", "pairs", "pilot",
            "points", "probes", "race", "rival", "sampledRows", "samples", "samplesPerSecond", "seconds", "settings",
            "shuffleSeconds", "speedUp", "speedUpOverFastest", "staleness", "status", "stepLimit", "steps",
            "stepsPerEvaluation", "test", "timeShares", "train", "traits", "tuning", "unfinished", "unstampedUpdates",
            "updates",
            "updatesOfTauRun", "updatesPerSecond", "variesBy", "warmUpSteps", "workerChoice",
        ],
        "settings": [
            "algorithm", "algorithmSettings", "batchSize", "cpus", "epochs", "intercept", "l2", "maxSeconds",
            "objective", "options", "order", "placement", "seed", "stepSize", "workers",
        ],
        "settings.options": SurveyFacts.shareableOptions,
        "train": keysOfData,
        "test": keysOfData,
        "network": ["activation", "hidden", "inputs", "loss", "outputs", "parameters", "standardise"],
        "identity": keysOfIdentity,
        "lossTables": ["cells", "delays", "identity"],
        "lossTables.identity": keysOfIdentity,
        "race": keysOfRace,
        "rival": ["algorithm", "race"],
        "rival.race": keysOfRace,
    ]

    private static let keysOfData: Set = ["features", "name", "nonzeros", "rows"]

    /// `data` is a checksum of all rows. It tells `report` whether two surveys have trained on the same ones.
    private static let keysOfIdentity: Set = [
        "activation", "algorithm", "batch-size", "clock", "collective", "data", "epoch-parts", "epochs",
        "evaluations-per-epoch", "factors", "hidden", "hold-out", "keeps-schedule", "l2", "max-seconds", "methods",
        "momentum",
        "needs-staleness", "no-intercept", "objective", "optimizer", "order", "placement", "seed",
        "share-of-usual-batch", "sparse", "staleness", "step-size", "steps", "trials", "tune", "version", "workers",
    ]

    private static let keysOfRace: Set = [
        "chosenSeeds", "isTuned", "lacksTrials", "lineSpans", "omission", "own", "ownSpeeds", "single", "singleSpeeds",
        "target", "toleratedDelay",
    ]

    private static let bundledFiles = ["flights-late.train.libsvm.gz", "flights-late.test.libsvm.gz"]

    /// Any other reason may be the text of an error, which can quote the data.
    private static let omissions = [
        RaceResult.noTime, RaceResult.onlySpeeds, RaceResult.notFastest, RaceResult.noCompleteRuns,
    ]

    static func record(_ run: UntypedValue) -> UntypedValue { allowed(of: run, at: "") }

    private static func allowed(of value: UntypedValue, at path: String) -> UntypedValue {
        switch value {
        case .list(let elements) where keys[path] != nil:
            return .list(elements.map { allowed(of: $0, at: path) })
        case .object(let entries):
            guard let allowedKeys = keys[path] else { return value }
            var kept: [String: UntypedValue] = [:]
            for (key, entry) in entries where allowedKeys.contains(key) {
                kept[key] = allowed(of: entry, at: path.isEmpty ? key : path + "." + key)
            }
            return .object(kept)
        case .text(let text):
            return .text(allowed(of: text, at: path))
        default:
            return value
        }
    }

    /// Replaces the texts that a record needs, but that may come from the user.
    private static func allowed(of text: String, at path: String) -> String {
        switch path {
        case "train.name", "test.name": bundledFiles.first { $0 == baseName(text) } ?? "own data"
        case "race.omission", "rival.race.omission": omissions.contains(text) ? text : "its search found no answer"
        default: text
        }
    }
}
