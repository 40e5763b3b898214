// Scales the values of a dense data set before training. One thread calls it before a run, and all cores work.

package import Platform

/// The scaling of each column, or of the targets of a regression: (value - offset) / scale.
///
/// It is fitted to the training rows alone and saved with the model, so that other rows are scaled in the same way.
///
/// Before scaling, a missing value is replaced with the column's mean over the training rows. The exception is a
/// categorical column with missing values in the training rows, where "missing" may have a meaning, such as "no
/// garage". A missing category then sets all indicators of the column to 0, so that the model can learn that meaning.
package struct Standardisation: Codable, Sendable, Equatable {
    /// Which columns are scaled to mean 0 and standard deviation 1.
    package enum Method: String, Sendable, CaseIterable {
        /// Only measurements.
        ///
        /// Indicators stay 0 and 1. Scaling would turn a rare category into a value far from all others, and the step
        /// size would have to suit that value.
        ///
        /// Pixels are divided by the largest one in the training rows, usually 255, so that they are from 0 to 1.
        /// Scaling each column by its deviation would make pixels near the border of a picture large, because they
        /// hardly vary.
        case byKind = "by-kind"
        /// All columns.
        case all
        /// No column. Values stay as in the file, except that missing ones are filled in.
        case none
    }

    /// The offset of each column, in its own unit.
    package let offsets: [Double]
    /// The scale of each column, above 0. It is 1 if the training rows all have the same value.
    package let scales: [Double]
    /// The value that replaces missing ones in each column, in the unit of the raw values.
    package let fills: [Double]
    /// The columns whose values first become sign(x) ln(1 + |x|). Their offsets, scales and fills refer to the
    /// transformed values.
    package var logarithmicColumns: [Int] = []

    /// Creates a standardisation from saved numbers. By default, `fills` are the offsets.
    ///
    /// - Precondition: all arrays have the same length, and scales are above 0.
    package init(offsets: [Double], scales: [Double], fills: [Double]? = nil) {
        let fills = fills ?? offsets
        precondition(
            offsets.count == scales.count && offsets.count == fills.count,
            "\(offsets.count) offsets, \(scales.count) scales, \(fills.count) values for missing ones")
        precondition(scales.allSatisfy { $0 > 0 }, "a scale that is not above 0")
        self.offsets = offsets
        self.scales = scales
        self.fills = fills
    }

    /// Creates the standardisation that fits the rows of `dataset`.
    package init(fitting dataset: DenseDataset, method: Method = .byKind) {
        let statistics = dataset.columnStatistics()
        var brightest = 0.0
        for (column, columnStatistics) in zip(dataset.columns, statistics) where column.kind == .pixel {
            brightest = max(brightest, columnStatistics.maximum)
        }
        var fills = statistics.map(\.mean)
        var offsets = [Double](repeating: 0, count: statistics.count)
        var scales = [Double](repeating: 1, count: statistics.count)
        for (c, column) in dataset.columns.enumerated() {
            var columnStatistics = statistics[c]
            if case .indicator = column.kind, columnStatistics.missing > 0 {
                columnStatistics = columnStatistics.fillingZeros(rowCount: dataset.rowCount)
                fills[c] = 0
            }
            switch (method, column.kind) {
            case (.all, _), (.byKind, .numeric):
                offsets[c] = columnStatistics.mean
                scales[c] = columnStatistics.scale
            case (.byKind, .pixel):
                if brightest > 0 { scales[c] = brightest }
            case (.byKind, .indicator), (.none, _): break
            }
        }
        self.init(offsets: offsets, scales: scales, fills: fills)
    }

    /// Fits the standardisation that `scaling` asks for. A logarithmic one first finds the heavy-tailed columns.
    package init(fitting dataset: DenseDataset, scaling: ColumnScaling) throws(InputError) {
        let heavy = scaling == .logarithmic ? dataset.heavyTailedColumns : []
        let method: Method =
            switch scaling {
            case .all: .all
            case .unscaled: .none
            default: .byKind
            }
        self.init(fitting: try dataset.takingLogarithms(of: heavy), method: method)
        logarithmicColumns = heavy
    }

    /// Creates the standardisation that fits the labels of `dataset`, which must be numbers. They get mean 0 and
    /// standard deviation 1, so that step sizes do not depend on their unit.
    package init(fittingLabelsOf dataset: DenseDataset) { self.init(fitting: dataset.labels) }

    package init(fitting labels: LabelPages) {
        let statistics = labels.statistics
        self.init(offsets: [statistics.mean], scales: [statistics.scale])
    }

    /// Returns the data set with scaled values, which are computed as Doubles and then rounded to floats. The labels
    /// are not copied. Nor are pixels, if all columns have the same divisor.
    ///
    /// Throws if the data set has a different number of columns than the training rows.
    package func applied(to dataset: DenseDataset) throws(InputError) -> DenseDataset {
        let width = scales.count
        guard dataset.columnCount == width else {
            throw InputError(
                at: dataset.name, found: "\(dataset.columnCount) columns",
                expected: "\(width), as in the training data")
        }
        let dataset = try dataset.takingLogarithms(of: logarithmicColumns)
        // Bytes are divided when they are read, so pixels only need a new divisor.
        if case .bytes(let pages, divisor: 1) = dataset.values, let divisor = commonDivisor {
            return dataset.with(values: .bytes(pages, divisor: divisor))
        }
        if let packing = dataset.packing { return try applied(to: dataset, packing) }
        try MemoryEstimate.requireRoomForCopy(of: dataset.rowCount * width, bytes: 4, at: dataset.name)
        let scaled = try PageBuffer<Float>(count: dataset.rowCount * width, hugePages: true)
        switch dataset.values {
        case .bytes(let pages, let divisor):
            precondition(divisor == 1, "the pixels are already scaled")
            unsafe rescale(pages.buffer.pointer, rowCount: dataset.rowCount, into: scaled.pointer)
        case .floats(let pages): unsafe rescale(pages.buffer.pointer, rowCount: dataset.rowCount, into: scaled.pointer)
        case .doubles(let pages): unsafe rescale(pages.buffer.pointer, rowCount: dataset.rowCount, into: scaled.pointer)
        }
        withExtendedLifetime(dataset) {}
        return dataset.with(values: .floats(ValuePages(scaled)))
    }

    /// Scales packed rows, which store a category as one number instead of a run of indicators. The result stays
    /// packed, unless the full matrix is small.
    private func applied(to dataset: DenseDataset, _ packing: PackedColumns) throws(InputError) -> DenseDataset {
        func scaled(_ value: Double, _ column: Int) -> Float {
            Float(((value.isNaN ? fills[column] : value) - offsets[column]) / scales[column])
        }
        let values = unsafe dataset.values.numbers
        let fields = packing.fields
        try MemoryEstimate.requireRoomForCopy(of: dataset.values.count, bytes: 4, at: dataset.name)
        let target = try PageBuffer<Float>(count: dataset.values.count, hugePages: true)
        let floats = unsafe target.pointer
        // A field is one stored number, and `first` is its first column in the full matrix. Category numbers must stay
        // unchanged, so they get offset 0, scale 1 and no fill value. `packing.scaled` scales their indicators.
        let ofStoredFields = Standardisation(
            offsets: fields.map { $0.categories == nil ? offsets[$0.first] : 0 },
            scales: fields.map { $0.categories == nil ? scales[$0.first] : 1 },
            fills: fields.map { $0.categories == nil ? fills[$0.first] : .nan })
        switch unsafe values {
        case .floats(let source): unsafe ofStoredFields.rescale(source, rowCount: dataset.rowCount, into: floats)
        case .doubles(let source): unsafe ofStoredFields.rescale(source, rowCount: dataset.rowCount, into: floats)
        case .bytes: preconditionFailure("\(dataset.name): packed rows of bytes")
        }
        let packed = dataset.with(values: .floats(ValuePages(target)), packing: try packing.scaled(scaled))
        return packing.isWorthwhile ? packed : packed.with(values: try packed.unpacked())
    }

    /// The same rows with scaled labels, sharing the values.
    ///
    /// - Precondition: this has one column, and the labels are numbers.
    package func applied(toLabelsOf dataset: DenseDataset) throws(InputError) -> DenseDataset {
        precondition(scales.count == 1 && dataset.classNames == nil, "\(scales.count) columns for labels")
        return dataset.with(labels: try applied(to: dataset.labels), classNames: nil)
    }

    package func applied(toLabelsOf dataset: SparseDataset) throws(InputError) -> SparseDataset {
        SparseDataset(
            name: dataset.name, featureCount: dataset.featureCount, countsFromZero: dataset.countsFromZero,
            nonzeros: dataset.nonzeros, labels: try applied(to: dataset.labels))
    }

    private func applied(to labels: LabelPages) throws(InputError) -> LabelPages {
        let scaled = try PageBuffer<Float>(count: labels.buffer.count)
        if let doubles = unsafe labels.doubles {
            unsafe rescale(doubles, rowCount: scaled.count, into: scaled.pointer)
        } else {
            unsafe rescale(labels.buffer.pointer, rowCount: scaled.count, into: scaled.pointer)
        }
        withExtendedLifetime(labels) {}
        return LabelPages(scaled)
    }

    /// The scale that all columns share, if it is an integer up to 255 and all offsets are 0; nil otherwise. Dividing a
    /// byte by such a scale gives the same float whether it is computed in Float or in Double.
    private var commonDivisor: Float? {
        guard let scale = scales.first, scale == scale.rounded(), scale <= 255 else { return nil }
        return offsets.allSatisfy { $0 == 0 } && scales.allSatisfy { $0 == scale } ? Float(scale) : nil
    }

    /// Writes the scaled values of a row-major matrix into `target`, on all cores.
    private func rescale<Value: DenseElement>(
        _ source: UnsafePointer<Value>, rowCount: Int, into target: UnsafeMutablePointer<Float>
    ) {
        Blocks.forEach(of: rowCount, length: Blocks.length(forRowsOf: scales.count)) { rows in
            unsafe rescale(source, rows: rows, into: target)
        }
    }

    private func rescale<Value: DenseElement>(
        _ source: UnsafePointer<Value>, rows: Range<Int>, into target: UnsafeMutablePointer<Float>
    ) {
        let width = scales.count
        let fills = fills.span
        let offsets = offsets.span
        let scales = scales.span
        for row in rows {
            let source = unsafe source + row * width
            let target = unsafe target + row * width
            for c in 0..<width {
                let value = unsafe source[c].number
                // Only NaN, which marks a missing value, differs from itself.
                let present = unsafe value == value ? value : fills[unchecked: c]
                unsafe target[c] = unsafe Float((present - offsets[unchecked: c]) / scales[unchecked: c])
            }
        }
    }
}

// MARK: Further training on new files

extension Standardisation {
    private func featureScale(of column: Int) -> FeatureScale {
        FeatureScale(offset: offsets[column], divisor: scales[column])
    }

    /// Returns a copy with wider scales for the numeric columns whose values in `dataset` are out of range.
    ///
    /// The `unused` columns do not affect the model, because they were constant or empty so far. They are fitted anew,
    /// so a column that is still constant becomes 0, and its weights stay 0.
    package func widened(to dataset: DenseDataset, unused: Set<Int>) throws(InputError) -> Standardisation {
        guard dataset.columnCount == scales.count else { return self }
        var offsets = offsets
        var scales = scales
        var fills = fills
        let statistics = try dataset.takingLogarithms(of: logarithmicColumns).columnStatistics()
        for (c, column) in statistics.enumerated() where dataset.columns[c].kind == .numeric {
            // The mean and the deviation of the new values after the old scaling.
            let mean = (column.mean - offsets[c]) / scales[c]
            let deviation = column.deviation / scales[c]
            let presentCount = dataset.rowCount - column.missing
            if unused.contains(c) && presentCount > 0 {
                offsets[c] = column.mean
                scales[c] = column.scale
                fills[c] = column.mean
            } else if let wider = featureScale(of: c).widened(
                count: presentCount, mean: mean, meanSquare: mean * mean + deviation * deviation)
            {
                offsets[c] = wider.offset
                scales[c] = wider.divisor
            }
        }
        var widened = Standardisation(offsets: offsets, scales: scales, fills: fills)
        widened.logarithmicColumns = logarithmicColumns
        return widened
    }

    /// The standardisation with room for new columns, which it does not scale.
    package func grown(by growth: FeatureGrowth) -> Standardisation {
        var grown = Standardisation(
            offsets: growth.spread(offsets, filling: 0), scales: growth.spread(scales, filling: 1),
            fills: growth.spread(fills, filling: 0))
        grown.logarithmicColumns = growth.places(of: logarithmicColumns.map { UInt32($0) }).map { Int($0) }
        return grown
    }

    /// The changes that `widened` has made to `old`.
    package func changes(since old: Standardisation) -> [ScaleChange] {
        scales.indices.compactMap { ScaleChange(feature: $0, from: old.featureScale(of: $0), to: featureScale(of: $0)) }
    }
}

extension ColumnStatistics {
    /// The statistics that the column would have if its missing values were replaced with 0.
    fileprivate func fillingZeros(rowCount: Int) -> ColumnStatistics {
        // `share` of the values are present. The variance is the new mean square, share (deviation^2 + mean^2), minus
        // the square of the new mean, (share mean)^2.
        let share = 1 - Double(missing) / Double(rowCount)
        let variance = share * (deviation * deviation + (1 - share) * mean * mean)
        return ColumnStatistics(
            missing: 0, mean: share * mean, deviation: variance.squareRoot(), minimum: min(minimum, 0),
            maximum: max(maximum, 0))
    }

    /// The divisor for standardising: normally the standard deviation. It is 1 if dividing by the deviation could
    /// overflow, or if the deviation is only rounding noise (at most 4 ulp of the mean).
    fileprivate var scale: Double { deviation.isNormal && deviation > 4 * mean.ulp ? deviation : 1 }
}
