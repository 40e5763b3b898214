// Summarises how firmly some rows determine the weights of a linear model, in two numbers for each feature.

package import DataRows
package import Platform

/// The curvature of the summed loss of some rows, as if their features were uncorrelated.
///
/// All rows of a file and all outputs share one factor c, the mean second derivative of the loss. If an output's
/// weights change by dw and its intercept by db, the loss grows by about
///
///     (total * (db + dot(sums, dw) / total)^2 + sum over j of scatter(at: j) * dw[j]^2) / 2.
package struct FeatureCurvature: Sendable, Equatable {
    /// The sum of c over the rows; above 0.
    package let total: Double
    /// The features that occur in the rows, in ascending order.
    package var features: [UInt32]
    /// For each of these features, the sums of c x and of c x^2 over the rows, where x is the feature's value.
    package private(set) var sums, squares: [Float]

    package init(total: Double, features: [UInt32], sums: [Float], squares: [Float]) {
        self.total = total
        self.features = features
        self.sums = sums
        self.squares = squares
    }

    /// The curvature of sparse rows for c = 1.
    package init(of rows: SparseDataset) throws(InputError) {
        let moments = try FeatureMoments.all(of: rows)
        // `mean(rows: 1)` is the sum of a feature's values, and `size` is the root mean square of its nonzeros.
        self.init(
            total: Double(rows.rowCount), features: moments.map(\.feature),
            sums: moments.map { Float($0.mean(rows: 1)) },
            squares: moments.map { Float(Double($0.count) * $0.size * $0.size) })
    }

    /// The sum of c (x - mean)^2 for the feature at `place` in `features`.
    package func scatter(at place: Int) -> Double {
        max(0, Double(squares[place]) - Double(sums[place]) * Double(sums[place]) / total)
    }

    /// Whether this curvature suits a model with `count` features.
    package func isValid(featureCount count: Int) -> Bool {
        guard total > 0, total.isFinite, sums.count == features.count, squares.count == features.count else {
            return false
        }
        let areAscending = zip(features, features.dropFirst()).allSatisfy { $0 < $1 }
        return areAscending && features.allSatisfy { $0 < count } && [sums, squares].joined().allSatisfy(\.isFinite)
    }

    /// The curvature if each row counted `factor` times.
    package func scaled(by factor: Double) -> FeatureCurvature {
        FeatureCurvature(
            total: factor * total, features: features, sums: sums.map { Float(factor * Double($0)) },
            squares: squares.map { Float(factor * Double($0)) })
    }

    /// The curvature of these rows and of `other` rows together.
    package func adding(_ other: FeatureCurvature) -> FeatureCurvature {
        var both = FeatureCurvature(total: total + other.total, features: [], sums: [], squares: [])
        // Merge the two sorted lists of features. An exhausted list yields `.max`, which is above every feature.
        var own = 0
        var theirs = 0
        while own < features.count || theirs < other.features.count {
            let ownFeature = own < features.count ? features[own] : .max
            let theirFeature = theirs < other.features.count ? other.features[theirs] : .max
            var sum: Float = 0
            var square: Float = 0
            if ownFeature <= theirFeature {
                sum += sums[own]
                square += squares[own]
                own += 1
            }
            if theirFeature <= ownFeature {
                sum += other.sums[theirs]
                square += other.squares[theirs]
                theirs += 1
            }
            both.features.append(min(ownFeature, theirFeature))
            both.sums.append(sum)
            both.squares.append(square)
        }
        return both
    }

    /// Adapts the sums to rescaled features. The old value of each feature in `changes` is `shift` + `stretch` times
    /// the new one.
    package mutating func rescale(_ changes: [Int: (shift: Double, stretch: Double)]) {
        if changes.isEmpty { return }
        for (place, feature) in features.enumerated() {
            guard let (shift, stretch) = changes[Int(feature)] else { continue }
            // A shift moves the mean, and leaves the scatter around the mean as it is.
            let sum = Double(sums[place]) - shift * total
            let square = scatter(at: place) + sum * sum / total
            sums[place] = Float(sum / stretch)
            squares[place] = Float(square / (stretch * stretch))
        }
    }
}
