// Widens the scales of a sparse table for a later file. The reading thread calls it, and the workers sum.

internal import Glibc

extension TableEncoding {
    /// Returns the encoding with wider scales for the numeric columns whose values in `fields` are much larger than in
    /// training (see `FeatureScale.widened`). An encoding that scales nothing stays as it is.
    func widened(to fields: TableFields, hasIntercept: Bool) -> TableEncoding {
        let scales = columns.map { $0.scale ?? Scale(isLogarithmic: false) }
        if scales.allSatisfy({ $0.linear == FeatureScale() }) { return self }
        // For each column: the count, the sum and the sum of squares of the scaled values.
        let sums = fields.reduceNumbers(SIMD3<Double>()) { sums, k, x in
            let scaled = scales[k](x)
            sums += SIMD3(1, scaled, scaled * scaled)
        } joining: {
            $0 += $1
        }
        var widened = self
        for (k, old) in scales.enumerated() where columns[k].scale != nil {
            let count = sums[k][0]
            // A column that is not centred must keep its zeros.
            let mean = hasIntercept && old.offset != 0 ? sums[k][1] / count : 0
            guard let wider = old.linear.widened(count: Int(count), mean: mean, meanSquare: sums[k][2] / count) else {
                continue
            }
            // A missing value has stood for the old centre, and must continue to do so. `expm1` undoes the logarithm.
            let centre =
                old.isLogarithmic ? Double(signOf: old.offset, magnitudeOf: expm1(abs(old.offset))) : old.offset
            widened.columns[k].scale = Scale(
                isLogarithmic: old.isLogarithmic, offset: wider.offset, divisor: wider.divisor,
                fill: old.fill ?? (mean == 0 ? nil : centre))
        }
        return widened
    }

    /// The changes that `widened` has made to `old`.
    package func changes(since old: TableEncoding) -> [ScaleChange] {
        zip(firstFeatures, zip(old.columns, columns)).compactMap { feature, pair in
            guard let before = pair.0.scale, let after = pair.1.scale else { return nil }
            return ScaleChange(feature: feature, from: before.linear, to: after.linear)
        }
    }
}

extension TableEncoding.Scale {
    /// The scale without the logarithm.
    fileprivate var linear: FeatureScale { FeatureScale(offset: offset, divisor: divisor) }
}
