// Summarises sparse rows for the record and for the automatic step size.

internal import DataRows
internal import Measurement

extension SparseDataset {
    var recordSummary: RunRecord.Data {
        RunRecord.Data(name: name, rows: rowCount, features: featureCount, nonzeros: nonzeroCount)
    }

    /// The mean of norm(x)^2 over the rows, plus 1 for an intercept.
    func meanRowNormSquared(intercept: Bool) -> Double {
        meanRowNormSquared + (intercept ? 1 : 0)
    }
}
