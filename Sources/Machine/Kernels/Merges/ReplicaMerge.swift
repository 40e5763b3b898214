// Merges a replica's changes into the common copy of a model. The thread that performs the merge runs these functions.
//
// `total` is the common copy, `own` is the replica, and `base` is the replica as it was after its last merge. Merging
// computes x = total + share * (own - base), with the share from `MergeShares`, and then sets all three to x. Unless a
// function says otherwise, no other thread may use `total` and `base` meanwhile.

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
    private let leastShare: Float
    private let shareRange: Float
    /// y = h * `yPerCurvature` + min(h, `penalty`) * `yPerPenalty`.
    ///
    /// The first factor includes `MeasuredCurvature.ratio`. That ratio applies only to the loss, so the second term
    /// undoes it for the part of h that comes from the penalty.
    private let yPerCurvature: Float
    private let penalty: Float
    private let yPerPenalty: Float

    /// The y below which the share is 1.
    private static var negligibleY: Float { 0x1p-8 }

    /// `steps` is the sum of the step sizes of a replica's rows since its last merge. `measured` corrects `curvatures`
    /// by the curvature that was measured during the run.
    package init(curvatures: UnsafePointer<UInt16>, replicas: Int, steps: Float, measured: MeasuredCurvature) {
        unsafe self.curvatures = unsafe curvatures
        leastShare = 1 / Float(max(1, replicas))
        shareRange = 1 - leastShare
        let yPerAssumedCurvature = steps * Float(replicas) / 2
        yPerCurvature = measured.ratio * yPerAssumedCurvature
        penalty = measured.penalty
        yPerPenalty = (1 - measured.ratio) * yPerAssumedCurvature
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
        // By how much y exceeds `negligibleY`. It takes the place of y in the approximation.
        let excess = (-Self.negligibleY).addingProduct(min(curvature, penalty), yPerPenalty)
            .addingProduct(curvature, yPerCurvature)
        guard excess > 0 else { return 1 }
        let divisor = Float(1).addingProduct(Float(1).addingProduct(excess, 0.5), excess)
        return leastShare + shareRange / divisor
    }

    /// The shares of the eight coordinates from `index` on. A share stays 1 until y exceeds `slack`.
    ///
    /// This is `share(curvature:)` for vectors. `relaxed_where_above8(a, b, c, d)` is `a > b ? c : d` in each lane.
    @inline(__always) func eight(_ index: Int, slack: Float = negligibleY) -> SIMD8<Float> {
        let curvature = unsafe relaxed_float_of_halves8(curvatures + index)
        // Uses only vectors: if scalars are mixed in, the compiler rearranges the lanes at every step.
        let one = SIMD8<Float>(repeating: 1)
        let penalties = SIMD8(repeating: penalty)
        let penaltyPart = relaxed_where_above8(curvature, penalties, penalties, curvature)
        let offset = relaxed_fma8(penaltyPart, SIMD8(repeating: yPerPenalty), SIMD8(repeating: -slack))
        let excess = relaxed_fma8(curvature, SIMD8(repeating: yPerCurvature), offset)
        let divisor = relaxed_fma8(relaxed_fma8(excess, SIMD8(repeating: 0.5), one), excess, one)
        return relaxed_where_above8(
            excess, SIMD8(repeating: 0), SIMD8(repeating: leastShare) + SIMD8(repeating: shareRange) / divisor, one)
    }

    /// The merged value x of one coordinate. If the share is 1 and no other replica has changed the coordinate, x is
    /// exactly the replica's value.
    @inline(__always) func merged(_ total: Float, _ own: Float, _ base: Float, _ index: Int) -> Float {
        let share = unsafe share(curvature: Float(bitPattern: UInt32(curvatures[index]) &<< 16))
        return share == 1 && total == base ? own : total.addingProduct(share, own - base)
    }

    /// The same for eight coordinates. `relaxed_where_equal8(a, b, c, d)` is `a == b ? c : d` in each lane.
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
    let totalBytes = UnsafeMutableRawPointer(total)
    let ownBytes = UnsafeMutableRawPointer(own)
    let baseBytes = UnsafeMutableRawPointer(base)
    var i = 0
    while i &+ 16 <= count {
        // Another core was the last to write the common copy. Prefetching it for writing, 1,024 bytes ahead, saves a
        // second transfer of each cache line.
        unsafe relaxed_prefetch_for_writing(totalBytes + (4 &* i &+ 1_024))
        unsafe mergeEight(totalBytes, ownBytes, baseBytes, i, shares)
        unsafe mergeEight(totalBytes, ownBytes, baseBytes, i &+ 8, shares)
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
    _ total: UnsafeMutableRawPointer, _ own: UnsafeMutableRawPointer, _ base: UnsafeMutableRawPointer, _ i: Int,
    _ shares: MergeShares
) {
    let offset = 4 &* i
    let x = unsafe shares.merged(
        (total + offset).loadUnaligned(as: SIMD8<Float>.self), (own + offset).loadUnaligned(as: SIMD8<Float>.self),
        (base + offset).loadUnaligned(as: SIMD8<Float>.self), i)
    unsafe (total + offset).storeBytes(of: x, as: SIMD8<Float>.self)
    unsafe (own + offset).storeBytes(of: x, as: SIMD8<Float>.self)
    unsafe (base + offset).storeBytes(of: x, as: SIMD8<Float>.self)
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
        let loaded = unsafe own[i].load(ordering: .relaxed)
        let x = unsafe shares.merged(total[i], loaded, base[i], i)
        if x.bitPattern != loaded.bitPattern { unsafe own[i].store(x, ordering: .relaxed) }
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
/// merge sees what was written to these lines before. The shift divides by `lineFloats`.
@inlinable @inline(__always)
package func markLines(_ marks: LineMarks, _ indices: UnsafePointer<UInt32>, _ count: Int) {
    for k in 0..<count { unsafe marks[Int(indices[k] &>> 4)].store(1, ordering: .releasing) }
}

/// Merges a replica into a common copy line by line, skipping the cache lines that neither side has changed. `marks`
/// records the replica's changes, and `stamps` those of the common copy.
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
            let eightMarks = unsafe UnsafeMutableRawPointer(marks + first).assumingMemoryBound(to: Atomic<UInt64>.self)
                .pointee.load(ordering: .relaxed)
            let eightStamps = unsafe UnsafeRawPointer(stamps + first).loadUnaligned(as: SIMD8<UInt32>.self)
            if eightMarks != 0 || any(eightStamps .> seen) {
                for line in first..<first &+ 8 { count &+= merge(line: line, seen: seen, version: version) }
            }
            first &+= 8
        }
        return count
    }

    /// Returns 1 if it has merged the line, and 0 if neither side has changed it.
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
        let start = line &* lineFloats
        if isShared {
            unsafe mergeSharedChanges(
                into: total + start, from: own + start, since: base + start, count: lineFloats,
                shares: shares.from(start))
        } else {
            // Atomic<Float> has the layout of a Float.
            let plain = unsafe UnsafeMutableRawPointer(own + start).assumingMemoryBound(to: Float.self)
            unsafe mergeChanges(
                into: total + start, from: plain, since: base + start, count: lineFloats, shares: shares.from(start))
        }
        return 1
    }
}
