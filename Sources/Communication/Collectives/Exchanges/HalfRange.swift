// Notices vectors that do not fit the range of float16. The thread of one rank uses an instance.

internal import Compression
internal import Kernels
internal import Platform

/// How the vectors of one rank have fitted float16. bfloat16 needs no such watch, because it has the range of float32.
package struct HalfRange: BitwiseCopyable, Sendable {
    /// The vectors so far, and those that had most of their squared norm in elements below the smallest float16.
    package private(set) var vectors = 0
    package private(set) var underflows = 0
    package internal(set) var hasOverflowed = false

    package init() {}

    /// Nil unless the codec is `fp16`.
    init?(of codec: CodecConfiguration) {
        guard codec.tree?.name == HalfCodec.facts(of: .fp16).name else { return nil }
    }

    /// The counts of several exchanges together.
    package init(sumOf all: [HalfRange]) {
        vectors = all.reduce(0) { $0 + $1.vectors }
        underflows = all.reduce(0) { $0 + $1.underflows }
        hasOverflowed = all.contains(where: \.hasOverflowed)
    }

    /// Counts a vector that is multiplied by `scale` before it is encoded.
    mutating func observe(_ vector: FloatVector, scale: Float = 1) {
        vectors += 1
        let smallest = HalfFormat.fp16.smallest / Double(scale)
        // The tiny elements cannot outweigh this. So the loop over a usual gradient ends after a few elements.
        let mostLost = Double(vector.count) * smallest * smallest
        var kept = 0.0
        var lost = 0.0
        for i in 0..<vector.count {
            let magnitude = unsafe Double(abs(vector[i]))
            if magnitude < smallest { lost += magnitude * magnitude } else { kept += magnitude * magnitude }
            if kept >= mostLost { return }
        }
        if lost > kept { underflows += 1 }
    }
}
