// Describes the features of sparse rows for hogwild's layout `frequent`, in which each worker trains on its own copy of
// the frequent features' parameters. All workers share one instance.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform

/// The features of a model whose K predictions are linear in sparse rows. The intercept is the last feature.
@safe struct LinearFeatures: CopiedFeatures {
    /// Creates a worker's step on `model`. `penaltyWeights` are those of `SparsePenalty`.
    typealias Step =
        @Sendable (
            _ worker: SharedWorker, _ rows: CSRRows, _ interceptIndex: Int, _ model: ParameterPointer,
            _ penaltyWeights: UnsafePointer<Float>?
        ) -> ProblemStep

    let data: SparseDataset
    let outputs: Int
    let hasIntercept: Bool
    /// The second derivative of a row's loss along one prediction.
    let curvature: Float
    let penaltyCurvature: Float
    /// How the penalty is divided among the rows; nil without a penalty.
    let penalty: @Sendable () throws(InputError) -> SparsePenalty?
    let step: Step

    var curvatures: [Float] { [curvature] }
    var tables: FeatureTables { FeatureTables(features: data.featureCount + (hasIntercept ? 1 : 0), widths: [outputs]) }

    func append(row: Int, to entries: inout [FeatureEntry]) {
        data.append(row: row, to: &entries)
        if hasIntercept { entries.append(FeatureEntry(feature: UInt32(data.featureCount), value: 1)) }
    }

    var intercept: UInt32? { hasIntercept ? UInt32(data.featureCount) : nil }

    func name(of features: ClosedRange<UInt32>) -> String { data.name(of: features) }

    func renamedRows(for wide: FeatureTables) throws(InputError) -> any RenamedRows { try Renamed(self, wide) }

    /// The rows with remapped feature indices, for a `wide` model that also holds the workers' copies. `names` maps a
    /// frequent feature to one worker's copy. The values and labels are shared with the original data.
    @safe private final class Renamed: RenamedRows {
        private let source: LinearFeatures
        private let rows: CSRRows
        private let indices: PageBuffer<UInt32>
        private let penalty: SparsePenalty?
        /// The weights of `penalty` at the remapped indices; empty without a penalty.
        private let weights: PageBuffer<Float>

        init(_ source: LinearFeatures, _ wide: FeatureTables) throws(InputError) {
            self.source = source
            unsafe rows = source.data.rows
            indices = try PageBuffer(count: source.data.nonzeroCount, hugePages: true)
            let penalty = try source.penalty()
            self.penalty = penalty
            weights = try PageBuffer(count: penalty == nil ? 0 : wide.features)
        }

        func rename(_ range: Range<Int>, with names: FeatureNames) {
            let from = unsafe rows.indices
            let to = unsafe indices.pointer
            for k in unsafe rows.rowOffsets[range.lowerBound]..<rows.rowOffsets[range.upperBound] {
                unsafe to[k] = names[from[k]]
            }
        }

        func prefetch(_ row: Int, later: Int) {
            unsafe prefetchForReading(rows.rowOffsets + later)
            // The beginning and the end of the row.
            for boundary in row...row + 1 {
                unsafe prefetchForReading(rows.indices + rows.rowOffsets[boundary])
                unsafe prefetchForWriting(indices.pointer + rows.rowOffsets[boundary])
            }
        }

        func step(of worker: SharedWorker, on model: SharedParameters, with names: FeatureNames) -> ProblemStep {
            let features = source.data.featureCount
            if let penalty {
                // Worker 0 copies the penalty weights of all features. Each worker then adds the weights for its own
                // copies of the frequent features.
                if worker.rank == 0 { unsafe weights.pointer.update(from: penalty.weights.pointer, count: features) }
                for feature in unsafe names.frequent where feature < features {
                    unsafe weights.pointer[Int(names[feature])] = penalty.weights.pointer[Int(feature)]
                }
            }
            let renamed = unsafe CSRRows(
                rowOffsets: rows.rowOffsets, indices: indices.pointer, values: rows.values, labels: rows.labels,
                rowCount: rows.rowCount)
            let interceptIndex = unsafe source.hasIntercept ? Int(names[UInt32(features)]) : features
            return unsafe source.step(
                worker, renamed, interceptIndex, model.pointer, penalty == nil ? nil : weights.pointer)
        }
    }
}

extension SparseDataset {
    func append(row: Int, to entries: inout [FeatureEntry]) {
        let rows = unsafe rows
        for k in unsafe rows.rowOffsets[row]..<rows.rowOffsets[row + 1] {
            unsafe entries.append(FeatureEntry(feature: rows.indices[k], value: rows.values[k]))
        }
    }

    /// A name for some features, with the numbers that they have in the file.
    func name(of features: ClosedRange<UInt32>) -> String {
        let first = Int(features.lowerBound) + (countsFromZero ? 0 : 1)
        return features.count == 1 ? "feature \(first)" : "features \(first)-\(first + features.count - 1)"
    }
}
