// Defines what a record says about the defaults of its run.

/// The inputs from which a run's defaults were derived. `--resume` reuses them, so that it gets the same defaults.
package struct ChosenDefaults: Codable, Sendable, Equatable {
    /// The number of usable cores; nil if no default depended on it.
    package let cores: Int?
    /// Whether the run used the default training: `relaxed train` on a built-in model, without `--algorithm`.
    package let hasAutomaticAlgorithm: Bool
    /// How the time budget of `relaxed staleness` has shortened the run; nil if it has not.
    package let shortening: Shortening?
    /// True if a study has added this algorithm only for its tau and its speed; otherwise nil.
    package var isOnlyTimed: Bool?

    package struct Shortening: Codable, Sendable, Equatable {
        /// The most epochs of a run.
        package let epochs: Int
        /// If even one epoch would take too long: the run trains on only one of this many parts of it.
        package let epochParts: Int?
        /// The time limit that earlier versions gave each run instead. Only reports read it.
        package let maxSeconds: Double?

        package init(epochs: Int, epochParts: Int? = nil) {
            self.epochs = epochs
            self.epochParts = epochParts
            maxSeconds = nil
        }
    }

    /// The keys must not change, because records of released versions use them.
    private enum CodingKeys: String, CodingKey {
        case cores, shortening, isOnlyTimed
        case hasAutomaticAlgorithm = "isPlain"
    }

    package init(cores: Int?, hasAutomaticAlgorithm: Bool, shortening: Shortening? = nil) {
        self.shortening = shortening
        self.cores = cores
        self.hasAutomaticAlgorithm = hasAutomaticAlgorithm
    }
}

extension RunRecord {
    /// Whether a study has made this run only for its tau and its speed. It is untuned, so its loss means little.
    package var isOnlyTimed: Bool { defaults?.isOnlyTimed == true }
}
