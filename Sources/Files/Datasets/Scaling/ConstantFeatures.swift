// Finds the features that never varied in sparse rows, and removes their effect. The coordinator calls it before and
// after a run.

package import Platform

/// The features that have had one value in all training rows so far, such as the month of a monthly file.
///
/// The rows cannot tell such a feature from the intercept, so training gives it a part of the intercept. That part
/// would distort predictions once the feature has another value.
package struct ConstantFeatures: Codable, Sendable, Equatable {
    private struct Entry: Codable, Hashable {
        let feature: UInt32
        let value: Float
    }

    /// In ascending order of feature.
    private var entries: [Entry]

    package var features: [Int] { entries.map { Int($0.feature) } }

    /// The constant features of a model's first rows; nil if there are none.
    package init?(of data: SparseDataset) {
        let first = data.rowCount == 0 ? [] : data.features(ofRow: 0)
        self.init(first.map { Entry(feature: $0.index, value: $0.value) }, in: data)
    }

    /// The features that keep their values in later rows; nil if there are none.
    package func remaining(in data: SparseDataset) -> ConstantFeatures? { ConstantFeatures(entries, in: data) }

    /// The same features, after new ones have been inserted.
    package func grown(by growth: FeatureGrowth) -> ConstantFeatures {
        var grown = self
        grown.entries = zip(growth.places(of: entries.map(\.feature)), entries).map {
            Entry(feature: $0, value: $1.value)
        }
        return grown
    }

    /// Keeps the `candidates` that have their value in every row; nil if none does.
    private init?(_ candidates: [Entry], in data: SparseDataset) {
        let constantByBlock = Blocks.map(of: data.rowCount, length: data.blockRows) { block in
            var constant = candidates
            for row in block where !constant.isEmpty { Self.remove(from: &constant, unlessIn: row, of: data) }
            return constant
        }
        let inAllBlocks = constantByBlock.reduce(Set(constantByBlock.first ?? [])) { $0.intersection($1) }
        if inAllBlocks.isEmpty { return nil }
        entries = inAllBlocks.sorted { $0.feature < $1.feature }
    }

    /// Removes the entries that `row` lacks, or has with another value.
    private static func remove(from entries: inout [Entry], unlessIn row: Int, of data: SparseDataset) {
        let rows = unsafe data.rows
        let end = unsafe rows.rowOffsets[row + 1]
        var k = unsafe rows.rowOffsets[row]
        var kept = 0
        for place in entries.indices {
            let entry = entries[place]
            while unsafe k < end && rows.indices[k] < entry.feature { k += 1 }
            guard unsafe k < end && rows.indices[k] == entry.feature && rows.values[k] == entry.value else { continue }
            entries[kept] = entry
            kept += 1
        }
        entries.removeLast(entries.count - kept)
    }

    /// Returns test rows in which these features have their training values. The saved model ignores the features (see
    /// `moveIntoIntercepts`), so it predicts for `data` what the model in training predicts for these rows.
    package func imposed(on data: SparseDataset) throws(InputError) -> SparseDataset {
        if remaining(in: data) == self { return data }
        let constant = Set(entries.map(\.feature))
        func imposedRow(_ index: Int) -> [Entry] {
            let varying = data.features(ofRow: index).filter { !constant.contains($0.index) }
            return (entries + varying.map { Entry(feature: $0.index, value: $0.value) }).sorted {
                $0.feature < $1.feature
            }
        }
        let length = data.blockRows
        let starts = Blocks.starts(of: data.rowCount, length: length) { block in
            block.reduce(0) { $0 + imposedRow($1).count }
        }
        let nonzeroCount = starts[starts.count - 1]
        // A nonzero (index and value) takes 8 bytes, and so does the offset of a row.
        try MemoryEstimate.requireRoomForCopy(of: nonzeroCount + data.rowCount, bytes: 8, at: data.name)
        let rowOffsets = try PageBuffer<Int>(count: data.rowCount + 1)
        let indices = try PageBuffer<UInt32>(count: nonzeroCount, hugePages: true)
        let values = try PageBuffer<Float>(count: indices.count, hugePages: true)
        Blocks.forEach(of: data.rowCount, length: length) { block in
            var next = starts[block.lowerBound / length]
            for index in block {
                for entry in imposedRow(index) {
                    unsafe indices.pointer[next] = entry.feature
                    unsafe values.pointer[next] = entry.value
                    next += 1
                }
                unsafe rowOffsets.pointer[index + 1] = next
            }
        }
        return SparseDataset(
            name: data.name, featureCount: max(data.featureCount, features[entries.count - 1] + 1),
            countsFromZero: data.countsFromZero, classes: data.classes, classLabels: data.classLabels,
            nonzeros: NonzeroPages(rowOffsets: rowOffsets, indices: indices, values: values), labels: data.labels)
    }

    /// Sets the weights of these features to 0. The intercepts take over what they added, so no prediction for the
    /// training rows changes. Each feature has `outputs` consecutive weights, or with `isByOutput` each output has
    /// `features` of them. The intercepts follow.
    package func moveIntoIntercepts(of parameters: inout [Float], features: Int, outputs: Int, isByOutput: Bool = false)
    {
        let firstIntercept = features * outputs
        for entry in entries {
            for output in 0..<outputs {
                let feature = Int(entry.feature)
                let weight = isByOutput ? output * features + feature : feature * outputs + output
                parameters[firstIntercept + output] += parameters[weight] * entry.value
                parameters[weight] = 0
            }
        }
    }
}
