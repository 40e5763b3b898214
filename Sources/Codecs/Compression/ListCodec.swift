// Encodes and decodes vectors that are lists of nonzeros. Only one thread at a time uses an instance.

internal import CodecKernels
internal import HeapModule
package import Kernels

/// `nonzeros` or `top-k`, alone or followed by a second codec, without a pass over the vector. Its messages have the
/// same bytes as those of the dense vector.
///
/// All lists have the width 1. Their indices count from `first`, the index at which the codec's vector begins.
package final class ListCodec {
    private let codec: any KeepsElements
    private let sparsifier: any Sparsifier
    /// The codec, if it is `nonzeros` alone. That sends all elements if their list would be longer.
    private let lossless: NonzerosCodec?
    /// The factor of a `ShrunkCodec`, or 1.
    private let factor: Float
    /// The elements of the next message, with indices from 0.
    private let kept = SparseVector(width: 1)
    /// The number of elements that each message has; nil if it has all nonzeros.
    package let keptCount: Int?

    /// Nil for other codecs.
    package init?(_ whole: any Codec) {
        let shrunk = whole as? ShrunkCodec
        guard let codec = (shrunk?.codec ?? whole) as? any KeepsElements,
            let sparsifier = (codec as? CompositionCodec)?.first ?? codec as? any Sparsifier,
            sparsifier is TopKCodec || sparsifier is NonzerosCodec
        else { return nil }
        self.codec = codec
        self.sparsifier = sparsifier
        lossless = codec as? NonzerosCodec
        factor = shrunk?.factor ?? 1
        keptCount = sparsifier.keepsFixedNumber ? sparsifier.keptCapacity : nil
    }

    /// The number of floats in a vector.
    var count: Int { codec.count }

    /// Encodes a list whose indices ascend, and returns the number of bytes written.
    package func encode(_ list: SparseEntries, from first: Int, draw: CodecDraw, into bytes: inout MutableRawSpan)
        throws(CodecError) -> Int
    {
        try unsafe select(list.pairs, from: UInt32(first))
        let pairs = unsafe kept.entries.pairs
        let values = unsafe sparsifier.keptValues
        if lossless != nil && pairs.count > NonzerosCodec.mostNonzerosWhenSparse(count: count) {
            unsafe values.update(repeating: 0, count: count)
            unsafe kept.entries.add(to: values, scaledBy: 1)
            return try unsafe codec.encode(Span(_unsafeStart: values, count: count), draw: draw, into: &bytes)
        }
        return try unsafe codec.encode(draw: draw, into: &bytes) { places in
            unsafe SparseSelection.writePlaces(of: kept.entries, count: count, to: places)
            for i in 0..<pairs.count { unsafe values[i] = pairs[i].value }
            return pairs.count
        }
    }

    /// Fills `kept` as the sparsifier would. Like it, this takes the zeros with the lowest indices if nonzeros are few.
    private func select(_ list: UnsafeBufferPointer<Pair>, from first: UInt32) throws(CodecError) {
        var nonzeros = 0
        for i in 0..<list.count {
            let pair = unsafe list[i]
            guard pair.value.isFinite else { throw .notFinite(index: Int(pair.index - first), value: pair.value) }
            nonzeros &+= pair.value != 0 ? 1 : 0
        }
        let total = keptCount ?? nonzeros
        let leastRank = unsafe nonzeros > total ? Self.rank(ofLargest: total, in: list) : 0
        kept.removeAll()
        let target = unsafe kept.appendPairs(total)
        var written = 0
        var zerosLeft = max(0, total - nonzeros)
        var nextZero: UInt32 = 0
        @inline(__always) func appendZeros(below end: UInt32) {
            while zerosLeft > 0 && nextZero < end {
                unsafe target[written] = Pair(index: nextZero, value: 0)
                written &+= 1
                zerosLeft &-= 1
                nextZero &+= 1
            }
        }
        for i in 0..<list.count where unsafe list[i].value != 0 && list[i].magnitudeRank >= leastRank {
            let index = unsafe list[i].index &- first
            appendZeros(below: index)
            unsafe target[written] = Pair(index: index, value: factor * list[i].value)
            written &+= 1
            nextZero = index &+ 1
        }
        appendZeros(below: .max)
    }

    /// The `magnitudeRank` of the k-th largest entry.
    private static func rank(ofLargest k: Int, in list: UnsafeBufferPointer<Pair>) -> UInt64 {
        var ranks = unsafe Heap(list.map(\.magnitudeRank))
        for _ in 1..<k { ranks.removeMax() }
        return ranks.removeMax()
    }

    /// Appends `scale` times the elements of a message to `list`, in the order of their indices.
    package func decode(_ bytes: RawSpan, from first: Int, scale: Float, appendingTo list: SparseVector)
        throws(CodecError)
    {
        if let lossless, try !lossless.isSparse(bytes) {
            let values = unsafe sparsifier.keptValues
            var vector = unsafe MutableSpan(_unsafeStart: values, count: count)
            try lossless.decode(bytes, into: &vector)
            let pairs = unsafe list.appendPairs(count)
            for j in 0..<count { unsafe pairs[j] = Pair(index: UInt32(first + j), value: scale * values[j]) }
            return
        }
        let kept = try unsafe codec.keptElements(of: bytes)
        var pair = unsafe list.appendPairs(kept.count)
        let isFinite = unsafe SparseSelection.forEachElement(places: kept.places, values: kept.values, count: count) {
            unsafe pair.pointee = Pair(index: UInt32(truncatingIfNeeded: first &+ $0), value: scale * $1)
            unsafe pair += 1
        }
        guard isFinite else { throw .invalidKeptElements }
    }
}

extension Pair {
    /// A number that orders entries as `top-k` does: by magnitude, and then by the lower index.
    @inline(__always) var magnitudeRank: UInt64 { UInt64(value.magnitude.bitPattern) &<< 32 | UInt64(~index) }

    @inline(__always) static func index(ofRank rank: UInt64) -> UInt32 { ~UInt32(truncatingIfNeeded: rank) }
}
