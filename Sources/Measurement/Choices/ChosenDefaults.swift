// Defines what a record says about the defaults of its run. Any thread may use these plain values.

/// What the defaults of a run were chosen for. `--resume` chooses them for the same again.
package struct ChosenDefaults: Codable, Sendable, Equatable {
    /// The usable cores; nil if they have changed no default.
    package let cores: Int?
    /// Whether the run is what `relaxed train` makes of a built-in model if no algorithm is named.
    package let hasAutomaticAlgorithm: Bool

    /// Released records fix the keys.
    private enum CodingKeys: String, CodingKey {
        case cores
        case hasAutomaticAlgorithm = "isPlain"
    }

    package init(cores: Int?, hasAutomaticAlgorithm: Bool) {
        self.cores = cores
        self.hasAutomaticAlgorithm = hasAutomaticAlgorithm
    }
}

extension RunRecord {
    /// Nil for runs of Swift programs, and for those with the defaults of version 0.3.
    package var defaults: ChosenDefaults? {
        get { figures["defaults"] }
        set { figures["defaults"] = newValue }
    }
}
