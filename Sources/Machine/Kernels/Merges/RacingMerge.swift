// Merges a worker's copy of the frequent features without a lock. The worker's thread runs this code.

internal import CPlatformShims

/// Merges a worker's changes into a common copy while other threads do the same. If two threads merge the same cache
/// line at once, the changes of one thread are lost, as in a shared model. `MergeLocks` makes that rare.
///
/// The merge damps the change: it multiplies each coordinate's change by its share (see `MergeShares`), at most 1.
///
/// The direction of the mean data row is an exception. An error common to all rows, such as too high a click rate,
/// moves the model in that direction. If this move were damped per coordinate, rare features would take over the work
/// of the intercept, and stay wrong. So the whole move is multiplied by a single share s.
///
/// Let u be the unit vector of the mean row, Q = 1 - u u^T, and S the diagonal matrix of the coordinates' shares. The
/// merge adds (s u u^T + Q S Q) times the change. This matrix is symmetric and positive definite.
@safe package struct RacingMerge {
    /// Changes are not damped until y = N * curvature * (sum of the step sizes) / 2 exceeds this value.
    ///
    /// The features' curvatures are upper bounds, and mostly far too high. So changes are damped only if one merge by
    /// every worker could reach the optimum. These merges then overshoot by at most about 25%, which is still stable.
    private static let slack: Float = 0.5

    /// The worker's copy, and that copy as it was after the last merge. Their difference is the change.
    private let own: UnsafeMutablePointer<Float>
    private let base: UnsafeMutablePointer<Float>
    /// u, and the curvature along it.
    private let direction: UnsafePointer<Float>
    private let curvature: Float
    private let count: Int
    private let width: Int
    /// The number of floats in a stripe. A stripe is the parameters of eight features, so it fills whole SIMD vectors.
    /// Float i of a stripe belongs to output i % `width`.
    private let stripe: Int
    /// Two dot products with the mean row's direction u, for each output: with the worker's change, and with the
    /// correction that the per-coordinate damping makes. Each has the length of a stripe.
    private let changeAlongU: UnsafeMutablePointer<Float>
    private let dampingAlongU: UnsafeMutablePointer<Float>

    /// The number of floats that `scratch` needs if each feature has `width` parameters.
    package static func scratchCount(width: Int) -> Int { 16 * width }

    /// Prepares to merge `count` floats, a multiple of 16. Each feature has `width` adjacent floats.
    ///
    /// - `direction`: for each float, the entry of u for its feature.
    /// - `curvature`: the assumed curvature along u.
    package init(
        from own: UnsafeMutablePointer<Float>, since base: UnsafeMutablePointer<Float>, count: Int, width: Int,
        direction: UnsafePointer<Float>, curvature: Float, scratch: UnsafeMutablePointer<Float>
    ) {
        unsafe self.own = own
        unsafe self.base = base
        unsafe self.direction = direction
        self.count = count
        self.width = width
        self.curvature = curvature
        stripe = min(count, 8 * width)
        unsafe changeAlongU = scratch
        unsafe dampingAlongU = scratch + 8 * width
    }

    /// Adds the damped changes to `total`, and then sets the worker's copy and its base to the new values of `total`.
    package func merge(into total: ParameterPointer, shares: MergeShares, turns: MergeLocks? = nil) {
        let own = unsafe own
        let base = unsafe base
        let direction = unsafe direction
        let changeAlongU = unsafe changeAlongU
        let count = count
        let stripe = stripe
        unsafe project(into: changeAlongU) { i, _ in unsafe eight(own, i) - eight(base, i) }
        // For the change c, this pass overwrites `own` with c + (S - 1) Q c. The damping is computed as a correction,
        // so that an undamped change is added without rounding errors.
        unsafe project(into: dampingAlongU) { i, lane in
            let change = unsafe eight(own, i) - eight(base, i)
            let orthogonalChange = unsafe change - eight(changeAlongU, lane) * eight(direction, i)
            let damping = (shares.eight(i, slack: Self.slack) - SIMD8(repeating: 1)) * orthogonalChange
            unsafe PlainAccess.storeEight(change + damping, atomics(own + i))
            return damping
        }
        // What remains is a multiple of u: it scales the change along u by s, and cancels the damping's part along u.
        let share = shares.share(curvature: curvature)
        let correctionAlongU = unsafe changeAlongU
        for k in 0..<stripe { unsafe correctionAlongU[k] = (share - 1) * changeAlongU[k] - dampingAlongU[k] }

        var lane = 0
        /// The final change of the eight floats from `i` on. It advances `lane`, so the calls must be in order of `i`.
        @inline(__always) func nextChange(_ i: Int) -> SIMD8<Float> {
            defer { lane = lane &+ 8 == stripe ? 0 : lane &+ 8 }
            return unsafe relaxed_fma8(eight(correctionAlongU, lane), eight(direction, i), eight(own, i))
        }
        let prefetchFloats = 8 * lineFloats
        let chunkFloats = turns == nil ? count : MergeLocks.chunkFloats
        for first in stride(from: 0, to: count, by: chunkFloats) {
            let end = min(count, first + chunkFloats)
            let holdsLock = turns?.enter(first) == true
            for i in stride(from: first, to: min(first + prefetchFloats, end), by: lineFloats) {
                unsafe prefetchForWriting(total + i)
            }
            for i in stride(from: first, to: end, by: lineFloats) {
                // Prefetch for writing. Another core then hardly ever takes the cache line between our load and our
                // store.
                if i &+ prefetchFloats < end { unsafe prefetchForWriting(total + i + prefetchFloats) }
                let j = i &+ 8
                var low = nextChange(i)
                var high = nextChange(j)
                unsafe low += relaxed_load8(total + i)
                unsafe high += relaxed_load8(total + j)
                unsafe relaxed_store8(total + i, low)
                unsafe relaxed_store8(total + j, high)
                unsafe PlainAccess.storeEight(low, atomics(own + i))
                unsafe PlainAccess.storeEight(high, atomics(own + j))
                unsafe PlainAccess.storeEight(low, atomics(base + i))
                unsafe PlainAccess.storeEight(high, atomics(base + j))
            }
            if holdsLock { turns?.leave(first) }
        }
    }

    /// Computes the dot product of u and `vector` for each output, and writes it to all lanes of that output.
    @inline(__always)
    private func project(into lanes: UnsafeMutablePointer<Float>, _ vector: (_ i: Int, _ lane: Int) -> SIMD8<Float>) {
        let direction = unsafe direction
        let count = count
        let stripe = stripe
        for lane in stride(from: 0, to: stripe, by: 8) {
            var sum = SIMD8<Float>()
            var i = lane
            while i < count {
                sum = unsafe relaxed_fma8(vector(i, lane), eight(direction, i), sum)
                i &+= stripe
            }
            unsafe PlainAccess.storeEight(sum, atomics(lanes + lane))
        }
        // Sums the lanes of each output into its first lane, and then copies that sum to its other lanes.
        for lane in (width..<stripe).reversed() { unsafe lanes[lane &- width] += lanes[lane] }
        for lane in width..<stripe { unsafe lanes[lane] = lanes[lane &- width] }
    }
}
