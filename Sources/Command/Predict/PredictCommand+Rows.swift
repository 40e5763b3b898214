// `relaxed predict` scores sparse and dense rows. It runs on the main thread.

import CommandOptions
import Datasets
import Kernels
import Objectives
import Platform
import Prediction

extension PredictCommand {
    /// Turns the rows' labels into targets with `convert`. If the labels do not suit the model, this throws, except
    /// with `--out`: then the rows are returned unchanged, to be scored without targets.
    private func targets<Rows>(
        of rows: Rows, for figure: String = "accuracy", _ convert: (Rows) throws(InputError) -> Rows
    ) throws(InputError) -> (rows: Rows, hasTargets: Bool) {
        do throws(InputError) { return (try convert(rows), true) } catch {
            if given.out == nil { throw error }
            given.note("\(error); writing predictions without loss and \(figure)")
            return (rows, false)
        }
    }

    private func tableOptions(_ plan: DataPlan) -> DenseReader.Options {
        var options = plan.denseOptions
        // Line k of the predictions belongs to row k of the file.
        options.needsEveryRow = given.out != nil
        return options
    }

    /// Throws if there is nothing to do for a table without labels.
    private func requireOut(for name: String) throws(InputError) {
        guard given.out == nil else { return }
        throw InputError(
            at: name, found: "rows without labels",
            expected: "\(Options.output.out) for the predictions, or \(Options.data.label) for loss and accuracy")
    }

    // MARK: Sparse rows

    /// The rows, and whether they have labels. A model that was trained on a table has its `encoding`.
    private func sparseRows(
        _ input: DataInput, _ plan: DataPlan, _ team: WorkerTeam, fromZero: Bool, _ encoding: TableEncoding?
    ) throws
        -> (rows: SparseDataset, hasLabels: Bool)
    {
        if let encoding, input.format != .libsvm {
            let table = try plan.readSparseTable(input, tableOptions(plan), like: encoding, team: team)
            if !table.hasLabels { try requireOut(for: table.dataset.name) }
            return (table.dataset, table.hasLabels)
        }
        if input.format.isDense || input.format == .ratings {
            throw InputError(
                at: data, found: "data in the format \(input.format.rawValue)",
                expected: "sparse rows (libsvm), like the training data")
        }
        let rows = try plan.file(input, fromZero: fromZero).load(team: team, from: input).dataset
        if let most = encoding?.featureCount, rows.featureCount > most {
            throw InputError(
                at: data, found: "\(rows.featureCount) features",
                expected: "at most \(most), converted like the table that the model was trained on")
        }
        if rows.countsFromZero {
            given.note(
                "\(rows.name): features count from 0"
                    + (fromZero ? ", as in training" : ", but the model counts them from 1"))
        }
        // A sparse matrix has labels only if `--label` names their file.
        return (rows, !input.isSparseMatrix || given.label != nil)
    }

    /// Replaces the number in each line with the name of its class, if the labels of the training data were texts.
    private func named(_ lines: String, _ encoding: TableEncoding?) -> String {
        guard form == .labels, let names = encoding?.classNames else { return lines }
        let fields = Dictionary(
            uniqueKeysWithValues: names.enumerated().map { (Substring("\($0)"), field($1.printable)) })
        return lines.split(separator: "\n").map { (fields[$0] ?? String($0)) + "\n" }.joined()
    }

    func predict(_ input: DataInput, by model: LinearModel, _ plan: DataPlan, _ team: WorkerTeam) throws -> Prediction {
        let own = PositiveRule.model(positive: model.positiveLabel, negative: model.negativeLabel)
        let rule = try plan.positiveRule(among: model.table?.classNames) ?? own
        let (raw, isLabelled) = try sparseRows(input, plan, team, fromZero: model.countsFromZero, model.table)
        let (rows, hasTargets) =
            isLabelled
            ? try targets(of: raw) { rows throws(InputError) in
                model.loss.isClassification ? try rows.binary(positive: rule) : rows
            } : (raw, false)
        let objective = LinearObjective(loss: model.loss, intercept: model.intercept != nil)
        let evaluator = try LinearEvaluator(data: rows, objective: objective, features: model.weights.count)
        let evaluation = evaluator.evaluate(try SharedParameters(model), team: team)
        return Prediction(
            rows: rows.rowCount, lossName: "\(model.loss.rawValue) loss", evaluation: hasTargets ? evaluation : nil,
            // The loss is half the squared error.
            meanSquaredError: hasTargets && model.loss == .squared ? 2 * evaluation.loss : nil,
            positiveClass: model.loss.isClassification
                ? model.table?.classNames?.enumerated().first { "\($0.0)" == model.positiveLabel.text }?.1
                    ?? model.positiveLabel.text : nil,
            lines: given.out == nil ? "" : named(form.lines(evaluator.predictions, of: model), model.table))
    }

    func predict(_ input: DataInput, by model: SoftmaxModel, _ plan: DataPlan, _ team: WorkerTeam) throws -> Prediction
    {
        let classes = model.labels.count
        if given.positive != nil {
            throw InputError(at: "\(Options.data.positive)", "needs a binary model; this one has \(classes) classes")
        }
        let (raw, isLabelled) = try sparseRows(input, plan, team, fromZero: model.countsFromZero, model.table)
        let (rows, hasTargets) =
            isLabelled
            ? try targets(of: raw) { rows throws(InputError) in try rows.classified(as: model.labels) } : (raw, false)
        let evaluator = try SoftmaxEvaluator(
            data: rows, objective: model.objective, features: model.features, team: team)
        var evaluation = hasTargets ? evaluator.evaluate(model.parameters.span) : nil
        let isJoint = model.oneVersusRest == nil
        let scores = SoftmaxScores(
            isJoint && given.out == nil ? [] : try evaluator.scores(model.parameters.span), of: model)
        let hasProbabilities = isJoint || model.oneVersusRest == .logistic
        if !isJoint { evaluation?.loss = hasProbabilities ? scores.logLoss(of: rows) : .nan }
        return Prediction(
            rows: rows.rowCount, lossName: hasProbabilities ? "log-loss" : nil, evaluation: evaluation,
            classes: model.table?.classNames ?? model.labels.map(\.text),
            lines: given.out == nil ? "" : named(scores.lines(form), model.table))
    }

    // MARK: Dense rows

    /// Scores dense rows. They get the columns and the standardisation of the training data.
    func predict(_ input: DataInput, by model: DenseModel, _ plan: DataPlan, _ team: WorkerTeam) throws -> Prediction {
        guard input.format.isDense || input.format == .libsvm && model.countsFromZero != nil else {
            throw InputError(
                at: data, found: "data in the format \(input.format.rawValue)",
                expected: "dense rows, like the training data (columns: \(model.network.inputs))")
        }
        try plan.refuseSparseOptions(for: input)
        var options = tableOptions(plan)
        options.like = model.columns
        options.usualLabel = model.labelName
        var fromZero = model.countsFromZero ?? false
        let positive = try model.positive(given: plan.positive)
        let raw = try
            (input.format.isDense
            ? DenseReader(team: team, options: options).read(input)
            : plan.readAsDense(input, columns: model.network.inputs, fromZero: &fromZero, team: team)).noted(given)
        if let note = raw.missingNote { given.note(note) }
        if raw.labelName == nil { try requireOut(for: raw.name) }
        let (isSoftmax, outputs) = (model.network.loss == .softmax, model.network.outputs)
        let (labelled, hasTargets) =
            raw.labelName == nil
            ? (raw, false)
            : try targets(of: raw, for: isSoftmax ? "accuracy" : "R2") { rows throws(InputError) in
                if isSoftmax { return try rows.classified(as: model.classNames, positive: positive) }
                if outputs == 1 { return try rows.measured() }
                throw InputError(
                    at: rows.name, found: "one label per row",
                    expected: "\(outputs), one for each output of the model")
            }
        let rows = try model.standardised(labelled)
        let evaluation = hasTargets ? try model.evaluate(rows, team: team) : nil
        // The loss is half the squared error of the standardised targets.
        let scale = model.targetStandardisation?.scales[0] ?? 1
        let scores = given.out == nil ? [] : try model.predictions(for: rows, team: team)
        return Prediction(
            rows: rows.rowCount, lossName: isSoftmax ? "log-loss" : "squared loss, standardised",
            evaluation: evaluation, meanSquaredError: isSoftmax ? nil : evaluation.map { 2 * $0.loss * scale * scale },
            classes: isSoftmax ? model.classNames : nil,
            lines: isSoftmax
                ? form.lines(scores, classes: model.classNames.map { field($0.printable) })
                : PredictionForm.lines(scores, outputs: outputs))
    }
}
