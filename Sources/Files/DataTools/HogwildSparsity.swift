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
    /// The number of rows from which `rho` is estimated. The estimate is too high if overlaps are rare.
    let sampledRows: Int

    /// The limits of the sample for `rho`. The `RowSet` in `mostNeighbours` has room for 2,048 rows.
    private static let mostSampledRows = 2_048
    private static let leastSampledRows = 64
    private static let sampledNonzerosBudget = 1 << 18

    init(_ dataset: SparseDataset, _ profile: DatasetProfile) {
        let nonzerosPerRow = profile.nonzeroCount / profile.rowCount + 1
        let affordableRows = max(Self.leastSampledRows, Self.sampledNonzerosBudget / nonzerosPerRow)
        let count = min(profile.rowCount, Self.mostSampledRows, affordableRows)
        let rows = unsafe dataset.rows
        // The nonzeros of `count` evenly spaced rows, each as `feature << 32 | sampleRow`.
        var sample: [UInt64] = []
        for sampleRow in 0..<count {
            let row = sampleRow * profile.rowCount / count
            for k in unsafe rows.rowOffsets[row]..<rows.rowOffsets[row + 1] {
                sample.append(unsafe UInt64(rows.indices[k]) << 32 | UInt64(sampleRow))
            }
        }
        sample.sort()
        withExtendedLifetime(dataset) {}
        omega = profile.mostNonzeros
        delta = Double(profile.features.first?.rows ?? 0) / Double(profile.rowCount)
        // Scale the number of overlapping rows up from the sample to the whole data set.
        let neighbours = Self.mostNeighbours(in: sample, rowCount: count)
        let others = Double(neighbours) * Double(profile.rowCount - 1) / Double(max(1, count - 1))
        // rho is at least delta, because all rows with the most frequent feature overlap each other.
        rho = omega == 0 ? 0 : max(delta, (1 + others) / Double(profile.rowCount))
        sampledRows = count
    }

    /// The features of a rating are its user and its item. All ratings are counted, and a pair that is rated twice
    /// counts twice.
    init(_ dataset: RatingsDataset) {
        let counts = dataset.counts
        let rows = dataset.rowCount
        // A rating overlaps all ratings of its user and of its item. It is among both, so 1 is subtracted.
        let mostOverlaps = (0..<rows).reduce(0) { most, row in
            max(most, counts.users[Int(dataset[row].user)] + counts.items[Int(dataset[row].item)] - 1)
        }
        omega = 2
        delta = Double(max(counts.users.max() ?? 0, counts.items.max() ?? 0)) / Double(rows)
        rho = min(1, Double(mostOverlaps) / Double(rows))
        sampledRows = rows
    }

    /// The largest number of other rows with which any one row shares a feature.
    ///
    /// `nonzeros` are sorted, and each has its feature in the upper 32 bits and its row in the lower ones. So the
    /// memory needed does not depend on the number of features.
    private static func mostNeighbours(in nonzeros: [UInt64], rowCount: Int) -> Int {
        // One bit for each row of the sample.
        typealias RowSet = SIMD32<UInt64>
        var overlapping = [RowSet](repeating: .zero, count: rowCount)
        var start = 0
        // Each iteration handles the nonzeros of one feature, `start..<end`.
        while start < nonzeros.count {
            var end = start + 1
            while end < nonzeros.count && nonzeros[end] >> 32 == nonzeros[start] >> 32 { end += 1 }
            if end - start > 1 {
                let rows = nonzeros[start..<end].map { Int(UInt32(truncatingIfNeeded: $0)) }
                var sharing = RowSet.zero
                for row in rows { sharing[row / 64] |= 1 << UInt64(row % 64) }
                for row in rows { overlapping[row] |= sharing }
            }
            start = end
        }
        // A row's set includes the row itself.
        return overlapping.reduce(0) { max($0, Int($1.nonzeroBitCount.wrappedSum()) - 1) }
    }

    /// The lines of `relaxed data info`.
    var lines: [(String, String)] {
        let values = "Omega \(omega), Delta \(Quantity.plain(delta, digits: 3)), rho \(Quantity.plain(rho, digits: 3))"
        return [("Hogwild paper", "\(values) (rho from \(Quantity.grouped(sampledRows)) rows)")]
    }
}
