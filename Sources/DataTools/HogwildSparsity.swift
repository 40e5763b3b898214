// Computes the three measures of sparsity of the Hogwild paper. The main thread uses this code.

import Datasets
import Reporting

/// The sparsity measures Omega, Delta and rho of Niu et al. 2011, equation 2.6. The intercept is left out, because all
/// rows share it, which would make Delta and rho equal 1.
struct HogwildSparsity: Encodable {
    /// The most features in a row.
    let omega: Int
    /// The share of the rows that have the most frequent feature.
    let delta: Double
    /// The largest share of the rows that any one row overlaps. Two rows overlap if they have a feature in common, and
    /// a row overlaps itself.
    let rho: Double
    /// The number of rows from which `rho` is estimated.
    let sampledRows: Int

    private static let mostRows = 2_048
    private static let mostNonzeros = 1 << 18

    init(_ dataset: SparseDataset, _ profile: DatasetProfile) {
        let affordable = Self.mostNonzeros / (profile.nonzeroCount / profile.rowCount + 1)
        let count = min(profile.rowCount, Self.mostRows, max(64, affordable))
        let rows = unsafe dataset.rows
        let sample = (0..<count).map { place in
            let row = place * profile.rowCount / count
            return unsafe (rows.rowOffsets[row]..<rows.rowOffsets[row + 1]).map { unsafe rows.indices[$0] }
        }
        withExtendedLifetime(dataset) {}
        omega = profile.mostNonzeros
        delta = Double(profile.features.first?.rows ?? 0) / Double(profile.rowCount)
        // Scale the number of overlapping rows up from the sample to the whole data set.
        let others = Double(Self.mostNeighbours(in: sample)) * Double(profile.rowCount - 1) / Double(max(1, count - 1))
        // rho is at least delta, because all rows with the most frequent feature overlap each other.
        rho = omega == 0 ? 0 : max(delta, (1 + others) / Double(profile.rowCount))
        sampledRows = count
    }

    /// The features of a rating are its user and its item. All ratings are counted, and a pair that is rated twice counts twice.
    init(_ dataset: RatingsDataset) {
        let (counts, rows) = (dataset.counts, dataset.rowCount)
        let most = (0..<rows).reduce(0) { most, row in
            max(most, counts.users[Int(dataset[row].user)] + counts.items[Int(dataset[row].item)] - 1)
        }
        omega = 2
        delta = Double(max(counts.users.max() ?? 0, counts.items.max() ?? 0)) / Double(rows)
        rho = min(1, Double(most) / Double(rows))
        sampledRows = rows
    }

    /// The largest number of other rows with which any one row shares a feature.
    private static func mostNeighbours(in rows: [[UInt32]]) -> Int {
        // One bit for each row of the sample.
        typealias RowSet = SIMD32<UInt64>
        var rowsOfFeature: [UInt32: RowSet] = [:]
        for (row, features) in rows.enumerated() {
            for feature in features { rowsOfFeature[feature, default: .zero][row / 64] |= 1 << UInt64(row % 64) }
        }
        return rows.reduce(0) { most, features in
            let met = features.reduce(RowSet.zero) { $0 | rowsOfFeature[$1, default: .zero] }
            return max(most, Int(met.nonzeroBitCount.wrappedSum()) - 1)
        }
    }

    /// The lines of `relaxed data info`.
    var lines: [(String, String)] {
        let values = "Omega \(omega), Delta \(Quantity.plain(delta, digits: 3)), rho \(Quantity.plain(rho, digits: 3))"
        return [("Hogwild paper", "\(values) (rho from \(Quantity.grouped(sampledRows)) rows)")]
    }
}
