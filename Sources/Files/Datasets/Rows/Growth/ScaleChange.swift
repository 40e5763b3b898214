// Widens the scale of a feature for a later file, and adapts a model to that.

/// The scale of one feature: a value x becomes (x - offset) / divisor.
struct FeatureScale: Equatable {
    var offset = 0.0
    var divisor = 1.0

    /// Returns a scale that suits both the earlier rows and `count` new values; nil if this scale already does.
    ///
    /// The earlier rows have a mean square of 1 after scaling. Much larger values would force a tiny step size on all
    /// weights. The new scale standardises an even mixture of both, however few the new values are.
    ///
    /// - Parameters:
    ///   - mean: The mean of the new values after scaling. Pass 0 to keep the offset.
    ///   - meanSquare: Their mean square after scaling.
    func widened(count: Int, mean: Double, meanSquare: Double) -> FeatureScale? {
        // Tolerate twice the earlier root mean square. The second term allows for one outlier at five deviations.
        guard count > 0, meanSquare > 4 + 25 / Double(count) else { return nil }
        // The mixture has the mean square (1 + meanSquare) / 2, and the mean (0 + mean) / 2.
        let variance = (1 + meanSquare) / 2 - mean * mean / 4
        let wider = FeatureScale(offset: offset + divisor * mean / 2, divisor: divisor * variance.squareRoot())
        return wider.offset.isFinite && wider.divisor.isFinite ? wider : nil
    }
}

/// A change of one feature's scale. The old scaled value is `shift` + `stretch` times the new one.
package struct ScaleChange: Sendable {
    package let feature: Int
    package let shift: Double
    package let stretch: Double

    /// Nil if the scales are equal.
    init?(feature: Int, from old: FeatureScale, to new: FeatureScale) {
        if old == new { return nil }
        self.feature = feature
        shift = (new.offset - old.offset) / old.divisor
        stretch = new.divisor / old.divisor
    }

    /// Changes a weight of the feature and the bias of the same output, so that the output stays the same. Only a
    /// change of the offset touches the bias.
    package func compensate(in parameters: inout [Float], weight: Int, bias: Int) {
        let old = Double(parameters[weight])
        parameters[weight] = Float(old * stretch)
        if shift != 0 { parameters[bias] = Float(Double(parameters[bias]) + old * shift) }
    }
}
