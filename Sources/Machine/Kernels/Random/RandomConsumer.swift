// Lists the purposes for which random numbers are drawn.

/// All purposes for which a run draws random numbers. The streams of different purposes are independent, whatever their
/// seeds, ranks and steps.
public enum RandomConsumer: UInt64, CaseIterable, Sendable {
    /// The order in which a worker visits its rows.
    case rowOrder = 1
    /// The duration of a modelled computation.
    case straggler
    /// The codec seeds of a run: one for each point in an exchange at which a vector is compressed.
    case codecSite
    /// A codec's random choices: rounding directions, kept elements and projections.
    case codec
    /// The initial model.
    case modelStart
    /// The coordinate that is monitored when the staleness of an update is measured.
    case stalenessSample
    /// The direction in which tiny steps of a penalty are rounded.
    case rounding
    /// Synthetic data of benchmarks and tests.
    case madeUpData
    /// The staleness of the gradients of delayed-sgd.
    case delay
    /// The edges of a random graph.
    case graph
    /// The neighbour with which a worker averages.
    case gossipPartner
    /// The assignment of rows to workers.
    case partition
    /// The messages that are lost.
    case fault
    /// The rows and directions from which constants of theorems are estimated.
    case theory
    /// The direction in which updates of a low-precision model are rounded.
    case lowPrecision
    /// The order in which rows are laid out in memory.
    case rowPermutation
    /// The rows that are held out for testing.
    case holdOut

    /// The Philox key for this consumer and a seed. It is element `rawValue` of a SplitMix64 sequence (Steele et al.
    /// 2014) that begins at the scrambled seed.
    ///
    /// Every step of the computation is a bijection. So different consumers with the same seed get different keys, and
    /// so do different seeds with the same consumer.
    @inlinable package func key(seed: UInt64) -> SIMD2<UInt32> {
        let splitMixIncrement: UInt64 = 0x9E37_79B9_7F4A_7C15
        let z = Self.scrambled(Self.scrambled(seed) &+ rawValue &* splitMixIncrement)
        return SIMD2(UInt32(truncatingIfNeeded: z), UInt32(truncatingIfNeeded: z &>> 32))
    }

    /// SplitMix64's bijection of 64 bits.
    @inlinable static func scrambled(_ word: UInt64) -> UInt64 {
        var z = (word ^ (word &>> 30)) &* 0xBF58_476D_1CE4_E5B9
        z = (z ^ (z &>> 27)) &* 0x94D0_49BB_1331_11EB
        return z ^ (z &>> 31)
    }
}
