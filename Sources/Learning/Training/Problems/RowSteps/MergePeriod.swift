// Decides how often replicas, the workers' copies of the model, are merged. Also estimates the curvature of the loss
// along each coordinate, which determines how much of a replica's change counts in a merge. The coordinator computes
// both from a sample of rows before a run.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform

/// The penalty (l2 / 2) norm(w)^2, spread over the rows so that each row's step applies a share of it. These are
/// implicit steps, which limits the penalty's effective curvature.
struct SpreadPenalty {
    let l2: Float
    let shares: SparsePenalty
    /// An approximate step size.
    let stepSize: Float

    /// The effective curvature of the penalty along feature j. `weight` is M / n_j, where n_j of the M rows have this
    /// feature. For a frequent feature, the result is about l2. For a rare one it is smaller, because a single step
    /// goes all the way to the penalty's optimum, and only one replica takes that step.
    func curvature(weight: Float) -> Float { l2 / (1 + stepSize * l2 * weight) }
}

/// Computes how many rows a replica may train on between two merges.
///
/// `MergeShares` damps each coordinate separately, so that N replicas do not move it N times too far. The period must
/// limit two effects that this damping misses:
///
/// - Drift along directions that combine many coordinates. Two replicas only oscillate until the steps get smaller. For
///   up to eight replicas on sparse rows, the period stays below 2,500 / (N^2 s) rows, where s is the step size times
///   the mean curvature of a row's loss. For dense rows, see the initialiser.
/// - Coordinates that nearly all rows have, above all an intercept. They adapt to the other replicas' changes within
///   1 / (gamma h) rows, for the step size gamma and their curvature h. So they get cheap extra merges that often.
///
/// With more than eight replicas, such periods would be too short. On sparse rows, merges are then damped by curvatures
/// that bound all directions: see `isStableAtAnyPeriod`.
final class MergePeriod: Sendable {
    /// The minimum number of rows between two merges, unless limiting the drift requires fewer. With fewer rows, a
    /// merge always costs more than the training before it.
    static let fewestRows = 8
    /// The number of merges per epoch if merging is cheap. Frequent merges let the replicas learn from each other.
    private static let mergesPerEpoch = 16
    /// Merges per epoch if merging is expensive. All replicas are merged at the end of an epoch in any case.
    private static let fewestMergesPerEpoch = 2
    /// The minimum number of merges in a run whose merges are stable at any period. Such merges are strongly damped, so
    /// fewer would slow convergence.
    private static let dampedMergesPerRun = 80
    /// The constant in the limit 2,500 / (N^2 s) above.
    private static let sparseDrift = 2_500.0
    private static let smallestDivisor = 1e-30
    /// Up to this many replicas on sparse rows, drift is controlled by a short period instead of by stronger damping.
    static let fewReplicas = 8
    /// The range for the number of nonzeros in the sample of rows. Within this range, the sample has about a sixteenth
    /// of all nonzeros.
    private static let sampledNonzeros = (1 << 18)...(1 << 21)

    /// The curvature along each coordinate, in the format of `MergeShares`.
    let curvatures: PageBuffer<UInt16>
    /// Whether the curvatures bound the curvature in any direction, so that merges may come late.
    let isStableAtAnyPeriod: Bool
    /// The coordinates that nearly all rows have, ascending.
    let common: [Int]
    /// The largest curvature along the common coordinates.
    private let commonCurvature: Double
    /// The largest sum of step sizes over a replica's rows between two merges.
    private let largestStepSum: Double
    /// The longest period in rows if merging is cheap, and if it is expensive.
    private let longestIfCheap: Int
    private let longestIfCostly: Int
    private let shortestPeriod: Int

    /// - Parameters:
    ///   - curvatures: the curvature of the mean loss along each coordinate, including the effect of coordinates that
    ///     change together with it.
    ///   - common: coordinates that nearly all rows have, ascending.
    ///   - mostSteps: the largest sum of step sizes over a replica's rows between two merges; nil if any period is
    ///     stable.
    ///   - leastRows: the fewest rows between two merges, even if `mostSteps` asks for fewer.
    ///   - rows: the smallest number of rows that a replica has per epoch.
    init(
        curvatures: borrowing PageBuffer<Float>, common: [Int], mostSteps: Double?, leastRows: Int = fewestRows,
        rows: Int
    ) throws(InputError) {
        let stored = try PageBuffer<UInt16>(count: curvatures.count)
        let from = unsafe curvatures.pointer
        let to = unsafe stored.pointer
        // Zeros are skipped, so that memory pages of features that no row has remain untouched.
        Blocks.forEach(of: curvatures.count) { block in
            for j in block where unsafe from[j] > 0 { unsafe to[j] = MergeShares.stored(curvature: from[j]) }
        }
        commonCurvature = common.reduce(0) { unsafe max($0, Double(from[$1])) }
        self.curvatures = stored
        self.common = common
        largestStepSum = mostSteps ?? .infinity
        isStableAtAnyPeriod = mostSteps == nil
        shortestPeriod = leastRows
        longestIfCheap = max(1, rows / Self.mergesPerEpoch)
        longestIfCostly = max(1, rows / Self.fewestMergesPerEpoch)
    }

    /// Computes the merge period for a linear model on sparse rows.
    ///
    /// - `outputs`: the number of predictions per row. Each feature has this many adjacent parameters, and the
    ///   intercept's come last.
    /// - `curvature`: an upper bound on the curvature of the loss.
    /// - `perOutput`: the mean curvature of the loss along a single prediction.
    /// - `penalty`: given if each row's step includes a share of the penalty.
    convenience init(
        _ data: SparseDataset, outputs: Int = 1, intercept: Bool, curvature: Float, perOutput: Float? = nil,
        penalty: SpreadPenalty? = nil, replicas: Int, rows: Int
    ) throws(InputError) {
        let features = data.featureCount + (intercept ? 1 : 0)
        let sums = try PageBuffer<Float>(count: features * outputs)
        let sampledRows = Self.sampledRowCount(of: data)
        let scale = (perOutput ?? curvature) / Float(max(1, sampledRows))
        let coupling = Self.coupling(replicas: replicas)
        let csr = unsafe data.rows
        let rowCount = data.rowCount
        let sumsPointer = unsafe sums.pointer
        @inline(__always) func nonzeros(_ i: Int) -> Range<Int> {
            let row = i * rowCount / sampledRows
            return unsafe csr.rowOffsets[row]..<csr.rowOffsets[row + 1]
        }
        /// Adds a nonzero of magnitude x to the curvature of its feature's first output. In the Hessian of the row,
        /// x^2 is the diagonal entry, and x (l1Norm - x) is the sum of the other magnitudes in the feature's column.
        @inline(__always) func add(_ x: Float, to feature: Int, l1Norm: Float) {
            unsafe sumsPointer[feature * outputs] += scale * (x * x + coupling * x * (l1Norm - x))
        }
        // The first pass computes the norms of the rows, and the curvature of the intercept.
        var squares = 0.0
        var l1Norms = [Float](repeating: intercept ? 1 : 0, count: sampledRows)
        for i in 0..<sampledRows {
            var l1Norm = l1Norms[i]
            for k in nonzeros(i) {
                let x = unsafe abs(csr.values[k])
                squares += Double(x * x)
                l1Norm += x
            }
            if coupling > 0 { l1Norms[i] = l1Norm }
            if intercept {
                squares += 1
                add(1, to: data.featureCount, l1Norm: l1Norms[i])
            }
        }
        // The second pass computes the curvatures of the features. For a wide model, that is slow because of cache
        // misses and page faults. So threads divide the features among them.
        let featuresPerThread =
            data.featureCount <= Blocks.usualLength
            ? Blocks.usualLength : data.featureCount / min(32, Blocks.threadCount) + 1
        Blocks.forEach(of: data.featureCount, length: featuresPerThread) { [l1Norms] block in
            for i in 0..<sampledRows {
                let all = nonzeros(i)
                var k = unsafe csr.firstNonzero(from: block.lowerBound, in: all)
                while k < all.upperBound, unsafe Int(csr.indices[k]) < block.upperBound {
                    unsafe add(abs(csr.values[k]), to: Int(csr.indices[k]), l1Norm: l1Norms[i])
                    k += 1
                }
            }
        }
        if let penalty {
            let weights = unsafe penalty.shares.weights.pointer
            Blocks.forEach(of: data.featureCount) { block in
                for j in block where unsafe weights[j] > 0 {
                    unsafe sums.pointer[j * outputs] += penalty.curvature(weight: weights[j])
                }
            }
        }
        if outputs > 1 {
            // All outputs of a feature have the curvature of its first.
            Blocks.forEach(of: features, length: max(1, Blocks.usualLength / outputs)) { block in
                for j in block where unsafe sums.pointer[j * outputs] > 0 {
                    unsafe (sums.pointer + j * outputs).update(repeating: sums.pointer[j * outputs], count: outputs)
                }
            }
        }
        withExtendedLifetime(data) {}
        let hasFewReplicas = replicas <= Self.fewReplicas
        let interceptFeature = intercept ? [data.featureCount] : []
        let common = hasFewReplicas ? data.commonFeatures + interceptFeature : []
        let rowCurvature = Double(curvature) * squares / Double(max(1, sampledRows))
        let stepSum = hasFewReplicas ? Self.mostSteps(replicas: replicas, rowCurvature: rowCurvature) : nil
        try self.init(
            curvatures: sums, common: common.flatMap { $0 * outputs..<($0 + 1) * outputs }, mostSteps: stepSum,
            rows: rows)
    }

    /// The number of rows from which the curvatures are estimated: at least 256, if the data has that many.
    private static func sampledRowCount(of data: SparseDataset) -> Int {
        let nonzeros = min(max(data.nonzeroCount / 16, sampledNonzeros.lowerBound), sampledNonzeros.upperBound)
        let nonzerosPerRow = max(1, data.nonzeroCount / max(1, data.rowCount))
        return min(data.rowCount, max(256, nonzeros / nonzerosPerRow))
    }

    /// The largest sum of step sizes between two merges, for sparse rows. `rowCurvature` is the mean curvature of a
    /// row's loss along the row's own step.
    static func mostSteps(replicas: Int, rowCurvature: Double) -> Double {
        replicas > 2 ? sparseDrift / (Double(replicas * replicas) * rowCurvature) : .infinity
    }

    /// The approximate period on sparse rows, for replicas with `rows` rows each. `stepShare` is the step size times
    /// the curvature of a row's loss.
    static func usualRows(replicas: Int, rows: Int, stepShare: Double) -> Double {
        // Passing `stepShare` as the curvature divides the sum of step sizes by the step size, which gives rows.
        let driftLimit = replicas > fewReplicas ? .infinity : mostSteps(replicas: replicas, rowCurvature: stepShare)
        return max(Double(fewestRows), min(Double(rows / mergesPerEpoch), driftLimit))
    }

    /// The weight with which the other coordinates of a row add to a coordinate's curvature. It grows from 0 for 2
    /// replicas to 0.1 for 8, and is 1 for more than 8. With weight 1, the resulting curvatures bound the curvature in
    /// any direction.
    private static func coupling(replicas: Int) -> Float { replicas > fewReplicas ? 1 : Float(replicas - 2) / 60 }

    /// The longest period in rows, for a step size of `stepSize` per row. `costlyRows` is the period below which
    /// merging costs more than it gains.
    func rows(stepSize: Double, costlyRows: Double = 0) -> Int {
        let costLimit = max(Double(longestIfCheap), min(costlyRows, Double(longestIfCostly)))
        let driftLimit = largestStepSum / max(Self.smallestDivisor, stepSize)
        return max(shortestPeriod, Int(min(driftLimit, costLimit)))
    }

    /// The number of rows after which a replica must be merged regardless of the cost, in a run of `epochs` epochs.
    func latestRows(epochs: Int) -> Int {
        guard isStableAtAnyPeriod else { return .max }
        let rowsPerRun = longestIfCheap.multiplied(by: Self.mergesPerEpoch).multiplied(by: epochs)
        return max(shortestPeriod, longestIfCheap, min(rowsPerRun / Self.dampedMergesPerRun, longestIfCostly))
    }

    /// The most rows between two merges of the common coordinates: three quarters of the 1 / (gamma h) above.
    func commonRows(stepSize: Double) -> Int {
        let adaptationLimit = 0.75 / max(Self.smallestDivisor, stepSize * commonCurvature)
        return max(Self.fewestRows, Int(min(adaptationLimit, Double(longestIfCheap))))
    }
}

extension SparseDataset {
    /// The features that occur in at least 90 percent of a sample of rows, in ascending order. At most 32 features are
    /// returned.
    var commonFeatures: [Int] {
        let count = min(rowCount, 512)
        var occurrences: [UInt32: Int] = [:]
        for i in 0..<count {
            let row = i * rowCount / count
            for k in unsafe rows.rowOffsets[row]..<rows.rowOffsets[row + 1] {
                unsafe occurrences[rows.indices[k], default: 0] += 1
            }
        }
        let common = occurrences.filter { 10 * $0.value >= 9 * count }.map { Int($0.key) }
        return Array(common.sorted().prefix(32))
    }
}

extension MergePeriod {
    /// The approximate number of floats in the sample of rows.
    private static let sampledFloats = 1 << 18

    /// The period for a model whose `outputs` predictions are linear in dense rows. The mean curvature of the loss
    /// along each prediction is `curvature`. The parameters are the weights of each output, one output after the other,
    /// then all intercepts. `l2` is the penalty on the weights, and `largestEigenvalue` is the largest eigenvalue of
    /// the mean of x x^T.
    ///
    /// All rows have a few directions in common, above all the direction of the mean row. Along these directions, each
    /// replica may go all the way to the optimum, although the curvature of no single coordinate shows this. Let h be
    /// the largest curvature in any direction, and R the rows between two merges. The sum of N replicas' changes grows
    /// from merge to merge unless N gamma h R < 2. Two replicas only oscillate. Up to R = 7.5 / (gamma h), this
    /// oscillation is no larger than the noise.
    convenience init(
        _ data: DenseDataset, outputs: Int, curvature: Float, l2: Float, largestEigenvalue: Double, replicas: Int,
        rows: Int
    ) throws(InputError) {
        // The last column is 1, for the intercept.
        let width = data.columnCount + 1
        let sampledRows = min(data.rowCount, max(16, Self.sampledFloats / width))
        let sample = try PageBuffer<Float>(count: sampledRows * width)
        for i in 0..<sampledRows {
            let row = unsafe sample.pointer + i * width
            unsafe data.copyRow(i * data.rowCount / sampledRows, into: row)
            unsafe row[width - 1] = 1
        }
        withExtendedLifetime(data) {}

        let curvatures = try PageBuffer<Float>(count: width * outputs)
        let ofOneOutput = try PageBuffer<Float>(count: width)
        let sums = unsafe ofOneOutput.pointer
        let target = unsafe curvatures.pointer
        let scale = curvature / Float(max(1, sampledRows))
        for i in 0..<sampledRows {
            let row = unsafe sample.pointer + i * width
            for j in 0..<width { unsafe sums[j] += scale * row[j] * row[j] }
        }
        for j in 0..<width - 1 { unsafe sums[j] += l2 }
        for k in 0..<outputs {
            unsafe (target + k * (width - 1)).update(from: sums, count: width - 1)
            unsafe target[outputs * (width - 1) + k] = sums[width - 1]
        }
        let largest = Double(curvature) * largestEigenvalue + Double(l2)
        let limitOnGammaHR: Double = replicas > 2 ? 2 / Double(replicas) : 7.5
        try self.init(
            curvatures: curvatures, common: [], mostSteps: limitOnGammaHR / max(Self.smallestDivisor, largest),
            leastRows: 1, rows: rows)
    }
}
