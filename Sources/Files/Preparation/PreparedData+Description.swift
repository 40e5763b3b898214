// Describes prepared rows and their model for the user and the record.

package import Datasets
package import Measurement
internal import Objectives
internal import Platform
internal import Reporting
internal import Training

extension PreparedData: TrainingRows {
    package var lossName: String? { (problem as? DenseProblem)?.network.loss.rawValue ?? preparation.loss.rawValue }

    package var networkRecord: RunRecord.Network? {
        let sparseNetwork = (problem as? SparseNetworkProblem)?.network.perceptron
        guard let network = (problem as? DenseProblem)?.network ?? sparseNetwork else { return nil }
        return RunRecord.Network(
            inputs: network.inputs, hidden: network.hidden, outputs: network.outputs,
            activation: network.hidden.isEmpty ? nil : network.activation.rawValue, loss: network.loss.rawValue,
            parameters: network.parameterCount, standardise: preparation.scalingOfColumns.rawValue,
            label: train.dense?.labelName)
    }

    package func describe() -> String {
        func line(_ data: ProblemSummary.Rows, title: String? = nil) -> String {
            let perRow = Quantity.number(Double(data.nonzeros) / Double(max(1, data.rows)), digits: 3)
            return "\(title ?? baseName(data.name).printable): \(Quantity.grouped(data.rows)) rows"
                + (train.sparse == nil ? "" : ", \(Quantity.grouped(data.features)) features, \(perRow) per row")
        }
        let heldOutTitle = holdOut.map {
            switch $0 {
            case .every(let k): "one row in \(k)"
            case .share(let share): "\(Quantity.number(100 * share))% of the rows"
            }
        }
        var text = "train  " + line(problem.summary.train)
        if let rows = train.dense { text += ", \(Quantity.grouped(rows.columnCount)) columns (\(rows.columns.kinds))" }
        if let test = problem.summary.test { text += "\ntest   " + line(test, title: heldOutTitle) }
        if let model = networkRecord {
            let widths = ([model.inputs] + model.hidden + [model.outputs]).map { "\($0)" }.joined(separator: "-")
            text += "\nmodel  " + [widths, model.activation, model.loss].compactMap(\.self).joined(separator: ", ")
            text += ": \(Quantity.grouped(model.parameters)) parameters; columns standardised: \(model.standardise)"
        }
        return text + "\n"
    }
}

extension DenseColumn.Kind {
    package var name: String {
        switch self {
        case .numeric: "numeric"
        case .indicator: "indicator"
        case .pixel: "pixel"
        }
    }
}

extension [DenseColumn] {
    package var countsByKind: [String: Int] { reduce(into: [:]) { $0[$1.kind.name, default: 0] += 1 } }

    /// The number of columns of each kind, such as `5 indicator, 8 numeric`.
    package var kinds: String {
        countsByKind.sorted { $0.key < $1.key }.map { "\(Quantity.grouped($0.value)) \($0.key)" }
            .joined(separator: ", ")
    }
}
