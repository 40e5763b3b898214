// Takes the logarithm of heavy-tailed dense columns, by the same rule as for sparse tables. One thread calls it, and
// all cores work.

internal import Platform

extension DenseDataset {
    /// The numeric columns, each with its position among the stored numbers of a row. The two differ with `packing`,
    /// which stores all one-hot indicators of a categorical column as one number.
    private var measurements: [(place: Int, column: Int)] {
        guard let packing else { return columns.indices.filter { columns[$0].kind != .pixel }.map { ($0, $0) } }
        let numericFields = packing.fields.enumerated().filter { _, field in field.categories == nil }
        return numericFields.map { place, field in (place, field.first) }
    }

    /// The numeric columns whose values have a heavy tail, as `NumberProfile` defines it.
    var heavyTailedColumns: [Int] {
        defer { withExtendedLifetime(self) {} }
        let values = unsafe values.numbers
        let width = storedWidth
        let blocks = Blocks.map(of: rowCount, length: Blocks.shortLength) { rows in
            var profiles = Array(repeating: NumberProfile(), count: width)
            for row in rows {
                for k in 0..<width where unsafe !values[row * width + k].isNaN {
                    unsafe profiles[k].add(values[row * width + k])
                }
            }
            return profiles
        }
        let profiles = (0..<width).map { k in blocks.reduce(into: NumberProfile()) { $0.join($1[k]) } }
        return measurements.filter { profiles[$0.place].hasHeavyTail }.map(\.column)
    }

    /// Returns a copy in which each value x of the `chosen` columns is sign(x) ln(1 + |x|).
    func takingLogarithms(of chosen: [Int]) throws(InputError) -> DenseDataset {
        if chosen.isEmpty { return self }
        let values = values
        let width = storedWidth
        let chosen = Set(chosen)
        let places = packing == nil ? chosen : Set(measurements.filter { chosen.contains($0.column) }.map(\.place))
        let scales = (0..<width).map { TableEncoding.Scale(isLogarithmic: places.contains($0)) }
        try MemoryEstimate.requireRoomForCopy(of: values.count, bytes: 8, at: name)
        let changed = try PageBuffer<Double>(count: values.count)
        let source = unsafe values.numbers
        let target = unsafe changed.pointer
        Blocks.forEach(of: values.count) { block in
            for k in block { unsafe target[k] = scales[k % width](source[k]) }
        }
        return with(values: .doubles(ValuePages(changed)), packing: packing)
    }
}
