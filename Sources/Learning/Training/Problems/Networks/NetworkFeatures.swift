// Describes the features of a network on sparse rows, as hogwild's layout `frequent` needs them. All workers share one
// instance.

internal import DataRows
internal import Losses
internal import Platform

/// The features of the first layer's table, each with `width` parameters. The other parameters, the dense part, are cut
/// into groups of `width`. These count as further features, which every row has.
struct NetworkFeatures: SparseFeatures {
    let problem: SparseNetworkProblem

    var tables: FeatureTables {
        FeatureTables(features: problem.parameterCount / problem.network.width, widths: [problem.network.width])
    }

    var intercept: UInt32? { nil }

    func append(row: Int, to entries: inout [FeatureEntry]) {
        problem.train.append(row: row, to: &entries)
        let denseFeatures = problem.network.features..<problem.parameterCount / problem.network.width
        // Workers sum all changes of the dense part anyway. So a sample of rows needs only its first features.
        for feature in denseFeatures.prefix(256) {
            entries.append(FeatureEntry(feature: UInt32(feature), value: 1))
        }
    }

    func name(of features: ClosedRange<UInt32>) -> String {
        features.upperBound < problem.network.features ? problem.train.name(of: features) : "the dense part"
    }

    func makeCopies(_ setup: FrequentSetup) throws(InputError) -> any ModelCopies {
        try SummedChanges(of: problem, setup)
    }
}
