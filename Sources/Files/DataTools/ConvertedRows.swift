// Writes the rows of `relaxed data convert`. The main thread uses this code.

package import Datasets
import Platform

/// Sparse or dense rows, to be written as LIBSVM text or CSV.
package struct ConvertedRows {
    package let hasLabels: Bool
    private let count: Int
    /// Returns the names of the columns.
    private let columns: () -> [String]
    /// Returns a row's label in two forms: `text` for CSV, which may be the name of a class, and `exact` for LIBSVM.
    private let label: (_ row: Int) -> (text: String, exact: Label)
    private let nonzeros: (_ row: Int) -> [(index: Int, value: Double)]

    /// Features beyond the first `features` are left out.
    package init(_ rows: SparseDataset, hasLabels: Bool, features: Int) {
        self.hasLabels = hasLabels
        count = rows.rowCount
        columns = { (0..<features).map { "f\($0 + 1)" } }
        label = { (rows.exactLabel(ofRow: $0).text, rows.exactLabel(ofRow: $0)) }
        nonzeros = { rows.features(ofRow: $0).filter { $0.index < features }.map { (Int($0.index), Double($0.value)) } }
    }

    package init(_ rows: DenseDataset) {
        hasLabels = rows.labelName != nil
        count = rows.rowCount
        columns = { rows.columns.map(\.name) }
        label = { row in
            let label = rows.exactLabel(ofRow: row)
            return (rows.classNames.map { $0[Int(rows.label(ofRow: row))] } ?? label.text, label)
        }
        nonzeros = { row in
            rows.values(ofRow: row).enumerated().filter { $0.element != 0 }.map { ($0.offset, $0.element) }
        }
    }

    package func writeLIBSVM(to file: inout RowWriter) throws {
        for row in 0..<count { try file.addSparse(label(row).exact, nonzeros(row)) }
    }

    package func writeCSV(to file: inout RowWriter) throws {
        let names = columns()
        try file.add(CSVRow.text((["label"] + names).map { CSVCell(name: $0) }))
        for row in 0..<count {
            var cells = [any CSVValue](repeating: CSVCell(number: "0"), count: 1 + names.count)
            cells[0] = CSVCell(name: label(row).text)
            for (index, value) in nonzeros(row) { cells[1 + index] = CSVCell(number: value.shortest) }
            try file.add(CSVRow.text(cells))
        }
    }
}

extension DenseDataset {
    /// The row and column of the first missing value; nil if there is none.
    package var firstMissingValue: (row: Int, column: DenseColumn)? {
        for row in 0..<rowCount {
            if let place = values(ofRow: row).firstIndex(where: \.isNaN) { return (row, columns[place]) }
        }
        return nil
    }
}
