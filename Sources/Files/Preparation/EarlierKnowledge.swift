// Adds to a dense model what further training needs to know about its rows. One thread uses it after a run.

internal import Objectives
internal import Platform
internal import Training

/// What a dense model had learned before this run.
struct EarlierKnowledge {
    /// The curvature from the earlier rows; nil for a new model, and if the saved one has none.
    let moments: InputMoments?
    /// The inputs that had no effect so far; nil for a new model, in which none has.
    let unusedInputs: Set<Int>?

    /// Removes the inputs that have never varied from `model`.
    func removeConstantInputs(from model: inout DenseModel, trainedOn problem: DenseProblem) {
        let candidates = unusedInputs?.sorted() ?? Array(0..<problem.network.inputs)
        model.parameters = problem.withoutConstantInputs(model.parameters, among: candidates)
    }

    /// Adds the curvature from all its rows so far to `model`. The rows of `problem` count `weight` times.
    func addCurvature(to model: inout DenseModel, trainedOn problem: DenseProblem, allRows: Int?, weight: Int)
        throws(InputError)
    {
        if weight == 0, let moments {
            model.notes[InputMoments.key] = moments.json
            return
        }
        // Without saved moments, the earlier rows are taken to resemble these.
        let rowCount = moments == nil ? allRows ?? problem.rowCount : weight * problem.rowCount
        guard let own = try InputMoments(of: problem, at: model.parameters, rowCount: rowCount) else { return }
        model.notes[InputMoments.key] = (moments?.adding(own) ?? own).json
    }
}
