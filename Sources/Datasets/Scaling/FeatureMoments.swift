// Sums up the values of each feature of sparse rows. The coordinator calls it before a run.

internal import Platform

/// The sums of a feature's values other than 0.
struct FeatureMoments {
    let feature: UInt32
    /// The first value. Sums of distances from it keep their digits, even for time stamps.
    fileprivate let origin: Double
    fileprivate(set) var count = 0
    fileprivate var sum = 0.0
    fileprivate var squares = 0.0

    var isIndicator: Bool { origin == 1 && squares == 0 }
    /// The root of the mean square of the values other than 0.
    var size: Double { (ownVariance + ownMean * ownMean).squareRoot() }
    private var ownMean: Double { origin + sum / Double(count) }
    private var ownVariance: Double { max(0, squares - sum * sum / Double(count)) / Double(count) }

    func mean(rows: Int) -> Double { ownMean * Double(count) / Double(rows) }

    /// The standard deviation, zeros included; nil if all rows have the same value.
    func deviation(rows: Int) -> Double? {
        let share = Double(count) / Double(rows)
        let variance = share * (ownVariance + (1 - share) * ownMean * ownMean)
        return variance > 0 ? variance.squareRoot() : nil
    }

    /// The features that have a value other than 0, ascending.
    static func all(of data: SparseDataset) throws(InputError) -> [FeatureMoments] {
        let (tiles, features) = (NonzeroTiles(data), data.featureCount)
        // For each band and feature, its place in the moments of its tile plus 1.
        let table = try PageBuffer<UInt32>(count: tiles.bands * features)
        let found = unsafe tiles.map { tile in
            let places = unsafe table.pointer + tile.band * features
            var own: [FeatureMoments] = []
            unsafe tile.visit { feature, value in
                if value == 0 { return }
                if unsafe places[feature] == 0 {
                    own.append(FeatureMoments(feature: UInt32(feature), origin: Double(value)))
                    unsafe places[feature] = UInt32(own.count)
                }
                unsafe own[Int(places[feature]) - 1].add(Double(value))
            }
            own.sort { $0.feature < $1.feature }
            return own
        }
        if tiles.bands == 1 { return Array(found.joined()) }
        var joined = [FeatureMoments?](repeating: nil, count: features)
        for later in found.joined() {
            joined[Int(later.feature)] = joined[Int(later.feature)]?.joined(with: later) ?? later
        }
        return joined.compactMap(\.self)
    }

    /// The features of every `step`th row in any order, and the number of these rows. For small samples.
    static func sample(of data: SparseDataset, every step: Int) -> ([FeatureMoments], rows: Int) {
        var found: [UInt32: FeatureMoments] = [:]
        for row in stride(from: 0, to: data.rowCount, by: step) {
            for (feature, value) in data.features(ofRow: row) where value != 0 {
                found[feature, default: FeatureMoments(feature: feature, origin: Double(value))].add(Double(value))
            }
        }
        return (Array(found.values), (data.rowCount + step - 1) / step)
    }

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
