// Defines the interface of problems whose rows each have few of many features. All workers share one instance.

internal import Kernels
internal import Platform

/// Describes the features of sparse rows. The intercept counts as a feature of every row. For ratings, the features are
/// the users and the items.
protocol SparseFeatures: Sendable {
    var tables: FeatureTables { get }

    /// Appends the features of a row.
    func append(row: Int, to entries: inout [FeatureEntry])
    /// The feature that is the intercept; nil if there is none.
    var intercept: UInt32? { get }
    /// A name for a range of features in messages, such as `features 1-16` or `item 7`. The range must not include the
    /// intercept.
    func name(of features: ClosedRange<UInt32>) -> String
    /// Allocates the workers' private state for hogwild's layout `frequent`, in which they share only rare features.
    func makeCopies(_ setup: FrequentSetup) throws(InputError) -> any ModelCopies
}

/// The features of a model whose workers can train on their own copies of the frequent ones. Merges are damped.
protocol CopiedFeatures: SparseFeatures {
    /// For each table, the second derivative of a row's loss along one parameter, for features of size 1.
    var curvatures: [Float] { get }
    /// The curvature that the penalty adds along each parameter.
    var penaltyCurvature: Float { get }
    /// Allocates a copy of the rows for the wide model, whose tables `wide` include the workers' copies of the frequent
    /// features.
    func renamedRows(for wide: FeatureTables) throws(InputError) -> any RenamedRows
}

extension CopiedFeatures {
    func makeCopies(_ setup: FrequentSetup) throws(InputError) -> any ModelCopies {
        try FrequentCopies(of: self, setup)
    }

    /// The curvature of the mean loss along a parameter in `table`, for one of `FrequentFeatures.weights`.
    func curvature(in table: Int, weight: Float) -> Float { curvatures[table] * weight + penaltyCurvature }
}

/// What the layout `frequent` of one run needs.
struct FrequentSetup {
    let frequent: FrequentFeatures
    let model: SharedParameters
    let workers: Int
    let period: FrequentPeriod
    /// Whether workers merge one at a time.
    let takesTurns: Bool
    let recordsDelay: Bool
}

/// A feature of a row, and the value that the row has for it.
struct FeatureEntry {
    let feature: UInt32
    let value: Float
}

/// The layout of a model's parameters: a sequence of tables, each with one entry for every feature.
struct FeatureTables: Equatable {
    var features: Int
    /// The number of floats in an entry of each table.
    let widths: [Int]

    /// The number of parameters of one feature.
    var width: Int { widths.reduce(0, +) }
    /// The number of cache lines that a step changes for one feature.
    var lines: Int { widths.reduce(0) { $0 + ($1 + lineFloats - 1) / lineFloats } }

    /// The index of the first parameter that `feature` has in a table.
    func start(of feature: Int, in table: Int) -> Int {
        features * widths[..<table].reduce(0, +) + feature * widths[table]
    }
}

/// Maps features to their numbers for one worker. Frequent features map to the worker's own copy, and the others keep
/// their numbers.
@unsafe struct FeatureNames {
    let frequent: [UInt32]
    /// For each feature, its position in `frequent` plus 1; 0 for the others.
    let places: UnsafePointer<UInt32>
    /// The new number of the first frequent feature.
    let first: UInt32

    @inline(__always) subscript(feature: UInt32) -> UInt32 {
        let place = unsafe places[Int(feature)]
        return unsafe place == 0 ? feature : first &+ place &- 1
    }
}

/// A copy of a problem's rows, in which the rows of each worker use that worker's `FeatureNames`.
protocol RenamedRows: Sendable {
    /// Writes some rows of one worker. Workers may call it at the same time, each for its own rows.
    func rename(_ rows: Range<Int>, with names: FeatureNames)
    /// Prefetches what `rename` needs for `row`, and the position of a row that comes later.
    func prefetch(_ row: Int, later: Int)
    /// The step of `worker` along its rows, valid while these rows and `model` exist.
    func step(of worker: SharedWorker, on model: SharedParameters, with names: FeatureNames) -> ProblemStep
}
