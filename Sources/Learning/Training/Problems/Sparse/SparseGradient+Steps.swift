// Moves a model along a sparse gradient. The thread that may write the model runs this code.

internal import Kernels
internal import Synchronization

/// The L2 penalty, spread over the rows that have each feature: see `SparsePenalty`.
@unsafe struct RowPenalty {
    /// M / n_j for each feature j that n_j of the M rows have.
    var shares: UnsafePointer<Float>
    let l2: Float
    /// The state of the random rounding in plain steps.
    var dither: UnsafeMutablePointer<UInt64>
}

extension SparseGradient {
    /// x -= stepSize g. With a `penalty`, each row also takes the implicit step along its share, as in Hogwild.
    ///
    /// `isShared` says whether other threads use x meanwhile.
    func descend(_ x: ParameterPointer, _ stepSize: Float, isShared: Bool = false, penalty: RowPenalty? = nil) {
        let size = stepSize / divisor
        let width = width
        // Each case has its own loop, which asks no further questions.
        if width > 1 {
            unsafe forEachProduct { unsafe $0.descend(x, size, factors: $1, width: width, isShared: isShared, penalty) }
        } else if let penalty = unsafe penalty {
            unsafe forEachProduct { unsafe $0.descend(x, size, factor: $1.pointee, penalty) }
        } else {
            unsafe forEachProduct { unsafe $0.descend(x, size, factor: $1.pointee, nil) }
        }
        unsafe forEachRun { unsafe $0.descend(x, size, along: $1, isShared: isShared) }
    }

    /// The same for the parameters in `range` only. Parameter j is at `x[j]`.
    func descend(_ x: ParameterPointer, _ stepSize: Float, in range: Range<Int>, penalty: RowPenalty?) {
        let size = stepSize / divisor
        let features = range.lowerBound / width..<(range.upperBound + width - 1) / width
        unsafe forEachProduct { wholeRow, factors in
            let row = unsafe wholeRow.part(in: features)
            if width == 1 { return unsafe row.descend(x, size, factor: factors.pointee, penalty) }
            // The range may cut a feature. So each part of a feature counts as a model with only feature 0.
            unsafe withUnsafePointer(to: UInt32(0)) { zero in
                for k in unsafe 0..<row.count {
                    let feature = unsafe Int(row.indices[k])
                    let part = ParameterRun(first: feature * width, count: width).clamped(to: range)
                    var ownPenalty = unsafe penalty
                    unsafe ownPenalty?.shares += feature
                    unsafe SparseRow(indices: zero, values: row.values + k, count: 1).descend(
                        x + part.first, size, factors: factors + (part.first - feature * width), width: part.count,
                        isShared: false, ownPenalty)
                }
            }
        }
        unsafe forEachRun { run, values in
            let part = run.clamped(to: range)
            if part.count > 0 {
                unsafe part.descend(x, size, along: values + (part.first - run.first), isShared: false)
            }
        }
    }
}

// On a linear model, these steps have the bits of `LinearStep.apply`. So a replay reproduces a run of `RowLink`.

extension SparseRow {
    @inline(__always) fileprivate func descend(
        _ x: ParameterPointer, _ size: Float, factor: Float, _ penalty: RowPenalty?
    ) {
        guard let penalty = unsafe penalty else {
            return unsafe sparseAdd(x, indices, values, count, scale: -size * factor)
        }
        unsafe sparseAddDecaying(
            x, indices, values, count, scale: -size * factor, decay: size * penalty.l2, weights: penalty.shares,
            dither: penalty.dither)
    }

    @inline(__always) fileprivate func descend(
        _ x: ParameterPointer, _ size: Float, factors: UnsafePointer<Float>, width: Int, isShared: Bool,
        _ penalty: RowPenalty?
    ) {
        guard let penalty = unsafe penalty else {
            return unsafe addClassSteps(
                factors, scale: -size, to: x, isShared: isShared, indices, values, count, classes: width)
        }
        unsafe addDecayingClassSteps(
            factors, scale: -size, to: x, isShared: isShared, indices, values, count, classes: width,
            decay: size * penalty.l2, weights: penalty.shares, dither: penalty.dither)
    }
}

extension ParameterRun {
    /// x -= size * values, at the run's parameters.
    @inline(__always)
    func descend(_ x: ParameterPointer, _ size: Float, along values: UnsafePointer<Float>, isShared: Bool) {
        if count == 1 { return unsafe addProduct(-size * values.pointee, 1, to: x + first) }
        // A call would take longer than the few parameters of a feature.
        guard count > 64 else {
            return unsafe addMultiple(-size, of: parameterPointer(values), to: x + first, count: count)
        }
        unsafe addNonzeroSteps(values, scale: -size, to: x + first, isShared: isShared, count: count)
    }
}

/// target += factor * source, for a few floats. Other threads may use both meanwhile.
@inline(__always) func addMultiple(
    _ factor: Float, of source: ParameterPointer, to target: ParameterPointer, count: Int
) {
    var k = 0
    while k &+ 8 <= count {
        let sums = unsafe loadEight(shared: target + k).addingProduct(factor, loadEight(shared: source + k))
        unsafe storeEight(sums, shared: target + k)
        k &+= 8
    }
    while k < count {
        // Relaxed, like every access to a shared model.
        unsafe addProduct(factor, source[k].load(ordering: .relaxed), to: target + k)
        k &+= 1
    }
}
