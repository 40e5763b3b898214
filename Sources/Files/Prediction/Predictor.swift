// Reads rows for a saved model, and scores them. Any thread may call it. The threads of the `DataReader` do the work.

package import Datasets
package import Objectives
package import Platform
package import Preparation

/// The predictions of a model for some rows, and their evaluation.
package struct ScoredRows {
    package let rows: Int
    /// The name of the loss. Nil if the model has none, such as LIBLINEAR's one-versus-rest models without
    /// probabilities.
    package let lossName: String?
    /// Nil if the rows have no labels, or labels that the model does not have.
    package var evaluation: Evaluation?
    /// The number of rows that `evaluation` covers; nil if it covers all.
    package var labelledRows: Int?
    /// The mean squared error of a regression, in the squared unit of the targets.
    package var meanSquaredError: Double?
    /// The classes of a softmax, in the order of its scores.
    package var classes: [String]?
    /// The class that the scores of a binary model are for.
    package var positiveClass: String?
    /// For ratings: how many users and items the model does not have.
    package var unknown: RatingsDataset.Unknown?
    /// Nil unless they were asked for.
    package let predictions: Predictions?
}

/// A saved model that is ready to score rows. It keeps what it derives from the model from one call to the next.
package final class Predictor: Sendable {
    package enum Task {
        /// Loss and accuracy. The rows must have labels.
        case evaluating
        /// A prediction for each row. Labels are not used.
        case predicting
        /// The predictions, and the evaluation of those rows that have usable labels.
        case both

        var evaluates: Bool { self != .predicting }
        var predicts: Bool { self != .evaluating }
    }

    package let model: SavedModel
    /// How the model's training data were read.
    package let reading: ReadingRules
    /// The model's file, for messages.
    package let name: String
    /// How columns and labels become the model's inputs and targets. Nil only for a model of ratings.
    let preparation: DataPreparation?
    private let isUnfinished: Bool
    /// Caches `SavedModel.onScaledRows`: an equivalent model for scaled rows, used if unscaled rows would lose too much
    /// precision. The outer nil means "not computed yet", and the inner nil "not needed".
    let scaled = Locked<(model: SavedModel, scales: FeatureScales)??>(nil)
    /// The parameters of a network for sparse rows, in the order of its kernels.
    let sparseParameters = Locked<[Float]?>(nil)

    package init(_ model: SavedModel, name: String) {
        // A logistic model on dense rows predicts a score and a probability for each class.
        let model = if case .dense(let dense) = model { SavedModel.dense(dense.asSoftmax) } else { model }
        self.model = model
        self.name = name
        reading = model.reading
        preparation = DataPreparation(of: model)
        isUnfinished = model.history?.unfinished != nil
    }

    private var isRatingsModel: Bool { preparation == nil }

    /// Throws if the model cannot give this form.
    package func check(_ form: PredictionForm) throws(InputError) {
        if form == .probabilities, let loss = lossWithoutProbabilities {
            throw InputError(at: .write, found: "probabilities for a \(loss) model", expected: "labels or scores")
        }
        if form != .labels, isRatingsModel {
            throw InputError(at: "\(Setting.write) \(form.rawValue)", "cannot be used with a model of ratings")
        }
    }

    /// Opens the data of a plan.
    package func open(_ plan: DataPlan) throws(InputError) -> DataInput {
        try plan.open(as: isRatingsModel ? .ratings : nil, after: reading)
    }

    /// Scores the rows of `input`. Notes go to the reader.
    package func score(_ input: DataInput, for task: Task, _ reader: DataReader) throws -> ScoredRows {
        // In these cases, the input may be read a second time to get the rows that have labels or ratings.
        input.keepsText = task == .both || (task.evaluates && isRatingsModel)
        defer { if isUnfinished { reader.notes.append("the last run of this model did not finish") } }
        if case .ratings(let model) = model { return try score(input, by: model, for: task, reader) }
        guard let preparation else { preconditionFailure("only ratings have no preparation") }
        if task == .predicting, let scored = try scoreInPlace(input, reader) { return scored }
        let columns = preparation.columns.predicting(input, count: model.featureCount)
        // No row may be skipped for predictions, because prediction k must belong to row k of the file.
        let file = try reader.read(input, like: columns, for: task.predicts ? .predicting : .inspecting)
        try reader.checkWidth(of: file, features: model.featureCount)
        if let rows = file.rows.sparse, let note = model.noteOnNumbering(of: rows, isArray: input.isArray) {
            reader.add([note], on: rows.name)
        }
        let fileCountsFromZero = file.rows.sparse?.countsFromZero ?? false
        let modelCountsFromZero = preparation.columns.countsFromZero ?? false
        if fileCountsFromZero && !modelCountsFromZero && !input.isArray {
            reader.add(["features count from 0, and are moved up by one for the model"], on: file.rows.name)
        }
        var scored = try score(file, for: task, preparation, reader)
        // A table may lose its labels when it is read for predicting. Its labelled rows are then read and scored again,
        // only for the evaluation. The predictions above still cover all rows.
        if task == .both, let labelled = reader.labelledRows(of: file, in: input, like: columns) {
            let labelledScores = try score(labelled, for: task, preparation, reader)
            scored.evaluation = labelledScores.evaluation
            scored.meanSquaredError = labelledScores.meanSquaredError
            scored.labelledRows = labelledScores.evaluation == nil ? nil : labelledScores.rows
        }
        return scored
    }

    private func score(_ file: DataReader.File, for task: Task, _ preparation: DataPreparation, _ reader: DataReader)
        throws -> ScoredRows
    {
        guard task.evaluates, let labelled = try targets(of: file, for: task, preparation, reader) else {
            return try score(file.rows, for: .predicting, team: reader.team)
        }
        return try score(labelled, for: task, team: reader.team)
    }

    /// Returns the rows with their targets. Missing or unsuitable labels are an error, unless there are predictions to
    /// make without them. The result is then nil.
    private func targets(of file: DataReader.File, for task: Task, _ preparation: DataPreparation, _ reader: DataReader)
        throws(InputError) -> StoredRows?
    {
        guard file.hasLabels else {
            if task.predicts { return nil }
            throw InputError(
                at: file.rows.name, found: "rows without labels",
                expected: "\(Setting.out) for the predictions, or \(Setting.label) for loss and accuracy")
        }
        do throws(InputError) {
            if case .dense(let model) = model, preparation.loss == .squared, model.network.outputs > 1 {
                throw InputError(
                    at: file.rows.name, found: "one label per row",
                    expected: "\(model.network.outputs), one for each output of the model")
            }
            return try preparation.labels.naming(reader.plan.positive, in: file).applied(to: file.rows)
        } catch {
            // An error in one of the user's options is never reduced to a note.
            if !task.predicts || error.setting != nil { throw error }
            let metric = preparation.loss == .squared ? "R2" : "accuracy"
            reader.notes.append("\(error); writing predictions without loss and \(metric)")
            return nil
        }
    }

    private func score(_ input: DataInput, by model: RatingsModel, for task: Task, _ reader: DataReader) throws
        -> ScoredRows
    {
        let known = (model.users, model.items)
        let data = try reader.ratings(input, like: known, needsValues: false, needsEveryRow: task.predicts).dataset
        var rated: RatingsDataset?
        if task.evaluates {
            // If only some rows have ratings, they are read again as training would read them.
            let trainingReader = DataReader(reader.plan, team: reader.team, after: reading)
            rated = data.hasValues ? data : try? trainingReader.ratings(input, like: known).dataset
        }
        let evaluation = try rated.map {
            try RatingsEvaluator(data: $0, shape: model.shape).evaluate(model.parameters.span, team: reader.team)
        }
        return ScoredRows(
            rows: data.rowCount, lossName: "squared loss", evaluation: evaluation,
            labelledRows: data.hasValues ? nil : rated?.rowCount, unknown: data.unknown,
            predictions: task.predicts
                ? Predictions(meaning: .values, outputs: 1, classes: [], floats: model.predictions(for: data)) : nil)
    }

    /// The loss of a model that gives no probabilities; nil for one that does.
    private var lossWithoutProbabilities: String? {
        switch model {
        case .linear(let model): model.loss == .logistic ? nil : model.loss.rawValue
        case .softmax(let model): model.oneVersusRest.flatMap { $0 == .logistic ? nil : $0.rawValue }
        case .dense(let model): model.network.loss == .softmax ? nil : model.network.loss.rawValue
        case .ratings: "ratings"
        }
    }
}
