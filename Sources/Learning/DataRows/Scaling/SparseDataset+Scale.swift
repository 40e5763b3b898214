// Finds sparse features that differ much in size. The coordinator calls it before a run.

internal import Kernels
package import Platform

extension SparseDataset {
    /// A feature counts as large if its maximum magnitude is at least this many times the median feature's maximum.
    private static let largeRatio: Float = 100

    /// With far more features than nonzeros, per-feature tables would cost more than the data set itself.
    private var canAffordFeatureTables: Bool { featureCount / 16 <= nonzeroCount }

    /// A warning for the user if one feature is far larger than the others; nil if none is.
    ///
    /// Large values require a small step size. The weights of all other features then hardly change.
    package func scaleWarning() throws(InputError) -> String? {
        try largeFeatureWarning().map { "\($0), or add \(Setting.standardise) by-kind" }
    }

    /// The `scaleWarning` without the advice to standardise, which a saved model cannot follow.
    package func largeFeatureWarning() throws(InputError) -> String? {
        guard featureCount > 1, canAffordFeatureTables else { return nil }
        // In most data all magnitudes are within `largeRatio` of each other, so the per-feature pass can be skipped.
        let values = unsafe rows.values
        let ranges = Blocks.map(of: nonzeroCount, length: NonzeroPages.blockValues) {
            unsafe magnitudeRange(values + $0.lowerBound, count: $0.count)
        }
        guard let least = ranges.map(\.least).min(), let greatest = ranges.map(\.greatest).max(),
            greatest >= Self.largeRatio * least
        else { return nil }
        let sizes = try FeatureSizes(self)
        let usual = sizes.medianMaximum
        // Warn only if the large features make up more than 90% of the sum of all squares.
        guard greatest >= Self.largeRatio * usual,
            sizes.squares(fromMaximum: Self.largeRatio * usual) > 0.9 * sizes.squares(fromMaximum: 0)
        else { return nil }
        let largest = sizes.firstFeature(withMaximum: greatest)
        return
            "feature \(largest + (countsFromZero ? 0 : 1)) reaches \(greatest.short), but most others at most \(usual.short); "
            + "a step size small enough for this feature hardly changes the other weights: "
            + "divide its values by \(greatest.short)"
    }

    /// Whether the features look like measurements in different units, judging by a sample of 256 rows or so.
    ///
    /// Two conditions must hold. First, most values belong to common features, which 90% of the rows have. Second, the
    /// magnitudes of the common features span a factor of at least 10. The magnitudes compared are each feature's root
    /// mean square and standard deviation, and 1 for the intercept.
    package func hasMixedUnits() throws(InputError) -> Bool {
        guard canAffordFeatureTables else { return false }
        let (all, rows) = FeatureMoments.sample(of: self, every: max(1, rowCount / 256))
        let measured = all.filter { !$0.isIndicator }
        let common = measured.filter { 10 * $0.count >= 9 * rows }
        // This excludes bag-of-words data, in which most values belong to rare words.
        let commonValues = common.reduce(0) { $0 + $1.count }
        let measuredValues = measured.reduce(0) { $0 + $1.count }
        guard 2 * commonValues > measuredValues else { return false }
        let sizes: [Double] = common.map(\.size) + common.compactMap { $0.deviation(rows: rows) } + [1]
        return sizes.max()! >= 10 * sizes.min()!
    }
}

/// The largest magnitude and the sum of squares of each feature.
private struct FeatureSizes: ~Copyable {
    private struct Size: BitwiseCopyable {
        var maximum: Float
        var squares: Double
    }

    private let sizes: PageBuffer<Size>

    init(_ data: SparseDataset) throws(InputError) {
        sizes = try data.sums { (size: inout Size, value) in
            size.maximum = max(size.maximum, value.magnitude)
            size.squares += Double(value) * Double(value)
        } join: { size, later in
            size.maximum = max(size.maximum, later.maximum)
            size.squares += later.squares
        }
    }

    /// The lower median of the positive maxima. There must be at least one.
    ///
    /// Positive floats are ordered like their bit patterns, so counting finds the median byte by byte, without a sort.
    var medianMaximum: Float {
        let all = unsafe UnsafeBufferPointer(start: sizes.pointer, count: sizes.count)
        // The bytes of the median that are known, and its rank among the maxima that begin with them (nil at first).
        var leadingBytes: UInt64 = 0
        var rank: Int?
        for shift in [24, 16, 8, 0] {
            let blocks = Blocks.map(of: all.count) { features in
                var counts = [Int](repeating: 0, count: 256)
                for feature in features {
                    let bits = unsafe UInt64(all[feature].maximum.bitPattern)
                    if bits > 0 && bits >> (shift + 8) == leadingBytes { counts[Int((bits >> shift) & 255)] += 1 }
                }
                return counts
            }
            let counts = (0..<256).map { byte in blocks.reduce(0) { $0 + $1[byte] } }
            var rankInByte = rank ?? (counts.reduce(0, +) - 1) / 2
            var byte = 0
            while rankInByte >= counts[byte] {
                rankInByte -= counts[byte]
                byte += 1
            }
            leadingBytes = leadingBytes << 8 | UInt64(byte)
            rank = rankInByte
        }
        return Float(bitPattern: UInt32(leadingBytes))
    }

    /// The sum of the squares of the features whose maximum is at least `least`.
    func squares(fromMaximum least: Float) -> Double {
        let all = unsafe sizes.pointer
        return Blocks.sum(of: sizes.count) { features in
            features.reduce(0) { unsafe $0 + (all[$1].maximum >= least ? all[$1].squares : 0) }
        }
    }

    /// The first feature with this maximum. Such a feature must exist.
    func firstFeature(withMaximum maximum: Float) -> Int {
        let all = unsafe sizes.pointer
        return Blocks.map(of: sizes.count) { $0.first { unsafe all[$0].maximum == maximum } }.compactMap(\.self)[0]
    }
}

extension Float {
    /// The number as short text for messages, such as `20000` or `0.5`.
    fileprivate var short: String { self == rounded() && magnitude < 1e9 ? "\(Int(self))" : "\(self)" }
}
