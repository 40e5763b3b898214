// `relaxed predict` scores sparse and dense rows. Runs on the main thread.

import CommandOptions
import Datasets
import Kernels
import Objectives
import Platform
import Prediction
import Preparation

extension PredictCommand {
    /// Scores the rows of `input`, mapped to the model's columns and classes. The feature scales are folded into the
    /// model if float precision allows it.
    func predict(_ input: DataInput, by model: SavedModel, _ reader: DataReader) throws -> Prediction {
        guard let preparation = DataPreparation(of: model) else { preconditionFailure("a model of ratings") }
        let columns = preparation.columns.predicting(input, count: model.featureCount)
        // No row may be skipped when predictions are written, because line k must belong to row k of the file.
        let file = try reader.read(input, like: columns, for: given.out == nil ? .inspecting : .predicting)
        try reader.checkWidth(of: file, features: model.featureCount)
        if let rows = file.rows.sparse, let note = model.noteOnNumbering(of: rows, isArray: input.isArray) {
            reader.add([note], on: rows.name)
        }
        for note in reader.notes { given.note(note) }
        if file.rows.sparse?.countsFromZero == true, preparation.columns.countsFromZero != true, !input.isArray {
            given.note("\(file.rows.name): features count from 0, and are moved up by one for the model")
        }
        var found = try score(file, by: model, preparation, reader)
        if given.out != nil, let labelled = reader.labelledRows(of: file, in: input, like: columns) {
            found.takeScores(of: try score(labelled, by: model, preparation, reader))
        }
        return found
    }

    private func score(
        _ file: DataReader.File, by model: SavedModel, _ preparation: DataPreparation, _ reader: DataReader
    ) throws -> Prediction {
        let labelled = try targets(of: file, for: model, preparation, positive: reader.plan.positive)
        let hasTargets = labelled != nil
        let team = reader.team
        try requireRoom(toScore: file.rows, by: model)
        var scorer = model
        var rows = labelled ?? file.rows
        if let scaled = model.onScaledRows, let sparse = rows.sparse {
            scorer = scaled.model
            rows = .sparse(try scaled.scales.applied(to: sparse))
        }
        switch (scorer, rows) {
        case (.linear(let model), .sparse(let rows)): return try score(rows, hasTargets, by: model, team)
        case (.softmax(let model), .sparse(let rows)): return try score(rows, hasTargets, by: model, team)
        case (.dense(let model), .dense(let rows)): return try score(rows, hasTargets, by: model, team)
        case (.dense(let model), .sparse(let rows)): return try score(rows, hasTargets, by: model, team)
        default: preconditionFailure("the rows do not have the storage of the model")
        }
    }

    /// Throws unless the scores fit into memory, and the copies of the model that are made for them.
    private func requireRoom(toScore rows: StoredRows, by model: SavedModel) throws(InputError) {
        let (outputs, copies) =
            switch model {
            case .linear, .ratings: (1, 1)
            case .softmax(let model): (model.labels.count, 0)
            case .dense(let model): (model.network.outputs, model.trailer == nil ? 0 : 1)
            }
        let unfolded = model.trailer?.details.interceptRemainders == nil ? 0 : 2
        var memory = MemoryEstimate(4 * (copies + unfolded), times: model.weights.count)
        let rowCount = rows.sparse?.rowCount ?? rows.dense?.rowCount ?? 0
        // A score exists as a float, and as a double or as a key for the AUC.
        memory.add(12 * (given.out == nil ? 1 : outputs), times: rowCount)
        try memory.requireFit(at: self.model, "a model of \(model.weights.count) parameters for \(rowCount) rows")
    }

    /// Returns the rows with their targets. Missing or unsuitable labels are an error, unless `--out` is given. With
    /// `--out` the result is then nil, because predictions can be written without labels.
    private func targets(
        of file: DataReader.File, for model: SavedModel, _ preparation: DataPreparation, positive: [String]?
    ) throws(InputError) -> StoredRows? {
        guard file.hasLabels else {
            if given.out != nil { return nil }
            throw InputError(
                at: file.rows.name, found: "rows without labels",
                expected: "\(Options.output.out) for the predictions, or \(Options.data.label) for loss and accuracy")
        }
        do throws(InputError) {
            if case .dense(let model) = model, preparation.loss == .squared, model.network.outputs > 1 {
                throw InputError(
                    at: file.rows.name, found: "one label per row",
                    expected: "\(model.network.outputs), one for each output of the model")
            }
            return try preparation.labels.naming(positive, in: file).applied(to: file.rows)
        } catch {
            if given.out == nil || error.setting != nil { throw error }
            given.note(
                "\(error); writing predictions without loss and \(preparation.loss == .squared ? "R2" : "accuracy")")
            return nil
        }
    }

    /// The labels as they are written to `--out`. These are class names if the training labels were strings.
    private func names(of labels: [Label], _ trailer: ModelTrailer) -> [String] {
        let names = trailer.classNames ?? []
        return labels.map { label in
            Int(label.text).flatMap { names.indices.contains($0) ? field(names[$0].printable) : nil } ?? label.text
        }
    }

    private func score(_ rows: SparseDataset, _ hasTargets: Bool, by model: LinearModel, _ team: WorkerTeam) throws
        -> Prediction
    {
        let objective = LinearObjective(loss: model.loss, intercept: model.intercept != nil)
        let evaluator = try LinearEvaluator(data: rows, objective: objective, features: model.weights.count)
        let evaluation = evaluator.evaluate(try SharedParameters(model), team: team, withAUC: hasTargets)
        let names = names(of: [model.negativeLabel, model.positiveLabel], model.trailer)
        return Prediction(
            rows: rows.rowCount, lossName: "\(model.loss.rawValue) loss", evaluation: hasTargets ? evaluation : nil,
            // The loss is half the squared error.
            meanSquaredError: hasTargets && model.loss == .squared ? 2 * evaluation.loss : nil,
            positiveClass: model.loss.isClassification
                ? model.trailer.classNames?.enumerated().first { "\($0.0)" == model.positiveLabel.text }?.1
                    ?? model.positiveLabel.text : nil,
            lines: given.out == nil ? nil : form.lines(evaluator.predictions, of: model, names: names))
    }

    private func score(_ rows: SparseDataset, _ hasTargets: Bool, by model: SoftmaxModel, _ team: WorkerTeam) throws
        -> Prediction
    {
        let evaluator = try SoftmaxEvaluator(
            data: rows, objective: model.objective, features: model.features, team: team)
        var evaluation = hasTargets ? evaluator.evaluate(model.parameters.span, figures: .auc) : nil
        let isJoint = model.oneVersusRest == nil
        let scores = SoftmaxScores(
            isJoint && given.out == nil ? [] : try evaluator.scores(model.parameters.span), of: model)
        let hasProbabilities = isJoint || model.oneVersusRest == .logistic
        if !isJoint { evaluation?.loss = hasProbabilities ? scores.logLoss(of: rows) : .nan }
        return Prediction(
            rows: rows.rowCount, lossName: hasProbabilities ? "log-loss" : nil, evaluation: evaluation,
            classes: model.trailer.classNames ?? model.labels.map(\.text),
            lines: given.out == nil
                ? nil : scores.lines(form, names: names(of: model.labels, model.trailer), separator: separator))
    }

    private func score(_ raw: DenseDataset, _ hasTargets: Bool, by model: DenseModel, _ team: WorkerTeam) throws
        -> Prediction
    {
        let rows = try model.standardised(raw)
        return prediction(
            rows: rows.rowCount, by: model, classes: model.classNames,
            hasTargets ? try model.evaluate(rows, team: team) : nil,
            scores: given.out == nil ? [] : try model.predictions(for: rows, team: team))
    }

    private func score(_ raw: SparseDataset, _ hasTargets: Bool, by model: DenseModel, _ team: WorkerTeam) throws
        -> Prediction
    {
        var rows = try model.trailer?.details.scales?.applied(to: raw) ?? raw
        if hasTargets, let targets = model.targetStandardisation { rows = try targets.applied(toLabelsOf: rows) }
        let network = try SparseNetwork(model.network)
        let parameters = network.parameters(fromDense: model.parameters)
        let evaluator = try SparseNetworkEvaluator(network, on: rows, team: team)
        // Named classes are saved as their numbers.
        let named = model.trailer?.classNames ?? []
        let classes = model.classNames.map { name in
            Int(name).flatMap { named.indices.contains($0) ? named[$0] : nil } ?? name
        }
        return prediction(
            rows: rows.rowCount, by: model, classes: classes,
            hasTargets ? evaluator.evaluate(parameters.span, figures: .auc) : nil,
            scores: given.out == nil ? [] : model.inUnitOfTargets(evaluator.scores(parameters.span)))
    }

    private func prediction(
        rows: Int, by model: DenseModel, classes: [String], _ evaluation: Evaluation?, scores: [Double]
    ) -> Prediction {
        let isSoftmax = model.network.loss == .softmax
        // The loss is half the squared error of the standardised targets.
        let scale = model.targetStandardisation?.scales[0] ?? 1
        return Prediction(
            rows: rows, lossName: isSoftmax ? "log-loss" : "squared loss, standardised",
            evaluation: evaluation, meanSquaredError: isSoftmax ? nil : evaluation.map { 2 * $0.loss * scale * scale },
            classes: isSoftmax ? classes : nil,
            lines: form.lines(
                scores, outputs: model.network.outputs, names: isSoftmax ? classes.map { field($0.printable) } : nil,
                separator: isSoftmax ? separator : " "))
    }
}
