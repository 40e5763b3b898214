// Holds the penalties that a saved model passes on to further training.

/// The values of `--l2` and `--weight-decay`, as the user gave them. Nil stands for the default.
package struct Penalties: Codable, Sendable, Equatable {
    package var l2: Double?
    package var weightDecay: Double?

    package init(l2: Double? = nil, weightDecay: Double? = nil) {
        self.l2 = l2
        self.weightDecay = weightDecay
    }

    /// Whether values from a file are in the range of their options.
    var isValid: Bool { [l2, weightDecay].compactMap(\.self).allSatisfy { $0 >= 0 && Float($0).isFinite } }
}
