// Describes the users and items of ratings as features, which hogwild's layout `frequent` needs. All workers share one
// instance.

internal import DataRows
internal import Kernels
internal import Losses
internal import Platform

/// The features of a matrix factorisation: first all users, then all items. Each has K factors in one table, and a bias
/// in the other.
struct RatingFeatures: CopiedFeatures {
    let shape: MatrixFactorisation
    let data: RatingsDataset

    var tables: FeatureTables { FeatureTables(features: shape.users + shape.items, widths: [shape.factors, 1]) }
    /// The largest curvature of the loss along the factors, and the curvature along a bias.
    ///
    /// Along a user's factors, the curvature is the squared norm of the item's K factors, and vice versa. That is about
    /// sigma, the standard deviation of the ratings. If the ratings have a low rank, all items' factors point the same
    /// way. That direction then has the whole curvature sigma, not its mean sigma / K.
    var curvatures: [Float] { [shape.deviation, shape.scale].map { $0 + Float(shape.l2) } }
    /// 0, since each rating's loss includes its penalty.
    var penaltyCurvature: Float { 0 }

    func append(row: Int, to entries: inout [FeatureEntry]) {
        let rating = unsafe data.rows[row]
        entries.append(FeatureEntry(feature: rating.user, value: 1))
        entries.append(FeatureEntry(feature: UInt32(shape.users) + rating.item, value: 1))
    }

    var intercept: UInt32? { nil }

    func name(of features: ClosedRange<UInt32>) -> String {
        let first = Int(features.lowerBound)
        let name = first < shape.users ? "user \(data.users[first])" : "item \(data.items[first - shape.users])"
        return features.count == 1 ? name : "\(name) and the next \(features.count - 1)"
    }

    func renamedRows(for wide: FeatureTables) throws(InputError) -> any RenamedRows { try Renamed(self, wide) }

    /// The ratings with remapped indices. The indices refer to an enlarged factorisation, whose extra items hold the
    /// workers' copies. Copies of users are stored as items, too, because users and items share their tables.
    @safe private final class Renamed: RenamedRows {
        private let data: RatingsDataset
        private let shape: MatrixFactorisation
        private let ratings: PageBuffer<Rating>

        init(_ source: RatingFeatures, _ wide: FeatureTables) throws(InputError) {
            let old = source.shape
            data = source.data
            // `scaled` multiplies the penalty by the scale again.
            shape = try MatrixFactorisation(
                users: old.users, items: wide.features - old.users, factors: old.factors, mean: old.mean,
                deviation: old.deviation, l2: old.l2 / Double(old.scale)
            ).scaled(to: old.scale)
            ratings = try PageBuffer(count: source.data.rowCount, hugePages: true)
        }

        func rename(_ rows: Range<Int>, with names: FeatureNames) {
            let from = unsafe data.rows
            let users = UInt32(shape.users)
            for row in rows {
                let old = unsafe from[row]
                unsafe ratings.pointer[row] = Rating(
                    user: names[old.user], item: names[users + old.item] - users, value: old.value)
            }
        }

        func prefetch(_ row: Int, later: Int) {
            unsafe prefetchForReading(data.rows + row)
            unsafe prefetchForWriting(ratings.pointer + row)
        }

        func step(of worker: SharedWorker, on model: SharedParameters, with names: FeatureNames) -> ProblemStep {
            unsafe .rating(RatingRowStep(shape, ratings.pointer, count: ratings.count, on: model.pointer, for: worker))
        }
    }
}
