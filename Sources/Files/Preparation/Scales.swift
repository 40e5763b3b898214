// Chooses and applies the scales of columns and targets. One thread uses it before a run.

internal import Datasets
internal import Measurement
internal import Platform

/// The scaling of a model's inputs and targets, fitted to its training rows.
struct Scales: Codable, Sendable {
    var scaling = ColumnScaling.byKind
    /// The standardisation of dense rows, and of the targets of dense rows or of a network. Standardised targets make the
    /// squared loss and its step size independent of the targets' unit.
    var inputs, targets: Standardisation?
    /// The scales of sparse rows. Rows from a table have already been scaled by its `TableEncoding`.
    var features: FeatureScales?

    func applied(to rows: StoredRows) throws -> StoredRows {
        switch rows {
        case .sparse(let rows):
            let rows = try features?.applied(to: rows) ?? rows
            return .sparse(try targets?.applied(toLabelsOf: rows) ?? rows)
        case .dense(let rows):
            let rows = try (inputs ?? Standardisation(fitting: rows, method: .none)).applied(to: rows)
            return .dense(try targets?.applied(toLabelsOf: rows) ?? rows)
        }
    }
}

extension Scales {
    init(fitting rows: StoredRows, _ columns: ColumnMap, loss: ModelLoss, _ reader: DataReader) throws {
        let plan = reader.plan
        self.init(scaling: plan.scaling ?? .byKind)
        switch rows {
        case .dense(let rows):
            inputs = try Standardisation(fitting: rows, scaling: scaling)
            targets = loss == .squared ? Standardisation(fittingLabelsOf: rows) : nil
        case .sparse(let rows):
            if columns.encoding != nil {
                // A table has scaled its numeric columns while it was read. Only `.all` also scales the categories.
                if scaling != .all { scaling = .unscaled }
            } else if scaling == .logarithmic {
                throw InputError(at: .standardise, "log needs a table or dense rows: weights cannot absorb a logarithm")
            } else if plan.scaling == nil, columns.countsFromZero != nil {
                // Only a file of numbered features has `countsFromZero`.
                scaling = try Self.usualScaling(of: rows, reader)
            }
            // The squared loss standardises the labels of sparse rows, tables included, only for a neural network.
            if loss == .squared, plan.hidden != nil { targets = Standardisation(fitting: rows.labels) }
            features = try FeatureScales(
                fitting: rows, scaling, except: columns.encoding?.scaledFeatures ?? [],
                hasIntercept: plan.intercept ?? true,
                centresTargets: loss == .squared && targets == nil && plan.scaling != .unscaled)
        }
    }

    /// Returns the scales of a saved model, widened where `rows` are out of range. A model without scales gets none.
    /// `unused` are the inputs that a network ignores so far.
    func widened(to rows: StoredRows, _ columns: ColumnMap, unused: Set<Int>, _ reader: DataReader) throws -> Scales {
        var widened = self
        switch rows {
        case .dense(let rows):
            if scaling != .unscaled { widened.inputs = try inputs?.widened(to: rows, unused: unused) }
        case .sparse(let rows) where columns.encoding == nil:
            if features?.features.isEmpty == false {
                widened.features = try features?.widened(to: rows)
            } else if let warning = try rows.largeFeatureWarning() {
                reader.notes.append(warning)
            }
        case .sparse: break  // The scales of a table were widened while it was read.
        }
        return widened
    }

    /// The default scaling of a sparse file. It is usually none, because the file's author has probably scaled the
    /// features already.
    private static func usualScaling(of rows: SparseDataset, _ reader: DataReader) throws -> ColumnScaling {
        let isNetwork = reader.plan.hidden != nil
        // The initial weights of a neural network suit inputs of about 1. Features count as large if the mean square of
        // the nonzeros exceeds 100.
        if isNetwork, rows.meanRowNormSquared * Double(rows.rowCount) > 100 * Double(rows.nonzeroCount) {
            reader.add(["the features are large for a neural network, so they are standardised"], on: rows.name)
            return .byKind
        }
        let warning = try rows.scaleWarning()
        let mayScale = reader.plan.scalesAsNeeded || isNetwork
        guard mayScale, try warning != nil || rows.hasMixedUnits() else {
            if let warning { reader.notes.append(warning) }
            return .unscaled
        }
        reader.add(["the features have very different scales, so they are standardised"], on: rows.name)
        return .byKind
    }
}
