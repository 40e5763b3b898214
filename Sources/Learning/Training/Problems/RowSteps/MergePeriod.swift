// Decides how often replicas are merged. Also estimates the curvature of the loss along each coordinate, which
// determines how much of a replica's change counts in a merge. The coordinator computes both from a sample of rows
// before a run.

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
/// - Coordinates that nearly all rows have, above all an intercept. They adapt to the other replicas' changes within 1
///   / (gamma h) rows, where h is their curvature. So they get extra merges about that often, which cost little.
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
    /// Up to this many replicas on sparse rows, drift is controlled by a short period instead of by stronger damping.
    static let fewReplicas = 8
    /// The range for the number of nonzeros in the sample of rows. Within this range, the sample has about a sixteenth
    /// of all nonzeros.
    private static let nonzerosSeen = (1 << 18)...(1 << 21)

    /// The curvature along each coordinate, in the format of `MergeShares`.
    let curvatures: PageBuffer<UInt16>
    /// Whether the curvatures bound the curvature in any direction, so that merges may come late.
    let isStableAtAnyPeriod: Bool
    /// The coordinates that nearly all rows have, ascending.
    let common: [Int]
    /// The largest curvature along the common coordinates.
    private let commonCurvature: Double
    /// The largest sum of step sizes over a replica's rows between two merges.
    private let mostSteps: Double
    /// The longest period in rows if merging is cheap, and if it is expensive.
    private let mostRows: Int
    private let mostCostlyRows: Int
    private let leastRows: Int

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
        let halves = try PageBuffer<UInt16>(count: curvatures.count)
        let from = unsafe curvatures.pointer
        let to = unsafe halves.pointer
        // Zeros are skipped, so that memory pages of features that no row has remain untouched.
        Blocks.forEach(of: curvatures.count) { block in
            for j in block where unsafe from[j] > 0 { unsafe to[j] = MergeShares.stored(curvature: from[j]) }
        }
        commonCurvature = common.reduce(0) { unsafe max($0, Double(from[$1])) }
        self.curvatures = halves
        self.common = common
        self.mostSteps = mostSteps ?? .infinity
        isStableAtAnyPeriod = mostSteps == nil
        self.leastRows = leastRows
        mostRows = max(1, rows / Self.mergesPerEpoch)
        mostCostlyRows = max(1, rows / Self.fewestMergesPerEpoch)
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
        let wanted = min(max(data.nonzeroCount / 16, Self.nonzerosSeen.lowerBound), Self.nonzerosSeen.upperBound)
        let sampledRows = min(data.rowCount, max(256, wanted / max(1, data.nonzeroCount / max(1, data.rowCount))))
        let scale = (perOutput ?? curvature) / Float(max(1, sampledRows))
        let coupling = Self.coupling(replicas: replicas)
        let csr = unsafe data.rows
        let rowCount = data.rowCount
        let first = unsafe sums.pointer
        @inline(__always) func nonzeros(_ i: Int) -> Range<Int> {
            let row = i * rowCount / sampledRows
            return unsafe csr.rowOffsets[row]..<csr.rowOffsets[row + 1]
        }
        @inline(__always) func add(_ x: Float, to feature: Int, length: Float) {
            unsafe first[feature * outputs] += scale * (x * x + coupling * x * (length - x))
        }
        var squares = 0.0
        var lengths = [Float](repeating: intercept ? 1 : 0, count: sampledRows)
        for i in 0..<sampledRows {
            var length = lengths[i]
            for k in nonzeros(i) {
                let x = unsafe abs(csr.values[k])
                squares += Double(x * x)
                length += x
            }
            if coupling > 0 { lengths[i] = length }
            if intercept {
                squares += 1
                add(1, to: data.featureCount, length: lengths[i])
            }
        }
        // For a wide model, computing these sums is slow because of cache misses and page faults. So threads divide the
        // features among them.
        let width =
            data.featureCount <= Blocks.usualLength
            ? Blocks.usualLength : data.featureCount / min(32, Blocks.threadCount) + 1
        Blocks.forEach(of: data.featureCount, length: width) { [lengths] block in
            for i in 0..<sampledRows {
                let all = nonzeros(i)
                var k = unsafe csr.firstNonzero(from: block.lowerBound, in: all)
                while k < all.upperBound, unsafe Int(csr.indices[k]) < block.upperBound {
                    unsafe add(abs(csr.values[k]), to: Int(csr.indices[k]), length: lengths[i])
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
            Blocks.forEach(of: features, length: max(1, Blocks.usualLength / outputs)) { block in
                for j in block where unsafe sums.pointer[j * outputs] > 0 {
                    unsafe (sums.pointer + j * outputs).update(repeating: sums.pointer[j * outputs], count: outputs)
                }
            }
        }
        withExtendedLifetime(data) {}
        let isFew = replicas <= Self.fewReplicas
        let interceptFeature = intercept ? [data.featureCount] : []
        let common = isFew ? data.commonFeatures + interceptFeature : []
        let rowCurvature = Double(curvature) * squares / Double(max(1, sampledRows))
        try self.init(
            curvatures: sums, common: common.flatMap { $0 * outputs..<($0 + 1) * outputs },
            mostSteps: isFew ? Self.mostSteps(replicas: replicas, rowCurvature: rowCurvature) : nil, rows: rows)
    }

    /// The largest sum of step sizes between two merges, for sparse rows. `rowCurvature` is the mean curvature of a
    /// row's loss along the row's own step.
    static func mostSteps(replicas: Int, rowCurvature: Double) -> Double {
        replicas > 2 ? sparseDrift / (Double(replicas * replicas) * rowCurvature) : .infinity
    }

    /// The approximate period on sparse rows, for replicas with `rows` rows each. `stepShare` is the step size times
    /// the curvature of a row's loss.
    static func usualRows(replicas: Int, rows: Int, stepShare: Double) -> Double {
        let drift = replicas > fewReplicas ? .infinity : mostSteps(replicas: replicas, rowCurvature: stepShare)
        return max(Double(fewestRows), min(Double(rows / mergesPerEpoch), drift))
    }

    /// The weight with which the other coordinates of a row add to a coordinate's curvature. It grows from 0 for 2
    /// replicas to 0.1 for 8, and is 1 for more than 8. With weight 1, the resulting curvatures bound the curvature in
    /// any direction.
    private static func coupling(replicas: Int) -> Float { replicas > fewReplicas ? 1 : Float(replicas - 2) / 60 }

    /// The longest period in rows, for a step size of `stepSize` per row. `costlyRows` is the period below which
    /// merging costs more than it gains.
    func rows(stepSize: Double, costlyRows: Double = 0) -> Int {
        let most = max(Double(mostRows), min(costlyRows, Double(mostCostlyRows)))
        return max(leastRows, Int(min(mostSteps / max(1e-30, stepSize), most)))
    }

    /// The number of rows after which a replica must be merged regardless of the cost, in a run of `epochs` epochs.
    func latestRows(epochs: Int) -> Int {
        guard isStableAtAnyPeriod else { return .max }
        let spread = mostRows.multiplied(by: Self.mergesPerEpoch).multiplied(by: epochs) / Self.dampedMergesPerRun
        return max(leastRows, mostRows, min(spread, mostCostlyRows))
    }

    /// The most rows between two merges of the common coordinates.
    func commonRows(stepSize: Double) -> Int {
        max(Self.fewestRows, Int(min(0.75 / max(1e-30, stepSize * commonCurvature), Double(mostRows))))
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
        return occurrences.filter { 10 * $0.value >= 9 * count }.map { Int($0.key) }.sorted().prefix(32).map(\.self)
    }
}

extension MergePeriod {
    /// The approximate number of floats in the sample of rows.
    private static let floatsSeen = 1 << 18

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
        let sampledRows = min(data.rowCount, max(16, Self.floatsSeen / width))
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
        try self.init(
            curvatures: curvatures, common: [],
            mostSteps: (replicas > 2 ? 2 / Double(replicas) : 7.5) / max(1e-30, largest), leastRows: 1, rows: rows)
    }
}
