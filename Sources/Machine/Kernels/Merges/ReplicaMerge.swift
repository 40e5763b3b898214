// Merges a replica's changes into the common copy of a model. The thread that performs the merge runs these functions.
//
// Let t be the common copy, w the replica and b the replica after its last merge. Merging computes x = t + a (w - b),
// with the share a from `MergeShares`, and then sets t = w = b = x. Unless a function says otherwise, no other thread
// may use t and b meanwhile.

internal import CPlatformShims
public import Synchronization

/// The number of floats in a cache line. `LineMerge` merges whole cache lines.
@inlinable package var lineFloats: Int { 16 }

/// The factors, called shares, by which a replica's changes are multiplied before they are added to the common copy of
/// N replicas. Each coordinate has its own share.
///
/// Along a coordinate of curvature h, a replica covers the fraction 1 - exp(-z) of the way to the optimum, where z is h
/// times the sum of the step sizes of its rows. A single worker with the rows of all replicas would cover 1 - exp(-N
/// z), but the sum of N changes goes up to N times too far. So each change is multiplied by (1 - exp(-N z)) / (N (1 -
/// exp(-z))). This share is about 1 if the replicas have hardly moved, and 1/N if each has reached the optimum.
///
/// The code uses the approximation 1/N + (1 - 1/N) / (1 + y + y^2 / 2) with y = N z / 2. It has the same value and
/// slope at 0, and the same limit. A y below 2^-8 counts as 0, so that the changes are then added exactly.
@safe package struct MergeShares {
    /// The curvature h of each coordinate, as the upper 16 bits of a float.
    private(set) var curvatures: UnsafePointer<UInt16>
    /// 1/N and 1 - 1/N.
    private let least: Float
    private let rest: Float
    /// The factor that turns a curvature h into y.
    private let pace: Float
    /// The curvature of the penalty. `pace` multiplies the whole curvature h by `MeasuredCurvature.ratio`, but that
    /// ratio applies only to the loss. So `penaltyPace` undoes the multiplication for the penalty's part of h.
    private let penalty: Float
    private let penaltyPace: Float

    /// The y below which the share is 1.
    private static var smallest: Float { 0x1p-8 }

    /// `steps` is the sum of the step sizes of a replica's rows since its last merge. `measured` corrects `curvatures`
    /// by the curvature that was measured during the run.
    package init(curvatures: UnsafePointer<UInt16>, replicas: Int, steps: Float, measured: MeasuredCurvature) {
        unsafe self.curvatures = unsafe curvatures
        least = 1 / Float(max(1, replicas))
        rest = 1 - least
        let assumed = steps * Float(replicas) / 2
        pace = measured.ratio * assumed
        penalty = measured.penalty
        penaltyPace = (1 - measured.ratio) * assumed
    }

    /// Converts a curvature to the 16-bit format of `curvatures`.
    package static func stored(curvature: Float) -> UInt16 { UInt16(curvature.bitPattern >> 16) }

    /// The shares of the coordinates from `first` on.
    @inline(__always) package func from(_ first: Int) -> MergeShares {
        var shares = self
        unsafe shares.curvatures += first
        return shares
    }

    /// The share for a direction in which the objective has this curvature.
    @inline(__always) func share(curvature: Float) -> Float {
        let excess = (-Self.smallest).addingProduct(min(curvature, penalty), penaltyPace).addingProduct(curvature, pace)
        return excess > 0 ? least + rest / Float(1).addingProduct(Float(1).addingProduct(excess, 0.5), excess) : 1
    }

    /// The shares of the eight coordinates from `index` on. A share stays 1 until y exceeds `slack`.
    @inline(__always) func eight(_ index: Int, slack: Float = smallest) -> SIMD8<Float> {
        let curvature = unsafe relaxed_float_of_halves8(curvatures + index)
        // Uses only vectors: if scalars are mixed in, the compiler rearranges the lanes at every step.
        let one = SIMD8<Float>(repeating: 1)
        let most = SIMD8(repeating: penalty)
        let fixed = relaxed_fma8(
            relaxed_where_above8(curvature, most, most, curvature), SIMD8(repeating: penaltyPace),
            SIMD8(repeating: -slack))
        let excess = relaxed_fma8(curvature, SIMD8(repeating: pace), fixed)
        let divisor = relaxed_fma8(relaxed_fma8(excess, SIMD8(repeating: 0.5), one), excess, one)
        return relaxed_where_above8(
            excess, SIMD8(repeating: 0), SIMD8(repeating: least) + SIMD8(repeating: rest) / divisor, one)
    }

    /// The merged value x of one coordinate. If the share is 1 and no other replica has changed the coordinate, x is
    /// exactly the replica's value.
    @inline(__always) func merged(_ total: Float, _ own: Float, _ base: Float, _ index: Int) -> Float {
        let share = unsafe share(curvature: Float(bitPattern: UInt32(curvatures[index]) &<< 16))
        return share == 1 && total == base ? own : total.addingProduct(share, own - base)
    }

    /// The merged values x of eight coordinates.
    @inline(__always) func merged(
        _ total: SIMD8<Float>, _ own: SIMD8<Float>, _ base: SIMD8<Float>, _ index: Int
    ) -> SIMD8<Float> {
        let share = eight(index)
        let sum = relaxed_fma8(share, own - base, total)
        return relaxed_where_equal8(share, SIMD8(repeating: 1), relaxed_where_equal8(total, base, own, sum), sum)
    }
}

/// How the curvature measured on some rows differs from the curvature that was assumed before the run.
package struct MeasuredCurvature: Sendable {
    /// The measured curvature of the loss, divided by the assumed one.
    package var ratio: Float
    /// The curvature of the penalty, which never changes.
    package let penalty: Float

    package init(ratio: Float = 1, penalty: Float = 0) {
        self.ratio = ratio
        self.penalty = penalty
    }
}

/// Merges `count` floats of a replica that no other thread uses meanwhile.
package func mergeChanges(
    into total: UnsafeMutablePointer<Float>, from own: UnsafeMutablePointer<Float>,
    since base: UnsafeMutablePointer<Float>, count: Int, shares: MergeShares
) {
    let t = UnsafeMutableRawPointer(total)
    let w = UnsafeMutableRawPointer(own)
    let b = UnsafeMutableRawPointer(base)
    var i = 0
    while i &+ 16 <= count {
        // Another core was the last to write the common copy. Prefetching it for writing saves a second transfer of
        // each cache line.
        unsafe relaxed_prefetch_for_writing(t + (4 &* i &+ 1_024))
        unsafe mergeEight(t, w, b, i, shares)
        unsafe mergeEight(t, w, b, i &+ 8, shares)
        i &+= 16
    }
    while i < count {
        let x = unsafe shares.merged(total[i], own[i], base[i], i)
        unsafe total[i] = x
        unsafe own[i] = x
        unsafe base[i] = x
        i &+= 1
    }
}

@inline(__always)
private func mergeEight(
    _ t: UnsafeMutableRawPointer, _ w: UnsafeMutableRawPointer, _ b: UnsafeMutableRawPointer, _ i: Int,
    _ shares: MergeShares
) {
    let at = 4 &* i
    let x = unsafe shares.merged(
        (t + at).loadUnaligned(as: SIMD8<Float>.self), (w + at).loadUnaligned(as: SIMD8<Float>.self),
        (b + at).loadUnaligned(as: SIMD8<Float>.self), i)
    unsafe (t + at).storeBytes(of: x, as: SIMD8<Float>.self)
    unsafe (w + at).storeBytes(of: x, as: SIMD8<Float>.self)
    unsafe (b + at).storeBytes(of: x, as: SIMD8<Float>.self)
}

/// Merges `count` floats of a replica while several workers continue to change the replica. Uses relaxed atomics, as
/// for every model that threads share.
///
/// A worker may change a coordinate between this function's load and its store. The store then overwrites the worker's
/// change. Workers that share a model lose updates in the same way.
///
/// To lose fewer updates, the function skips the store if the merged value equals the loaded one. A concurrent change
/// is then merged next time. The two values differ only if another replica has changed the coordinate, or if the share
/// is below 1.
package func mergeSharedChanges(
    into total: UnsafeMutablePointer<Float>, from own: ParameterPointer, since base: UnsafeMutablePointer<Float>,
    count: Int, shares: MergeShares
) {
    for i in 0..<count {
        let w = unsafe own[i].load(ordering: .relaxed)
        let x = unsafe shares.merged(total[i], w, base[i], i)
        if x.bitPattern != w.bitPattern { unsafe own[i].store(x, ordering: .relaxed) }
        unsafe total[i] = x
        unsafe base[i] = x
    }
}

/// Copies `count` floats, a multiple of 8, that other threads may change, to two vectors of the calling thread.
package func copyShared(
    _ source: ParameterPointer, to first: UnsafeMutablePointer<Float>, and second: UnsafeMutablePointer<Float>,
    count: Int
) {
    for i in stride(from: 0, to: count, by: 8) {
        let x = unsafe relaxed_load8(source + i)
        unsafe PlainAccess.storeEight(x, atomics(first + i))
        unsafe PlainAccess.storeEight(x, atomics(second + i))
    }
}

/// One byte for each cache line of a replica. It is not 0 if the line has changed since the last merge.
@usableFromInline package typealias LineMarks = UnsafeMutablePointer<Atomic<UInt8>>

/// Marks the cache lines of some coordinates. The release pairs with the acquire in `LineMerge.merge`, so that the
/// merge sees what was written to these lines before.
@inlinable @inline(__always)
package func markLines(_ marks: LineMarks, _ indices: UnsafePointer<UInt32>, _ count: Int) {
    for k in 0..<count { unsafe marks[Int(indices[k] &>> 4)].store(1, ordering: .releasing) }
}

/// Merges a replica into a common copy line by line, skipping the cache lines that neither side has changed.
@safe package struct LineMerge {
    let total: UnsafeMutablePointer<Float>
    let own: ParameterPointer
    let base: UnsafeMutablePointer<Float>
    let marks: LineMarks
    /// The version in which each line of the common copy last changed.
    let stamps: UnsafeMutablePointer<UInt32>
    /// Whether workers continue to change the replica during the merge.
    let isShared: Bool
    let shares: MergeShares

    package init(
        into total: UnsafeMutablePointer<Float>, from own: ParameterPointer, since base: UnsafeMutablePointer<Float>,
        marks: LineMarks, stamps: UnsafeMutablePointer<UInt32>, isShared: Bool, shares: MergeShares
    ) {
        unsafe self.total = unsafe total
        unsafe self.own = unsafe own
        unsafe self.base = unsafe base
        unsafe self.marks = unsafe marks
        unsafe self.stamps = unsafe stamps
        self.isShared = isShared
        self.shares = shares
    }

    /// Merges each cache line in `lines` that is marked, or that has changed in the common copy since version `seen`.
    /// Returns the number of merged lines.
    ///
    /// The ends of `lines` are multiples of 8. Marked lines are stamped with `version`.
    package func merge(_ lines: Range<Int>, seen: UInt32, version: UInt32) -> Int {
        var count = 0
        var first = lines.lowerBound
        while first < lines.upperBound {
            // Checks eight lines at a time, because most have not changed.
            let word = unsafe UnsafeMutableRawPointer(marks + first).assumingMemoryBound(to: Atomic<UInt64>.self)
                .pointee.load(ordering: .relaxed)
            let newest = unsafe UnsafeRawPointer(stamps + first).loadUnaligned(as: SIMD8<UInt32>.self)
            if word != 0 || any(newest .> seen) {
                for line in first..<first &+ 8 { count &+= merge(line: line, seen: seen, version: version) }
            }
            first &+= 8
        }
        return count
    }

    @inline(__always) private func merge(line: Int, seen: UInt32, version: UInt32) -> Int {
        // The acquire pairs with the release in `markLines` and makes visible what was written before the mark. Lines
        // that are marked later wait for the next merge.
        let isMarked = unsafe marks[line].load(ordering: .acquiring) != 0
        guard unsafe isMarked || stamps[line] > seen else { return 0 }
        if isMarked {
            if isShared {
                _ = unsafe marks[line].exchange(0, ordering: .acquiring)
            } else {
                unsafe marks[line].store(0, ordering: .relaxed)
            }
            unsafe stamps[line] = version
        }
        let at = line &* lineFloats
        if isShared {
            unsafe mergeSharedChanges(
                into: total + at, from: own + at, since: base + at, count: lineFloats, shares: shares.from(at))
        } else {
            // Atomic<Float> has the layout of a Float.
            let plain = unsafe UnsafeMutableRawPointer(own + at).assumingMemoryBound(to: Float.self)
            unsafe mergeChanges(
                into: total + at, from: plain, since: base + at, count: lineFloats, shares: shares.from(at))
        }
        return 1
    }
}
