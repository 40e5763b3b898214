// Carries what a model knows about its rows into the next model. One thread uses it before and after a run.

internal import Datasets
internal import Objectives
internal import Platform
internal import Training

/// What a model had learned before this run.
///
/// A linear model saves the curvature of its loss, which says how firmly its rows determine each weight. Further
/// training uses the curvature to avoid forgetting these rows.
struct EarlierKnowledge {
    /// The saved curvature of a model for dense rows; nil if there is none.
    let moments: InputMoments?
    /// The saved curvature of a model for sparse rows; nil if there is none.
    let curvature: FeatureCurvature?
    /// The dense inputs that had no effect so far; nil for a new model, in which no input has had an effect yet.
    let unusedInputs: Set<Int>?

    /// The two curvatures by which a `Blend` weighs the saved model against the new `rows`; nil if none was saved. For
    /// the new rows, the second derivative of the loss is taken as 1.
    func curvatures(before rows: StoredRows) throws(InputError) -> Continuation.Curvatures? {
        switch rows {
        case .sparse(let rows):
            guard let curvature else { return nil }
            return (curvature, try FeatureCurvature(of: rows))
        case .dense(let rows):
            guard let moments else { return nil }
            let count = Double(rows.rowCount)
            let columns = rows.columnStatistics()
            let ofNewRows = FeatureCurvature(
                total: count, features: Array(0..<UInt32(columns.count)), sums: columns.map { Float(count * $0.mean) },
                squares: columns.map { Float(count * ($0.mean * $0.mean + $0.deviation * $0.deviation)) })
            return moments.withoutCorrelations.map { ($0, ofNewRows) }
        }
    }

    /// Removes the inputs that have never varied from `model`.
    func removeConstantInputs(from model: inout DenseModel, trainedOn problem: DenseProblem) {
        let candidates = unusedInputs?.sorted() ?? Array(0..<problem.network.inputs)
        model.parameters = problem.withoutConstantInputs(model.parameters, among: candidates)
    }

    /// The saved moments plus those of the dense rows of `problem`, which count `weight` times. Without saved moments,
    /// the rows of `problem` stand in for all `allRows` rows, earlier and new.
    func moments(adding problem: DenseProblem, at parameters: [Float], allRows: Int, weight: Int) throws(InputError)
        -> InputMoments?
    {
        if weight == 0, let moments { return moments }
        let rowCount = moments == nil ? allRows : weight * problem.rowCount
        guard let ofNewRows = try InputMoments(of: problem, at: parameters, rowCount: rowCount) else { return nil }
        return moments?.adding(ofNewRows) ?? ofNewRows
    }

    /// Like `moments(adding:)`, for the sparse `rows` of `problem`.
    func curvature(
        adding rows: SparseDataset, of problem: any MinibatchProblem, at parameters: [Float], allRows: Int, weight: Int
    ) throws(InputError) -> FeatureCurvature? {
        if weight == 0, let curvature { return curvature }
        guard let secondDerivative = try problem.meanCurvature(at: parameters) else { return nil }
        let rowWeight = curvature == nil ? Double(allRows) / Double(rows.rowCount) : Double(weight)
        let ofNewRows = try FeatureCurvature(of: rows).scaled(by: secondDerivative * rowWeight)
        let all = curvature?.adding(ofNewRows) ?? ofNewRows
        // The squares of huge unscaled values can overflow.
        return all.isValid(featureCount: rows.featureCount) ? all : nil
    }
}
