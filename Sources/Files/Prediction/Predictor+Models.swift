// Scores sparse and dense rows with each kind of model. Any thread may call it, and the team or the spare cores work.

import Datasets
import Kernels
import Objectives
import Platform
import Preparation

extension Predictor {
    /// Scores rows that have the model's features, and targets if the task evaluates. A saved linear or softmax model
    /// takes unscaled rows. If floats are too inaccurate for that, an equivalent model scores the scaled rows.
    func score(_ rows: StoredRows, for task: Task, team: WorkerTeam) throws -> ScoredRows {
        try requireRoom(toScore: rows, for: task)
        var scorer = model
        var rows = rows
        if let equivalent = scaled.once({ model.onScaledRows }), let sparse = rows.sparse {
            scorer = equivalent.model
            rows = .sparse(try equivalent.scales.applied(to: sparse))
        }
        switch (scorer, rows) {
        case (.linear(let model), .sparse(let rows)): return try score(rows, by: model, task, team)
        case (.softmax(let model), .sparse(let rows)): return try score(rows, by: model, task, team)
        case (.dense(let model), .dense(let rows)): return try score(rows, by: model, task, team)
        case (.dense(let model), .sparse(let rows)): return try score(rows, by: model, task, team)
        default: preconditionFailure("the rows do not have the storage of the model")
        }
    }

    /// Throws unless the scores fit into memory, and the copies of the model that are made for them.
    private func requireRoom(toScore rows: StoredRows, for task: Task) throws(InputError) {
        // A linear model is copied for its evaluator, and a network on sparse rows into the order of its kernels.
        let (outputs, copies) =
            switch model {
            case .linear, .ratings: (1, task.evaluates ? 1 : 0)
            case .softmax(let model): (model.labels.count, 0)
            case .dense(let model): (model.network.outputs, model.trailer == nil ? 0 : 1)
            }
        // `onScaledRows` makes further copies, but only for a model with `interceptRemainders`.
        let unfoldingCopies = model.trailer?.details.interceptRemainders == nil ? 0 : 2
        var memory = MemoryEstimate(MemoryLayout<Float>.size * (copies + unfoldingCopies), times: model.weights.count)
        let rowCount = rows.sparse?.rowCount ?? rows.dense?.rowCount ?? 0
        // A score takes 4 bytes as a float, and 8 more as a double or as a sort key for the AUC.
        memory.add(12 * (task.predicts ? outputs : 1), times: rowCount)
        try memory.requireFit(at: name, "a model of \(model.weights.count) parameters for \(rowCount) rows")
    }

    /// The names of classes. A model of sparse rows saves named classes as their numbers.
    private func names(of labels: [String]) -> [String] {
        let names = model.trailer?.classNames ?? []
        return labels.map { label in
            if let number = Int(label), names.indices.contains(number) { names[number] } else { label }
        }
    }

    // MARK: Linear models

    /// Scores a sparse matrix with a linear model without copying it, which would take longer than the scores. Returns
    /// nil for other models and inputs, and if the rows need encoding, scaling or a note. The caller then reads them.
    func scoreInPlace(_ input: DataInput, _ reader: DataReader) throws -> ScoredRows? {
        guard case .linear(let linear) = model, linear.trailer.table == nil,
            linear.trailer.details.interceptRemainders == nil, let matrix = try SparseMatrix(input)
        else { return nil }
        let head = try matrix.head(nonzeros: SavedModel.sampledNonzeros, team: reader.team)
        guard model.noteOnNumbering(of: head, isArray: true) == nil else { return nil }
        var hasScoredAllRows = false
        let scores = unsafe linear.scores(count: matrix.rowCount) { score in
            hasScoredAllRows = unsafe matrix.forEachBlock { rows, block in
                unsafe score(block, 0..<rows.count, rows.lowerBound)
            }
        }
        return hasScoredAllRows ? result(rows: matrix.rowCount, by: linear, nil, scores: scores) : nil
    }

    private func score(_ rows: SparseDataset, by model: LinearModel, _ task: Task, _ team: WorkerTeam) throws
        -> ScoredRows
    {
        guard task.evaluates else {
            let scores = unsafe model.scores(count: rows.rowCount) { score in
                Blocks.forEach(of: rows.rowCount, length: rows.blockRows) { unsafe score(rows.rows, $0, 0) }
            }
            return result(rows: rows.rowCount, by: model, nil, scores: scores)
        }
        let objective = LinearObjective(loss: model.loss, intercept: model.intercept != nil)
        let evaluator = try LinearEvaluator(data: rows, objective: objective, features: model.weights.count)
        let evaluation = evaluator.evaluate(try SharedParameters(model), team: team)
        return result(rows: rows.rowCount, by: model, evaluation, scores: task.predicts ? evaluator.predictions : nil)
    }

    private func result(rows: Int, by model: LinearModel, _ evaluation: Evaluation?, scores: [Float]?) -> ScoredRows {
        let classes =
            model.loss.isClassification ? names(of: [model.negativeLabel.text, model.positiveLabel.text]) : []
        return ScoredRows(
            rows: rows, lossName: "\(model.loss.rawValue) loss", evaluation: evaluation,
            // The loss is half the squared error.
            meanSquaredError: classes.isEmpty ? evaluation.map { 2 * $0.loss } : nil, positiveClass: classes.last,
            predictions: scores.map {
                Predictions(meaning: classes.isEmpty ? .values : .binary, outputs: 1, classes: classes, floats: $0)
            })
    }

    private func score(_ rows: SparseDataset, by model: SoftmaxModel, _ task: Task, _ team: WorkerTeam) throws
        -> ScoredRows
    {
        let evaluator = try SoftmaxEvaluator(
            data: rows, objective: model.objective, features: model.features, team: team)
        var evaluation = task.evaluates ? evaluator.evaluate(model.parameters.span, figures: .auc) : nil
        // The evaluator's loss is that of a softmax. One-versus-rest models need the scores to compute their own.
        let isJoint = model.oneVersusRest == nil
        let predictions = Predictions(
            meaning: isJoint ? .softmax : .oneVersusRest, outputs: model.labels.count,
            classes: names(of: model.labels.map(\.text)),
            floats: isJoint && !task.predicts ? [] : try evaluator.scores(model.parameters.span))
        let hasProbabilities = isJoint || model.oneVersusRest == .logistic
        if !isJoint { evaluation?.loss = hasProbabilities ? predictions.logLoss(of: rows) : .nan }
        return ScoredRows(
            rows: rows.rowCount, lossName: hasProbabilities ? "log-loss" : nil, evaluation: evaluation,
            classes: predictions.classes, predictions: task.predicts ? predictions : nil)
    }

    // MARK: Networks

    private func score(_ raw: DenseDataset, by model: DenseModel, _ task: Task, _ team: WorkerTeam) throws -> ScoredRows
    {
        let rows = try model.standardised(raw)
        return result(
            rows: rows.rowCount, by: model, task.evaluates ? try model.evaluate(rows, team: team) : nil,
            scores: task.predicts ? try model.predictions(for: rows, team: team) : nil)
    }

    private func score(_ raw: SparseDataset, by model: DenseModel, _ task: Task, _ team: WorkerTeam) throws
        -> ScoredRows
    {
        var rows = try model.trailer?.details.scales?.applied(to: raw) ?? raw
        if task.evaluates, let targets = model.targetStandardisation { rows = try targets.applied(toLabelsOf: rows) }
        let network = try SparseNetwork(model.network)
        let parameters = sparseParameters.once { network.parameters(fromDense: model.parameters) }
        let evaluator = try SparseNetworkEvaluator(network, on: rows, team: team)
        return result(
            rows: rows.rowCount, by: model, task.evaluates ? evaluator.evaluate(parameters.span, figures: .auc) : nil,
            scores: task.predicts ? model.inUnitOfTargets(evaluator.scores(parameters.span)) : nil)
    }

    private func result(rows: Int, by model: DenseModel, _ evaluation: Evaluation?, scores: [Double]?) -> ScoredRows {
        let isSoftmax = model.network.loss == .softmax
        let classes = isSoftmax ? names(of: model.classNames) : nil
        // The loss is half the squared error of the standardised targets.
        let scale = model.targetStandardisation?.scales[0] ?? 1
        return ScoredRows(
            rows: rows, lossName: isSoftmax ? "log-loss" : "squared loss, standardised", evaluation: evaluation,
            meanSquaredError: isSoftmax ? nil : evaluation.map { 2 * $0.loss * scale * scale }, classes: classes,
            predictions: scores.map {
                Predictions(
                    meaning: isSoftmax ? .softmax : .values, outputs: model.network.outputs, classes: classes ?? [],
                    doubles: $0)
            })
    }
}

extension LinearModel {
    /// Scores `range` of `rows`. The score of row k goes to index `first` + k. Several threads may call it at once.
    fileprivate typealias Scoring = (_ rows: CSRRows, _ range: Range<Int>, _ first: Int) -> Void

    /// The scores of `count` rows. `visit` receives a `Scoring` function, and must call it for each block of rows.
    fileprivate func scores(count: Int, _ visit: (Scoring) -> Void) -> [Float] {
        var scores = [Float](repeating: 0, count: count)
        let intercept = intercept ?? 0
        unsafe weights.withUnsafeBufferPointer { weights in
            unsafe scores.withUnsafeMutableBufferPointer { scores in
                guard let start = scores.baseAddress, let model = weights.baseAddress else { return }
                unsafe visit { rows, range, first in
                    unsafe linearScores(
                        rows, range, weights: parameterPointer(model), features: weights.count, intercept: intercept,
                        into: start + first)
                }
            }
        }
        return scores
    }
}
