// Writes the rows of `relaxed data generate sparse`. The main thread uses this code.

package import Datasets
import Glibc
import Kernels

/// Sparse rows of two classes. The feature of rank r is drawn with a probability proportional to 1 / (r + 30).
package struct ZipfRows {
    private let features: Int
    private let nonzeros: Int
    /// The seed of the hidden weights, which determine the labels.
    private let weightSeed: UInt64

    package init(features: Int, nonzeros: Int, weightSeed: UInt64) {
        self.features = features
        self.nonzeros = nonzeros
        self.weightSeed = weightSeed
    }

    package func write(rows: Int, seed: UInt64, to file: inout RowWriter) throws {
        let logRange = log(Double(features + 30) / 30)
        var stream = RandomStream(seed: seed, for: .madeUpData)
        let value = 1 / Double(nonzeros).squareRoot()
        // The weights of the most frequent features are computed only once.
        let frequent = (0..<min(features, 1 << 16)).map(weight)
        for _ in 0..<rows {
            var rowFeatures: Set<Int> = []
            var sum = 0.0
            while rowFeatures.count < nonzeros {
                // Inverts the cumulative distribution, which grows as log(r + 30).
                let rank = min(features - 1, Int(30 * (exp(logRange * stream.nextUnitDouble()) - 1)))
                if rowFeatures.insert(rank).inserted { sum += rank < frequent.count ? frequent[rank] : weight(rank) }
            }
            // The label is the sign of the sum, but one label in 20 is flipped.
            let isFlipped = stream.next(upperBound: 20) == 0
            try file.addSparse(
                Label((sum > 0) != isFlipped ? 1 : -1),
                rowFeatures.sorted().map { (index: $0, value: Double(Float(value))) })
        }
    }

    private func weight(_ rank: Int) -> Double {
        var stream = RandomStream(seed: weightSeed, for: .madeUpData, rank: UInt32(rank))
        return stream.nextNormal()
    }
}
