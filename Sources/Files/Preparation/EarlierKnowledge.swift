// Carries what a model knows about its rows into the next model. One thread uses it before and after a run.

internal import Datasets
internal import Objectives
internal import Platform
internal import Training

/// What a model had learned before this run.
struct EarlierKnowledge {
    /// The curvature from the earlier rows of a linear model, for dense rows and for sparse ones. Both are nil for a new
    /// model, and if the saved one has none.
    let moments: InputMoments?
    let curvature: FeatureCurvature?
    /// The dense inputs that had no effect so far; nil for a new model, in which no input has had an effect yet.
    let unusedInputs: Set<Int>?

    /// The curvatures from which a `Blend` is made: that of the earlier rows, and that of `rows` if the loss had a
    /// curvature of 1.
    func curvatures(before rows: StoredRows) throws(InputError) -> Continuation.Curvatures? {
        switch rows {
        case .sparse(let rows):
            guard let curvature else { return nil }
            return (curvature, try FeatureCurvature(of: rows))
        case .dense(let rows):
            guard let moments else { return nil }
            let count = Double(rows.rowCount)
            let columns = rows.columnStatistics()
            let new = FeatureCurvature(
                total: count, features: Array(0..<UInt32(columns.count)), sums: columns.map { Float(count * $0.mean) },
                squares: columns.map { Float(count * ($0.mean * $0.mean + $0.deviation * $0.deviation)) })
            return moments.withoutCorrelations.map { ($0, new) }
        }
    }

    /// Removes the inputs that have never varied from `model`.
    func removeConstantInputs(from model: inout DenseModel, trainedOn problem: DenseProblem) {
        let candidates = unusedInputs?.sorted() ?? Array(0..<problem.network.inputs)
        model.parameters = problem.withoutConstantInputs(model.parameters, among: candidates)
    }

    /// The moments of all dense rows so far. The rows of `problem` count `weight` times. Without saved moments, the
    /// earlier rows are taken to resemble these, and `allRows` is the number of both.
    func moments(adding problem: DenseProblem, at parameters: [Float], allRows: Int, weight: Int) throws(InputError)
        -> InputMoments?
    {
        if weight == 0, let moments { return moments }
        let rowCount = moments == nil ? allRows : weight * problem.rowCount
        return try InputMoments(of: problem, at: parameters, rowCount: rowCount).map { moments?.adding($0) ?? $0 }
    }

    /// Like `moments(adding:)`, for the sparse `rows` of `problem`.
    func curvature(
        adding rows: SparseDataset, of problem: any MinibatchProblem, at parameters: [Float], allRows: Int, weight: Int
    ) throws(InputError) -> FeatureCurvature? {
        if weight == 0, let curvature { return curvature }
        guard let mean = try problem.meanCurvature(at: parameters) else { return nil }
        let times = curvature == nil ? Double(allRows) / Double(rows.rowCount) : Double(weight)
        let ofNewRows = try FeatureCurvature(of: rows).scaled(by: mean * times)
        let all = curvature?.adding(ofNewRows) ?? ofNewRows
        // The squares of huge unscaled values can overflow.
        return all.isValid(featureCount: rows.featureCount) ? all : nil
    }
}
