// Reads from a sparsifier's settings how many elements it keeps.

import Platform

/// The setting `k`, a number of elements, or `fraction`, a share of them.
enum KeptQuantity {
    case number(Int)
    case fraction(Double)

    /// Reads the setting `fraction` or `k`. Default: a fraction of 0.01.
    init(_ settings: inout NamedSettings) throws(InputError) {
        if let fraction = try settings.positiveNumber("fraction", upTo: 1) {
            self = .fraction(fraction)
        } else {
            // 0 means that `k` was not given either.
            let k = try settings.integer("k", default: 0, in: 1...Int(UInt32.max))
            self = k == 0 ? .fraction(0.01) : .number(k)
        }
    }
}
