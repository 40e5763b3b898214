// Scales sparse rows in a way that a linear model can absorb. One thread does this before and after a run.

package import Platform

/// The value x of each listed feature becomes (x - offset) / divisor, and a target y becomes y - targetOffset.
package struct FeatureScales: Codable, Sendable, Equatable {
    /// From 0, ascending.
    package private(set) var features: [UInt32] = []
    private var offsets: [Double] = []
    private var divisors: [Double] = []
    package private(set) var targetOffset = 0.0

    /// Whether the model needs an intercept to absorb the scales.
    package var hasOffsets: Bool { targetOffset != 0 || offsets.contains { $0 != 0 } }

    /// Nil if nothing would change. Only features that most rows have are centred, and only targets whose mean is
    /// further from 0 than their standard deviation.
    package init?(
        fitting data: SparseDataset, _ scaling: ColumnScaling, except kept: Set<UInt32>, hasIntercept: Bool,
        centresTargets: Bool
    ) throws(InputError) {
        let (all, rows) = scaling == .unscaled ? ([], 0) : try FeatureMoments.all(of: data)
        for own in all.sorted(by: { $0.feature < $1.feature }) where scaling == .all || !own.isIndicator {
            if kept.contains(own.feature) { continue }
            let deviation = hasIntercept ? own.deviation(rows: rows) : nil
            let isCentred = deviation != nil && 2 * own.count > rows
            features.append(own.feature)
            offsets.append(isCentred ? own.mean(rows: rows) : 0)
            divisors.append(isCentred || scaling == .all ? deviation ?? own.size : own.size)
        }
        if hasIntercept, centresTargets, case let targets = data.labels.statistics,
            abs(targets.mean) > targets.deviation
        {
            targetOffset = targets.mean
        }
        if features.isEmpty && targetOffset == 0 { return nil }
    }

    /// Whether scales from a file fit a model.
    package func fit(featureCount: Int, hasIntercept: Bool) -> Bool {
        offsets.count == features.count && divisors.count == features.count && divisors.allSatisfy { $0 > 0 }
            && zip(features, features.dropFirst()).allSatisfy { $0 < $1 } && features.allSatisfy { $0 < featureCount }
            && (hasIntercept || !hasOffsets)
    }

    // MARK: Rows

    package func applied(to data: SparseDataset) throws(InputError) -> SparseDataset {
        var labels = data.labels
        if targetOffset != 0 && data.classes == nil && data.classLabels == nil {
            let centred = try PageBuffer<Float>(count: data.rowCount)
            for row in 0..<data.rowCount { unsafe centred.pointer[row] = Self.finite(labels[row].value - targetOffset) }
            labels = LabelPages(centred)
        }
        let end = features.last.map { Int($0) + 1 } ?? 0
        return SparseDataset(
            name: data.name, featureCount: max(data.featureCount, end), countsFromZero: data.countsFromZero,
            classes: data.classes, classLabels: data.classLabels,
            nonzeros: end == 0 ? data.nonzeros : try nonzeros(of: data, scaledBelow: end), labels: labels)
    }

    private func nonzeros(of data: SparseDataset, scaledBelow end: Int) throws(InputError) -> NonzeroPages {
        var places = [UInt32](repeating: .max, count: end)
        for (place, feature) in features.enumerated() { places[Int(feature)] = UInt32(place) }
        func place(_ feature: UInt32) -> Int? {
            feature < end && places[Int(feature)] != .max ? Int(places[Int(feature)]) : nil
        }
        // A centred feature gets a value in the rows that lack it, too. No feature has the index that ends the list.
        let centred = zip(features, offsets).filter { $1 != 0 }.map(\.0) + [UInt32.max]
        let rows = unsafe data.rows
        let others = (0..<data.nonzeroCount).count { k in unsafe place(rows.indices[k]).map { offsets[$0] == 0 } ?? true
        }
        let count = others + (centred.count - 1) * data.rowCount
        let rowOffsets = try PageBuffer<Int>(count: data.rowCount + 1)
        let indices = try PageBuffer<UInt32>(count: count, hugePages: true)
        let values = try PageBuffer<Float>(count: count, hugePages: true)
        var next = 0
        for row in 0..<data.rowCount {
            var (k, c) = unsafe (rows.rowOffsets[row], 0)
            while true {
                let stored = unsafe k < rows.rowOffsets[row + 1] ? rows.indices[k] : UInt32.max
                let feature = min(stored, centred[c])
                if feature == .max { break }
                var value = unsafe feature == stored ? rows.values[k] : 0
                if let own = place(feature) { value = Self.finite((Double(value) - offsets[own]) / divisors[own]) }
                unsafe (indices.pointer[next], values.pointer[next]) = (feature, value)
                next += 1
                if feature == stored { k += 1 }
                if feature == centred[c] { c += 1 }
            }
            unsafe rowOffsets.pointer[row + 1] = next
        }
        withExtendedLifetime(data) {}
        return NonzeroPages(rowOffsets: rowOffsets, indices: indices, values: values)
    }

    private static func finite(_ x: Double) -> Float {
        min(max(Float(x), -.greatestFiniteMagnitude), .greatestFiniteMagnitude)
    }

    // MARK: Parameters

    /// The parameters that predict on unscaled rows what `parameters` predict on scaled ones. Each feature has
    /// `outputs` consecutive weights, and the intercepts come last.
    package func folded(_ parameters: [Float], outputs: Int) -> [Float] {
        let plain = weights(parameters, outputs, /)
        return intercepts(plain, outputs, sign: 1, plain: plain)
    }

    /// The inverse of `folded`.
    package func unfolded(_ parameters: [Float], outputs: Int) -> [Float] {
        intercepts(weights(parameters, outputs, *), outputs, sign: -1, plain: parameters)
    }

    private func weights(_ parameters: [Float], _ outputs: Int, _ scale: (Double, Double) -> Double) -> [Float] {
        var result = parameters
        for (feature, divisor) in zip(features, divisors) {
            for j in Int(feature) * outputs..<(Int(feature) + 1) * outputs {
                result[j] = Float(scale(Double(result[j]), divisor))
            }
        }
        return result
    }

    /// The shift comes from the `plain` weights as they are rounded, because large offsets magnify their errors.
    private func intercepts(_ parameters: [Float], _ outputs: Int, sign: Double, plain: [Float]) -> [Float] {
        guard hasOffsets else { return parameters }
        var result = parameters
        for (output, j) in result.indices.suffix(outputs).enumerated() {
            var shift = targetOffset
            for (feature, offset) in zip(features, offsets) {
                shift -= offset * Double(plain[Int(feature) * outputs + output])
            }
            result[j] = Float(Double(result[j]) + sign * shift)
        }
        return result
    }
}
