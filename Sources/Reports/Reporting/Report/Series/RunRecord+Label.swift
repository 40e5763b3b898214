// Names the algorithm and the codec of a run.

import Measurement

extension RunRecord {
    /// The algorithm with its settings, and the codec.
    var algorithmLabel: String { settings.algorithm + (codecInName.map { " " + $0 } ?? "") }

    /// The codec, unless it only comes with the chosen collective, which can change along a curve.
    var codecInName: String? {
        let comesWithCollective = has(.choosesCollective) && has(.omitsZeros)
        return comesWithCollective ? nil : exchange?.codec
    }
}
