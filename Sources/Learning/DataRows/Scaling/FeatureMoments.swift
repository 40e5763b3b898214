// Sums up the values of each feature of sparse rows. The coordinator calls it before a run.

package import Platform

/// The count and the sums of a feature's nonzero values, from which its mean and variance follow.
package struct FeatureMoments {
    package let feature: UInt32
    /// The feature's first value. It is subtracted before summing, so that large values such as time stamps lose no
    /// precision.
    fileprivate let origin: Double
    package fileprivate(set) var count = 0
    /// The sums of value - `origin`, and of its square.
    fileprivate var sum = 0.0
    fileprivate var squares = 0.0

    /// Whether all nonzero values are 1.
    package var isIndicator: Bool { origin == 1 && squares == 0 }
    /// The root mean square of the nonzero values.
    package var size: Double { (nonzeroVariance + nonzeroMean * nonzeroMean).squareRoot() }
    private var nonzeroMean: Double { origin + sum / Double(count) }
    private var nonzeroVariance: Double { max(0, squares - sum * sum / Double(count)) / Double(count) }

    /// The mean over `rows` rows, zeros included.
    package func mean(rows: Int) -> Double { nonzeroMean * Double(count) / Double(rows) }

    /// The standard deviation, zeros included; nil if all rows have the same value.
    package func deviation(rows: Int) -> Double? {
        let share = Double(count) / Double(rows)
        // The variance of a mixture: the variance within the nonzeros, plus that between them and the zeros.
        let variance = share * (nonzeroVariance + (1 - share) * nonzeroMean * nonzeroMean)
        return variance > 0 ? variance.squareRoot() : nil
    }

    /// The moments of all features that have a nonzero value, in ascending order of feature.
    package static func all(of data: SparseDataset) throws(InputError) -> [FeatureMoments] {
        let tiles = NonzeroTiles(data)
        let features = data.featureCount
        // The tiles are summed in parallel. Each is a range of features within a range of rows, which is called a band.
        // `table` has an entry for each band and feature. The entry is 0 until the feature is seen, and then 1 + its
        // index in the tile's `moments`.
        let table = try PageBuffer<UInt32>(count: tiles.bands * features)
        let byTile = unsafe tiles.map { tile in
            let places = unsafe table.pointer + tile.band * features
            var moments: [FeatureMoments] = []
            unsafe tile.visit { feature, value in
                if value == 0 { return }
                if unsafe places[feature] == 0 {
                    moments.append(FeatureMoments(feature: UInt32(feature), origin: Double(value)))
                    unsafe places[feature] = UInt32(moments.count)
                }
                unsafe moments[Int(places[feature]) - 1].add(Double(value))
            }
            return unsafe tile.features.compactMap { unsafe places[$0] == 0 ? nil : moments[Int(places[$0]) - 1] }
        }
        if tiles.bands == 1 { return Blocks.concatenated(byTile) }
        var joined = [FeatureMoments?](repeating: nil, count: features)
        for later in byTile.joined() {
            joined[Int(later.feature)] = joined[Int(later.feature)]?.joined(with: later) ?? later
        }
        return joined.compactMap(\.self)
    }

    /// The moments over every `step`th row, in no particular order, and the number of these rows. Meant for small
    /// samples.
    static func sample(of data: SparseDataset, every step: Int) -> ([FeatureMoments], rows: Int) {
        var byFeature: [UInt32: FeatureMoments] = [:]
        for row in stride(from: 0, to: data.rowCount, by: step) {
            for (feature, value) in data.features(ofRow: row) where value != 0 {
                byFeature[feature, default: FeatureMoments(feature: feature, origin: Double(value))].add(Double(value))
            }
        }
        return (Array(byFeature.values), (data.rowCount + step - 1) / step)
    }

    /// The moments of both sets of values. Each distance d of `later` becomes d + shift from this origin.
    private func joined(with later: FeatureMoments) -> FeatureMoments {
        let shift = later.origin - origin
        var both = self
        both.count += later.count
        both.sum += later.sum + Double(later.count) * shift
        both.squares += later.squares + shift * (2 * later.sum + Double(later.count) * shift)
        return both
    }

    private mutating func add(_ value: Double) {
        let distance = value - origin
        count = count + 1
        sum = sum + distance
        squares = squares + distance * distance
    }
}
