// Keeps the residual of error feedback for gradients that are lists. Only one thread at a time uses an instance.

internal import HeapModule
internal import Kernels

/// A residual whose largest elements are found without a pass over it. A heap orders the nonzeros above some magnitude,
/// which is chosen anew when the heap gets empty or too full.
///
/// When the step size changes, error feedback multiplies the whole residual. So the residual is kept as `scale` times
/// the stored floats, and only `scale` changes.
///
/// It is a struct, because a class would check for exclusive access at each element.
@safe struct ListResidual {
    /// `scale` is multiplied into the floats before it leaves this range, so that they neither vanish nor overflow.
    private static let usableScales = 0x1p-20...0x1p20

    /// A float that was never used is +0. One that has become 0 again is -0.
    private let stored: UnsafeMutablePointer<Float>
    private var scale = 1.0
    /// The indices of the floats that were ever used.
    private var used: [UInt32] = []
    /// The `magnitudeRank` of each nonzero that has at least `leastRank`. If a float changes, its old rank is outdated.
    private var ranks = Heap<UInt64>()
    private var leastRank: UInt64 = 0
    /// With more ranks, `leastRank` is raised.
    private var mostRanks = 0

    /// Lists that all residuals of a rank can share.
    struct Scratch {
        fileprivate let sorter: SparseSorter
        fileprivate let taken = SparseVector(width: 1)
        fileprivate let sent = SparseVector(width: 1)
        fileprivate let unsent = SparseVector(width: 1)

        /// For residuals of at most this many floats.
        init(floats: Int) { sorter = SparseSorter(elements: floats) }
    }

    /// `stored` must be all zeros, and must outlive this value.
    init(in stored: UnsafeMutablePointer<Float>) { unsafe self.stored = stored }

    /// Encodes v = `gradient` + `factor` times the residual, and keeps v - Q(v). Returns the number of bytes written.
    mutating func encode(
        _ gradient: SparseEntries, from first: Int, factor: Float, by codec: ListCodec, draw: CodecDraw,
        into bytes: inout MutableRawSpan, _ scratch: Scratch
    ) throws(CodecError) -> Int {
        scale *= Double(factor)
        if !Self.usableScales.contains(scale) { settle() }
        unsafe add(gradient.pairs, from: first)
        let keptCount = codec.keptCount ?? used.count
        take(keptCount, into: scratch.taken)
        unsafe scratch.sorter.sort(scratch.taken.entries, into: scratch.sent)
        let length = try unsafe codec.encode(scratch.sent.entries, from: 0, draw: draw, into: &bytes)
        scratch.taken.removeAll()
        try codec.decode(bytes.bytes.extracting(first: length), from: 0, scale: -1, appendingTo: scratch.taken)
        unsafe scratch.unsent.merge(scratch.sent.entries, scratch.taken.entries)
        unsafe add(scratch.unsent.entries.pairs, from: 0)
        if ranks.count > mostRanks { keepLargest(of: ranks.unordered.filter(isCurrent), forTaking: keptCount) }
        return length
    }

    /// Makes the stored floats the residual itself.
    mutating func settle() {
        for index in used { set(index, to: unsafe Float(scale) * stored[Int(index)]) }
        scale = 1
        // All ranks are outdated. The next `take` finds new ones.
        ranks = Heap()
        leastRank = .max
    }

    private mutating func add(_ list: UnsafeBufferPointer<Pair>, from first: Int) {
        let inverse = Float(1 / scale)
        let stored = unsafe stored
        for i in 0..<list.count { unsafe prefetchForWriting(stored + (Int(list[i].index) &- first)) }
        for i in 0..<list.count where unsafe list[i].value != 0 {
            let index = unsafe list[i].index &- UInt32(truncatingIfNeeded: first)
            let old = unsafe stored[Int(index)]
            if old.bitPattern == 0 { used.append(index) }
            let sum = unsafe Pair(index: index, value: old + inverse * list[i].value)
            set(index, to: sum.value)
            if sum.magnitudeRank >= leastRank && sum.value != 0 && sum.value != old { ranks.insert(sum.magnitudeRank) }
        }
    }

    @inline(__always) private func set(_ index: UInt32, to value: Float) {
        unsafe stored[Int(index)] = value == 0 ? -0.0 : value
    }

    @inline(__always) private func element(_ index: UInt32) -> Pair {
        unsafe Pair(index: index, value: stored[Int(index)])
    }

    @inline(__always) private func isCurrent(_ rank: UInt64) -> Bool {
        element(Pair.index(ofRank: rank)).magnitudeRank == rank
    }

    /// Moves up to `count` of the largest elements to `list`.
    private mutating func take(_ count: Int, into list: SparseVector) {
        let room = min(count, used.count)
        list.removeAll()
        let pairs = unsafe list.appendPairs(room)
        let scale = Float(scale)
        var taken = 0
        while taken < room {
            guard let rank = ranks.popMax() else {
                if leastRank == 0 { break }
                leastRank = 0
                keepLargest(of: used.map(element).filter { $0.value != 0 }.map(\.magnitudeRank), forTaking: count)
                continue
            }
            guard isCurrent(rank) else { continue }
            let pair = element(Pair.index(ofRank: rank))
            unsafe pairs[taken] = Pair(index: pair.index, value: scale * pair.value)
            set(pair.index, to: 0)
            taken &+= 1
        }
        list.removeLast(room &- taken)
    }

    /// Raises `leastRank` if there are many `candidates`, and puts the rest into the heap. It gets enough to take
    /// `count` for many steps, so that a search of all used floats is rare.
    private mutating func keepLargest(of candidates: [UInt64], forTaking count: Int) {
        let wanted = max(8 * count, used.count / 16, 64)
        if candidates.count > wanted {
            // The high bits of a rank are the float's exponent and the first three bits of its fraction.
            let lowBits: UInt64 = 52
            var counts = [Int](repeating: 0, count: 1 << (63 - lowBits))
            for rank in candidates { counts[Int(rank >> lowBits)] += 1 }
            var bin = counts.count
            var above = 0
            while above < wanted {
                bin -= 1
                above += counts[bin]
            }
            leastRank = max(leastRank, UInt64(bin) << lowBits)
        }
        ranks = Heap(candidates.filter { $0 >= leastRank })
        mostRanks = 3 * max(wanted, ranks.count)
    }
}
