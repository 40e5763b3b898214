// Names the algorithm and the codec of a run.

import Measurement

extension RunRecord {
    /// The algorithm with its settings, and the codec.
    var algorithmLabel: String { settings.algorithm + (codecInName.map { " " + $0 } ?? "") }

    /// The codec to show in the label; nil if there is none to show.
    ///
    /// A run that chooses its own AllReduce may also leave the zeros out of its messages, which is recorded as a codec.
    /// That choice depends on N and the network. The label omits it, so that all runs of one curve have the same label.
    var codecInName: String? {
        let isAutomaticCodec = has(.choosesCollective) && has(.omitsZeros)
        return isAutomaticCodec ? nil : exchange?.codec
    }
}
