// Scales sparse rows in a way that can later be folded into a linear model's weights. The coordinator calls it before
// and after a run.

package import Platform

/// The value x of each listed feature becomes (x - offset) / divisor, and a target y becomes y - targetOffset.
package struct FeatureScales: Codable, Sendable, Equatable {
    /// The features that are scaled, counted from 0 and in ascending order.
    package private(set) var features: [UInt32] = []
    private var offsets: [Double] = []
    private var divisors: [Double] = []
    package private(set) var targetOffset = 0.0

    /// Whether the model needs an intercept to absorb the scales.
    package var hasOffsets: Bool { targetOffset != 0 || offsets.contains { $0 != 0 } }

    /// Fits the scales to the rows; nil if nothing would change. A feature is centred only if most rows have it.
    /// Targets are centred only if their mean is further from 0 than their standard deviation.
    package init?(
        fitting data: SparseDataset, _ scaling: ColumnScaling, except excluded: Set<UInt32>, hasIntercept: Bool,
        centresTargets: Bool
    ) throws(InputError) {
        let allMoments = scaling == .unscaled ? [] : try FeatureMoments.all(of: data)
        let rows = data.rowCount
        for moments in allMoments where scaling == .all || !moments.isIndicator {
            if excluded.contains(moments.feature) { continue }
            let deviation = hasIntercept ? moments.deviation(rows: rows) : nil
            let isCentred = deviation != nil && 2 * moments.count > rows
            features.append(moments.feature)
            offsets.append(isCentred ? moments.mean(rows: rows) : 0)
            let nonzeroRMS = moments.size
            let dividesByDeviation = isCentred || scaling == .all
            divisors.append(dividesByDeviation ? (deviation ?? nonzeroRMS) : nonzeroRMS)
        }
        if hasIntercept && centresTargets {
            let targets = data.labels.statistics
            if abs(targets.mean) > targets.deviation { targetOffset = targets.mean }
        }
        if features.isEmpty && targetOffset == 0 { return nil }
    }

    /// Whether scales that were read from a file are valid for a model of this shape.
    package func fit(featureCount: Int, hasIntercept: Bool) -> Bool {
        guard offsets.count == features.count, divisors.count == features.count else { return false }
        guard divisors.allSatisfy({ $0 > 0 }), hasIntercept || !hasOffsets else { return false }
        let areAscending = zip(features, features.dropFirst()).allSatisfy { $0 < $1 }
        return areAscending && features.allSatisfy { $0 < featureCount }
    }

    // MARK: Later files

    private var byFeature: [UInt32: FeatureScale] {
        Dictionary(uniqueKeysWithValues: zip(features, zip(offsets, divisors).map(FeatureScale.init)))
    }

    /// Returns wider scales for the features, old or new, whose values in `data` are much larger than in training.
    package func widened(to data: SparseDataset) throws(InputError) -> FeatureScales {
        var scales = byFeature
        var isChanged = false
        for moments in try FeatureMoments.all(of: data) where !moments.isIndicator {
            let scale = scales[moments.feature] ?? FeatureScale()
            let mean = (moments.mean(rows: data.rowCount) - scale.offset) / scale.divisor
            let deviation = (moments.deviation(rows: data.rowCount) ?? 0) / scale.divisor
            // A feature that is not centred must keep its zeros.
            let wider = scale.widened(
                count: data.rowCount, mean: scale.offset == 0 ? 0 : mean,
                meanSquare: mean * mean + deviation * deviation)
            guard let wider else { continue }
            scales[moments.feature] = wider
            isChanged = true
        }
        guard isChanged else { return self }
        let sorted = scales.sorted { $0.key < $1.key }
        var widened = self
        widened.features = sorted.map(\.key)
        widened.offsets = sorted.map(\.value.offset)
        widened.divisors = sorted.map(\.value.divisor)
        return widened
    }

    /// The same scales, after new features have been inserted.
    package func grown(by growth: FeatureGrowth) -> FeatureScales {
        var grown = self
        grown.features = growth.places(of: features)
        return grown
    }

    /// The changes that `widened` has made to `old`.
    package func changes(since old: FeatureScales) -> [ScaleChange] {
        if self == old { return [] }
        let before = old.byFeature
        return features.indices.compactMap { k in
            ScaleChange(
                feature: Int(features[k]), from: before[features[k]] ?? FeatureScale(),
                to: FeatureScale(offset: offsets[k], divisor: divisors[k]))
        }
    }

    // MARK: Rows

    /// Returns the rows with scaled features, and with centred targets if the labels are not classes.
    package func applied(to data: SparseDataset) throws(InputError) -> SparseDataset {
        var labels = data.labels
        if targetOffset != 0 && data.classes == nil && data.classLabels == nil {
            labels = try labels.mapped { [targetOffset] in Self.finite($0.value - targetOffset) }
        }
        let end = features.last.map { Int($0) + 1 } ?? 0
        return SparseDataset(
            name: data.name, featureCount: max(data.featureCount, end), countsFromZero: data.countsFromZero,
            classes: data.classes, classLabels: data.classLabels,
            nonzeros: end == 0 ? data.nonzeros : try nonzeros(of: data, scaledBelow: end), labels: labels)
    }

    /// The scaled nonzeros. `end` is one more than the last feature that is scaled.
    private func nonzeros(of data: SparseDataset, scaledBelow end: Int) throws(InputError) -> NonzeroPages {
        // For each feature, its index in `features` plus 1, or 0 if it is not scaled.
        let table = try PageBuffer<UInt32>(count: end)
        let places = unsafe table.pointer
        Blocks.forEach(of: features.count) { block in
            for place in block { unsafe places[Int(features[place])] = UInt32(place + 1) }
        }
        func place(_ feature: UInt32) -> Int? {
            unsafe feature < end && places[Int(feature)] > 0 ? Int(places[Int(feature)]) - 1 : nil
        }
        // A centred feature gets a value even in rows that lack it. The list ends with a sentinel that matches no
        // feature.
        let centred = centredFeatures + [UInt32.max]
        let rows = unsafe data.rows
        let length = data.blockRows
        let starts = Blocks.starts(of: data.rowCount, length: length) { block in
            let nonzeros = unsafe rows.rowOffsets[block.lowerBound]..<rows.rowOffsets[block.upperBound]
            let uncentred = nonzeros.count { k in unsafe place(rows.indices[k]).map { offsets[$0] == 0 } ?? true }
            // The other nonzeros are replaced by one for each centred feature, not counting the sentinel.
            return uncentred + (centred.count - 1) * block.count
        }
        let nonzeroCount = starts[starts.count - 1]
        // A nonzero (index and value) takes 8 bytes, and so does the offset of a row.
        try MemoryEstimate.requireRoomForCopy(of: nonzeroCount + data.rowCount, bytes: 8, at: data.name)
        let rowOffsets = try PageBuffer<Int>(count: data.rowCount + 1)
        let indices = try PageBuffer<UInt32>(count: nonzeroCount, hugePages: true)
        let values = try PageBuffer<Float>(count: indices.count, hugePages: true)
        Blocks.forEach(of: data.rowCount, length: length) { block in
            var next = starts[block.lowerBound / length]
            for row in block {
                // Merge two ascending lists: the row's nonzeros (at k) and the centred features (at c).
                var k = unsafe rows.rowOffsets[row]
                var c = 0
                while true {
                    let stored = unsafe k < rows.rowOffsets[row + 1] ? rows.indices[k] : UInt32.max
                    let feature = min(stored, centred[c])
                    if feature == .max { break }
                    var value = unsafe feature == stored ? rows.values[k] : 0
                    if let i = place(feature) { value = Self.finite((Double(value) - offsets[i]) / divisors[i]) }
                    unsafe indices.pointer[next] = feature
                    unsafe values.pointer[next] = value
                    next += 1
                    if feature == stored { k += 1 }
                    if feature == centred[c] { c += 1 }
                }
                unsafe rowOffsets.pointer[row + 1] = next
            }
        }
        withExtendedLifetime(data) {}
        return NonzeroPages(rowOffsets: rowOffsets, indices: indices, values: values)
    }

    /// Rounds to the nearest finite Float.
    private static func finite(_ x: Double) -> Float {
        min(max(Float(x), -.greatestFiniteMagnitude), .greatestFiniteMagnitude)
    }

    // MARK: Parameters

    /// Whether a model for unscaled rows needs double precision. It does if a feature is very far from 0, as Unix times
    /// are. Weight times value then nearly cancels the intercept, and single precision would lose most digits of the
    /// sum.
    package var needsDoubles: Bool { zip(offsets, divisors).contains { abs($0) > 1_000 * $1 } }

    /// The features that have an offset, ascending.
    package var centredFeatures: [UInt32] { zip(features, offsets).filter { $1 != 0 }.map(\.0) }

    /// The first feature that was always far from 0 in training, but occurs in no row of `data`.
    package func neededFeature(absentFrom data: SparseDataset) throws(InputError) -> UInt32? {
        let needed = features.indices.filter { abs(offsets[$0]) > 3 * divisors[$0] }.map { features[$0] }
        if needed.isEmpty { return nil }
        let present = Set(try FeatureMoments.all(of: data).map(\.feature))
        return needed.first { !present.contains($0) }
    }

    /// The same scales for the features, and none for the targets.
    package var withoutTargets: FeatureScales {
        var scales = self
        scales.targetOffset = 0
        return scales
    }

    /// Folds the scales into the parameters: the result predicts the same on unscaled rows as `parameters` do on scaled
    /// rows. Each feature has `outputs` consecutive weights, and the intercepts come last.
    package func folded(_ parameters: [Float], outputs: Int) -> [Float] {
        var unscaled = rescalingWeights(parameters, outputs, /)
        guard hasOffsets else { return unscaled }
        for (j, shift) in zip(unscaled.indices.suffix(outputs), interceptShifts(unscaled, outputs)) {
            unscaled[j] = Float(Double(unscaled[j]) + shift)
        }
        return unscaled
    }

    /// The error of rounding each folded intercept in `unscaled` to a Float; 0 if the intercept is not finite.
    package func interceptRemainders(of unscaled: [Float], foldedFrom parameters: [Float], outputs: Int) -> [Double] {
        zip(unscaled.indices.suffix(outputs), interceptShifts(unscaled, outputs)).map { j, shift in
            unscaled[j].isFinite ? Double(parameters[j]) + shift - Double(unscaled[j]) : 0
        }
    }

    /// The inverse of `folded`. `remainders` are the `interceptRemainders`, if they were kept.
    package func unfolded(_ parameters: [Float], outputs: Int, remainders: [Double]? = nil) -> [Float] {
        var scaled = rescalingWeights(parameters, outputs, *)
        guard hasOffsets else { return scaled }
        for (output, shift) in interceptShifts(parameters, outputs).enumerated() {
            let j = scaled.count - outputs + output
            scaled[j] = Float(Double(scaled[j]) + (remainders?[output] ?? 0) - shift)
        }
        return scaled
    }

    /// A copy of `parameters` in which each weight w of a scaled feature is `scale(w, divisor)`.
    private func rescalingWeights(_ parameters: [Float], _ outputs: Int, _ scale: (Double, Double) -> Double) -> [Float]
    {
        var result = unsafe parameters.withUnsafeBufferPointer { unsafe Blocks.copy(of: $0) }
        unsafe result.withUnsafeMutableBufferPointer { buffer in
            let weights = unsafe buffer
            Blocks.forEach(of: features.count, length: max(1, Blocks.usualLength / outputs)) { places in
                for place in places {
                    for j in Int(features[place]) * outputs..<(Int(features[place]) + 1) * outputs {
                        unsafe weights[j] = Float(scale(Double(weights[j]), divisors[place]))
                    }
                }
            }
        }
        return result
    }

    /// The amount that folding adds to each intercept. It is computed from the rounded weights in `unscaled`, because
    /// large offsets would magnify their rounding errors.
    private func interceptShifts(_ unscaled: [Float], _ outputs: Int) -> [Double] {
        (0..<outputs).map { output -> Double in
            var shift = targetOffset
            for (feature, offset) in zip(features, offsets) {
                shift -= offset * Double(unscaled[Int(feature) * outputs + output])
            }
            return shift
        }
    }
}
