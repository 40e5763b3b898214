// Sums up the values of each feature of sparse rows. One thread does this before a run.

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

    /// The features of every `step`th row in the order in which they occur, and the number of these rows.
    static func all(of data: SparseDataset, every step: Int = 1) throws(InputError) -> ([FeatureMoments], rows: Int) {
        // For each feature, its place in `all` plus 1.
        let places = try PageBuffer<UInt32>(count: data.featureCount)
        let rows = unsafe data.rows
        var all: [FeatureMoments] = []
        for row in stride(from: 0, to: data.rowCount, by: step) {
            for k in unsafe rows.rowOffsets[row]..<rows.rowOffsets[row + 1] {
                let (feature, value) = unsafe (rows.indices[k], Double(rows.values[k]))
                if value == 0 { continue }
                if unsafe places.pointer[Int(feature)] == 0 {
                    all.append(FeatureMoments(feature: feature, origin: value))
                    unsafe places.pointer[Int(feature)] = UInt32(all.count)
                }
                unsafe all[Int(places.pointer[Int(feature)]) - 1].add(value)
            }
        }
        return (all, (data.rowCount + step - 1) / step)
    }

    private mutating func add(_ value: Double) {
        let distance = value - origin
        (count, sum, squares) = (count + 1, sum + distance, squares + distance * distance)
    }
}
