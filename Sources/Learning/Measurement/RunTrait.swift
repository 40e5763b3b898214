// Defines the facts that the parts of a run state about themselves in its record.

/// A fact about a run's algorithm or exchange. Reports decide by these facts, and never by the name of a part.
package enum RunTrait: String, CaseIterable, Sendable {
    /// The algorithm draws no minibatches. Its record gives the number of all rows as the batch size.
    case usesAllRows
    /// The algorithm itself keeps tau below a bound.
    case boundsStaleness
    /// The workers exchange vectors with dedicated servers, and not with each other.
    case hasServer
    /// A sum passes through all workers in turn, so its latency grows in proportion to N.
    case sumsOnRing
    /// The codec only leaves out the zeros.
    case omitsZeros
}

extension RunRecord {
    package func has(_ trait: RunTrait) -> Bool {
        let stated: [String]? = figures["traits"]
        return stated?.contains(trait.rawValue) ?? implies(trait)
    }

    package mutating func state(_ traits: Set<RunTrait>) { figures["traits"] = traits.map(\.rawValue).sorted() }
}
