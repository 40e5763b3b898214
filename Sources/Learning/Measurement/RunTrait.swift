// Defines the facts that the parts of a run state about themselves in its record.

/// A fact about a run's algorithm or exchange. Reports decide by these facts, and never by the name of a part.
package enum RunTrait: String, CaseIterable, Sendable {
    /// The algorithm draws no minibatches. Its record gives the number of all rows as the batch size.
    case usesAllRows
    /// The algorithm itself keeps tau below a bound.
    case boundsStaleness
    /// The workers exchange vectors with dedicated servers, and not with each other.
    case hasServer
    /// The run has chosen its AllReduce for its modelled network, so other N and networks may get another one.
    case choosesCollective
    /// The messages leave out the zeros, and lose nothing.
    case omitsZeros
    /// Coding takes no modelled time, because the codec declares none.
    case lacksCodecTime
    /// A host program computes the gradients, and the workers sleep while they wait for it.
    case waitsForHost
}

extension RunRecord {
    package func has(_ trait: RunTrait) -> Bool { traits?.contains(trait.rawValue) ?? false }

    /// Stores the traits of the run.
    package mutating func state(_ traits: Set<RunTrait>) { self.traits = traits.map(\.rawValue).sorted() }
}
