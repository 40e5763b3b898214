// Finds sparse features that differ much in size. One thread does this before a run.

internal import Kernels
public import Platform

extension SparseDataset {
    /// A feature counts as large if its maximum magnitude is at least this many times the median feature's maximum.
    private static let largeRatio: Float = 100

    /// A warning for the user if one feature is far larger than the others; nil if none is.
    ///
    /// Large values require a small step size. The weights of all other features then hardly change.
    public func scaleWarning() throws(InputError) -> String? {
        // With far more features than nonzeros, per-feature tables would cost more than the data set itself.
        guard featureCount > 1, featureCount / 16 <= nonzeroCount else { return nil }
        // In most data all magnitudes are within `largeRatio` of each other, so the per-feature pass can be skipped.
        let range = unsafe magnitudeRange(rows.values, count: nonzeroCount)
        if range.greatest < Self.largeRatio * range.least { return nil }
        let maxima = try PageBuffer<Float>(count: featureCount)
        let squares = try PageBuffer<Double>(count: featureCount)
        let rows = unsafe rows
        for k in 0..<nonzeroCount {
            let (feature, value) = unsafe (Int(rows.indices[k]), rows.values[k].magnitude)
            unsafe maxima.pointer[feature] = max(maxima.pointer[feature], value)
            unsafe squares.pointer[feature] += Double(value) * Double(value)
        }
        withExtendedLifetime(self) {}
        let present = (0..<featureCount).filter { unsafe maxima.pointer[$0] > 0 }
        guard present.count > 1, let largest = present.max(by: { unsafe maxima.pointer[$0] < maxima.pointer[$1] })
        else {
            return nil
        }
        let usual = present.map { unsafe maxima.pointer[$0] }.sorted()[(present.count - 1) / 2]
        let isLarge = { (feature: Int) in unsafe maxima.pointer[feature] >= Self.largeRatio * usual }
        let sum = present.reduce(0.0) { unsafe $0 + squares.pointer[$1] }
        let large = present.reduce(0.0) { unsafe $0 + (isLarge($1) ? squares.pointer[$1] : 0) }
        guard isLarge(largest), large > 0.9 * sum else { return nil }
        let greatest = unsafe maxima.pointer[largest]
        return
            "feature \(largest + (countsFromZero ? 0 : 1)) reaches \(greatest.short), but most others at most \(usual.short); "
            + "a step size small enough for this feature hardly changes the other weights: "
            + "divide its values by \(greatest.short), or add \(Setting.standardise) by-kind"
    }

    /// Whether the rows are mainly measurements that nearly every row has, and these differ tenfold in size from each
    /// other, from the 1 of the intercept, or from their own deviation. A sample of the rows decides.
    package func hasMixedUnits() throws(InputError) -> Bool {
        guard featureCount / 16 <= nonzeroCount else { return false }
        let (all, rows) = try FeatureMoments.all(of: self, every: max(1, rowCount / 256))
        let measured = all.filter { !$0.isIndicator }
        let common = measured.filter { 10 * $0.count >= 9 * rows }
        // In texts, most values belong to rare words.
        guard 2 * common.reduce(0, { $0 + $1.count }) > measured.reduce(0, { $0 + $1.count }) else { return false }
        let sizes: [Double] = common.map(\.size) + common.compactMap { $0.deviation(rows: rows) } + [1]
        return sizes.max()! >= 10 * sizes.min()!
    }
}

extension Float {
    /// `20000`, `0.5`.
    fileprivate var short: String { self == rounded() && magnitude < 1e9 ? "\(Int(self))" : "\(self)" }
}
