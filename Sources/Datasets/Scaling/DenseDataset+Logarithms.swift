// Takes logarithms of dense columns by the rule for sparse tables. One thread does this before a run.

internal import Platform

extension DenseDataset {
    /// The columns of measurements, each with its place among the stored numbers of a row.
    private var measurements: [(place: Int, column: Int)] {
        guard let packing else { return columns.indices.filter { columns[$0].kind != .pixel }.map { ($0, $0) } }
        return packing.fields.enumerated().filter { $1.categories == nil }.map { ($0, $1.first) }
    }

    var heavyTailedColumns: [Int] {
        let (values, width) = (values, storedWidth)
        var profiles = Array(repeating: NumberProfile(), count: width)
        for k in 0..<values.count where !values[k].isNaN { profiles[k % width].add(values[k]) }
        return measurements.filter { profiles[$0.place].hasHeavyTail }.map(\.column)
    }

    func takingLogarithms(of chosen: [Int]) throws(InputError) -> DenseDataset {
        if chosen.isEmpty { return self }
        let (values, width, chosen) = (values, storedWidth, Set(chosen))
        let places = packing == nil ? chosen : Set(measurements.filter { chosen.contains($0.column) }.map(\.place))
        let scales = (0..<width).map { TableEncoding.Scale(isLogarithmic: places.contains($0)) }
        let changed = try PageBuffer<Double>(count: values.count)
        for k in 0..<values.count { unsafe changed.pointer[k] = scales[k % width](values[k]) }
        return with(values: .doubles(ValuePages(changed)), packing: packing)
    }
}
