// `relaxed predict` scores sparse and dense rows. It runs on the main thread.

import CommandOptions
import Datasets
import Glibc
import Kernels
import Objectives
import Platform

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

    // MARK: Sparse rows

    private func sparseRows(_ input: DataInput, _ plan: DataPlan, _ team: WorkerTeam, fromZero: Bool) throws
        -> SparseDataset
    {
        if input.format.isDense || input.format == .ratings {
            throw InputError(
                at: data, found: "data in the format \(input.format.rawValue)",
                expected: "sparse rows (libsvm), like the training data")
        }
        let rows = try plan.file(input, fromZero: fromZero).load(team: team, from: input).dataset
        if rows.countsFromZero {
            given.note(
                "\(rows.name): features count from 0"
                    + (fromZero ? ", as in training" : ", but the model counts them from 1"))
        }
        return rows
    }

    /// A sparse matrix has labels only if `--label` names their file.
    private func isLabelled(_ input: DataInput) -> Bool { !input.isSparseMatrix || given.label != nil }

    func predict(_ input: DataInput, by model: LinearModel, _ plan: DataPlan, _ team: WorkerTeam) throws -> Prediction {
        let own = PositiveRule.model(positive: model.positiveLabel, negative: model.negativeLabel)
        let rule = try given.positive.map { text throws(InputError) in try PositiveRule(parsing: text) } ?? own
        let raw = try sparseRows(input, plan, team, fromZero: model.countsFromZero)
        let (rows, hasTargets) =
            isLabelled(input)
            ? try targets(of: raw) { rows throws(InputError) in
                model.loss.isClassification ? try rows.binary(positive: rule) : rows
            } : (raw, false)
        let objective = LinearObjective(loss: model.loss, intercept: model.intercept != nil)
        let evaluator = try LinearEvaluator(data: rows, objective: objective, features: model.weights.count)
        let evaluation = evaluator.evaluate(try SharedParameters(model), team: team)
        func line(_ score: Float) -> String {
            if form == .probabilities { return "\(sigmoid(Double(score)))\n" }
            if form == .scores || !model.loss.isClassification { return "\(score)\n" }
            return (score > 0 ? model.positiveLabel : model.negativeLabel).text + "\n"
        }
        return Prediction(
            rows: rows.rowCount, lossName: "\(model.loss.rawValue) loss", evaluation: hasTargets ? evaluation : nil,
            // The loss is half the squared error.
            meanSquaredError: hasTargets && model.loss == .squared ? 2 * evaluation.loss : nil,
            lines: given.out == nil ? [] : evaluator.predictions.map(line))
    }

    func predict(_ input: DataInput, by model: SoftmaxModel, _ plan: DataPlan, _ team: WorkerTeam) throws -> Prediction
    {
        let classes = model.labels.count
        if given.positive != nil {
            throw InputError(at: "\(Options.data.positive)", "needs a binary model; this one has \(classes) classes")
        }
        let raw = try sparseRows(input, plan, team, fromZero: model.countsFromZero)
        let (rows, hasTargets) =
            isLabelled(input)
            ? try targets(of: raw) { rows throws(InputError) in try rows.classified(as: model.labels) } : (raw, false)
        let evaluator = try SoftmaxEvaluator(
            data: rows, objective: model.objective, features: model.features, team: team)
        var evaluation = hasTargets ? evaluator.evaluate(model.parameters.span) : nil
        let isJoint = model.oneVersusRest == nil
        let scores =
            isJoint && given.out == nil ? [] : try evaluator.scores(model.parameters.span).map(Double.init)
        // If the classes were trained one by one, LIBLINEAR's probabilities are 1 / (1 + exp(-score)), divided by their
        // sum.
        let logarithms = isJoint ? scores : scores.map { -log1p(exp(-$0)) }
        let hasProbabilities = isJoint || model.oneVersusRest == .logistic
        if !isJoint { evaluation?.loss = hasProbabilities ? Self.logLoss(logarithms, of: rows, classes) : .nan }
        return Prediction(
            rows: rows.rowCount, lossName: hasProbabilities ? "log-loss" : nil, evaluation: evaluation,
            classes: model.labels.map(\.text),
            lines: lines(form == .probabilities ? logarithms : scores, names: model.labels.map(\.text)))
    }

    /// Returns the mean of -log p over the rows, where p is the softmax probability of the row's label.
    private static func logLoss(_ scores: [Double], of rows: SparseDataset, _ classes: Int) -> Double {
        let sum = (0..<rows.rowCount).reduce(0.0) { sum, row in
            let own = scores[row * classes..<(row + 1) * classes]
            let largest = own.max() ?? 0
            let total = own.reduce(0) { $0 + exp($1 - largest) }
            return sum + largest + log(total) - own[own.startIndex + Int(rows.label(ofRow: row))]
        }
        return sum / Double(max(1, rows.rowCount))
    }

    // MARK: Dense rows

    /// Scores dense rows. They get the columns and the standardisation of the training data.
    func predict(_ input: DataInput, by model: DenseModel, _ plan: DataPlan, _ team: WorkerTeam) throws -> Prediction {
        guard input.format.isDense else {
            throw InputError(
                at: data, found: "data in the format \(input.format.rawValue)",
                expected: "dense rows, like the training data (columns: \(model.network.inputs))")
        }
        var options = plan.denseOptions
        options.like = model.columns
        options.usualLabel = model.labelName
        let raw = try DenseReader(team: team, options: options).read(input).noted(given)
        if raw.labelName == nil, given.out == nil {
            throw InputError(
                at: raw.name, found: "rows without labels",
                expected: "\(Options.output.out) for the predictions, or \(Options.data.label) for loss and accuracy")
        }
        let (isSoftmax, outputs) = (model.network.loss == .softmax, model.network.outputs)
        let (labelled, hasTargets) =
            raw.labelName == nil
            ? (raw, false)
            : try targets(of: raw, for: isSoftmax ? "accuracy" : "R2") { rows throws(InputError) in
                if isSoftmax { return try rows.classified(as: model.classNames) }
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
                ? lines(scores, names: model.classNames.map(\.printable))
                : stride(from: 0, to: scores.count, by: outputs).map { Self.text(scores[$0..<$0 + outputs]) + "\n" })
    }

    // MARK: Lines

    /// Returns the lines to write for rows that have a score for each of the classes `names`; none without `--out`.
    private func lines(_ scores: [Double], names: [String]) -> [String] {
        if given.out == nil { return [] }
        return stride(from: 0, to: scores.count, by: names.count).map { first in
            let own = scores[first..<first + names.count]
            let line =
                switch form {
                case .scores: Self.text(own)
                case .labels: names[own.indices.reduce(first) { own[$1] > own[$0] ? $1 : $0 } - first]
                case .probabilities: Self.probabilities(own)
                }
            return line + "\n"
        }
    }

    private static func probabilities(_ scores: ArraySlice<Double>) -> String {
        let largest = scores.max() ?? 0
        let powers = scores.map { exp($0 - largest) }
        let sum = powers.reduce(0, +)
        return powers.map { "\($0 / sum)" }.joined(separator: " ")
    }

    /// Formats each score with the fewest digits that round-trip: as a `Float` if that is exact, otherwise as a
    /// `Double`.
    private static func text(_ scores: ArraySlice<Double>) -> String {
        scores.map { Double(Float($0)) == $0 ? "\(Float($0))" : "\($0)" }.joined(separator: " ")
    }
}
