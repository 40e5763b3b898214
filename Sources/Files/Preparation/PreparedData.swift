// Fits a preparation to training rows, applies it, and saves it with the model. One thread uses it before and after a
// run.

package import Datasets
internal import Measurement
package import Objectives
package import Platform
internal import Reporting
package import Training

/// Training and test rows as `relaxed train` prepares them, and the model to train on them.
///
/// ```swift
/// var plan = DataPlan(path: "houses.csv")
/// (plan.label, plan.holdOut) = ("price", .every(5))
/// let data = try PreparedData(plan, team: team)
/// ```
package struct PreparedData {
    package private(set) var problem: any MinibatchProblem
    package private(set) var preparation: DataPreparation
    package let train: StoredRows
    package let test: StoredRows?
    /// Notes for the user about the data, one sentence each.
    package let notes: [String]
    package let format: DataFormat?
    /// "an array" or "a sparse matrix", for errors; nil for text.
    private let kindOfArray: String?
    package let groups: RowGroups?
    package let continuation: Continuation?
    /// The saved model that these rows continue, with their new categories.
    package let start: StartingModel?
    private var savedOptimizerState: OptimizerState?
    package let readSeconds: Double
    /// How the test rows were split off the training file; nil if they were not.
    let holdOut: HoldOut?
    /// The scales of a saved model that were widened for these rows.
    let scaleChanges: [ScaleChange]
    /// The history to save if the run is interrupted or diverges.
    private let unfinishedHistory: TrainingHistory
    /// The curvature and the unused inputs of `start`; nil if each process reads its own file.
    private let knowledge: EarlierKnowledge?
    /// The features of sparse rows that have never varied. A model with intercepts is saved without them.
    private let constants: ConstantFeatures?
    /// The features that occur in the training rows. Nil unless the rows are sparse, and train a new neural network.
    private let seen: SeenFeatures?

    /// Reads with the threads of `team`. Throws `InputError` if the plan does not suit the data, and for ratings.
    package init(_ plan: DataPlan, team: WorkerTeam) throws {
        try plan.check()
        let input = try plan.open()
        if input.format == .ratings {
            throw InputError(at: input.path, found: "ratings", expected: "data for a linear model or a network")
        }
        try self.init(input, DataReader(plan, team: team), like: nil)
    }

    /// Reads, labels, splits and scales the rows, and builds the problem. If there is a `saved` model, the rows are
    /// prepared as its training rows were, except that its scales may widen and it may gain features.
    init(_ input: DataInput, _ reader: DataReader, like saved: StartingModel?) throws {
        let begin = monotonicNanoseconds()
        let plan = reader.plan
        let files = OwnFiles(reader)
        var file = try files.read(input, continuing: saved)
        let start = try saved?.grown(to: file.columns, at: file.rows.name)
        self.start = start
        let savedPreparation = start?.preparation
        var reading = reader.remember(input, file.spelling, classes: file.columns.encoding == nil ? file.classes : nil)
        try start?.giveFeatures(to: &file, of: input, reader)

        // Turn the labels into targets, and read or hold out the test rows.
        let labelsOfAllFiles = try files.allLabels(of: file)
        let labels = try files.agreed {
            try savedPreparation?.labels.naming(plan.positive, in: labelsOfAllFiles ?? file)
                ?? LabelMap(fitting: labelsOfAllFiles ?? file, loss: plan.loss, positive: plan.positive)
        }
        var train = try labels.applied(to: file.rows)
        let hasFixedNumbering = !input.isSparseMatrix || start != nil
        var test = try Self.readTest(like: &file, hasFixedNumbering: hasFixedNumbering, reader).map(labels.applied)
        holdOut = test == nil ? plan.holdOut : nil
        if let holdOut { (train, test) = try train.split(holdOut, seed: plan.seed, groups: &file.groups) }
        // Here and after scaling, free the earlier copy of the rows before the next one is made.
        file.rows = train
        if start == nil {
            let targetsOfAllFiles = try labelsOfAllFiles.map { try labels.applied(to: $0.rows) }
            try (targetsOfAllFiles ?? train).refuseOneClass()
        }
        if labels.loss != .squared, let holdOut, let note = test?.note(onClassesHeldOutBy: holdOut, from: train) {
            reader.notes.append(note)
        }
        // Find the groups before scaling, because they are named after the original values.
        if file.groups == nil, let column = plan.partition?.groupColumn, let rows = train.sparse {
            file.groups = try RowGroups(column: column, floats: rows.values(ofColumn: column))
        }

        // Fit the scales, and record what the model must save about its rows.
        let scales = try files.agreed {
            try savedPreparation?.scales.widened(to: train, file.columns, unused: start?.unusedInputs ?? [], reader)
                ?? Scales(fitting: train, file.columns, loss: labels.loss, reader)
        }
        if start == nil, train.sparse != nil { reading.scaling = Self.scalingToSave(file.columns, scales, plan) }
        let fileHistory = try files.history(of: train)
        unfinishedHistory = StartingModel.unfinishedHistory(from: saved, on: fileHistory)
        let preparation = DataPreparation(
            columns: file.columns, labels: labels, scales: scales,
            history: start == nil ? fileHistory : fileHistory.following(savedPreparation?.history), reading: reading)
        self.preparation = preparation

        // Adapt what a saved model knows to the widened scales, and then scale the rows.
        scaleChanges = savedPreparation.map(preparation.scaleChanges) ?? []
        let moments = start?.moments(after: scaleChanges, for: train)
        let newFeatureShare = start?.newShare(of: train)
        let unused = start?.unusedInputs
        let earlier = EarlierKnowledge(
            moments: moments, curvature: start?.curvature(after: scaleChanges), unusedInputs: unused)
        // The rows of one process do not show what all rows have taught the model.
        knowledge = plan.hasOwnFile ? nil : earlier
        let effectiveChanges = scaleChanges.filter { unused?.contains($0.feature) != true }
        if let note = preparation.note(on: effectiveChanges, of: train) { reader.notes.append(note) }
        train = try scales.applied(to: train)
        file.rows = train
        test = try test.map(scales.applied)
        let curvatures = try knowledge?.curvatures(before: train)
        // The share is nil for a new model, which continues nothing.
        continuation = newFeatureShare.map {
            Continuation(
                on: fileHistory, after: savedPreparation?.history, newShare: $0, isFactorisation: false,
                moments: moments, curvatures: curvatures)
        }

        // Find the features that the model cannot learn, because they never vary or never occur.
        if !plan.hasOwnFile, let rows = train.sparse {
            constants = start == nil ? ConstantFeatures(of: rows) : start?.constants?.remaining(in: rows)
        } else {
            constants = nil
        }
        let hasIntercept = plan.intercept ?? start?.hasIntercept ?? true
        if let constants, let rows = test?.sparse, hasIntercept {
            // Give the test rows the constant values, so that the run evaluates what the saved model will predict.
            test = .sparse(try constants.imposed(on: rows))
        }
        let isNewNetwork = plan.hidden != nil && start == nil
        seen = isNewNetwork ? try train.sparse.map(files.seenFeatures) : nil
        self.train = train
        self.test = test
        problem = try Self.problem(self.train, self.test, preparation, plan, seen: seen, like: start)
        notes = try files.notes()
        format = input.format
        kindOfArray = input.kindOfArray
        groups = file.groups
        readSeconds = Double(monotonicNanoseconds() - begin) / 1e9
    }

    /// The scaling that a new model for sparse rows saves in its reading rules; nil for unscaled numbered features.
    private static func scalingToSave(_ columns: ColumnMap, _ scales: Scales, _ plan: DataPlan) -> ColumnScaling? {
        guard let table = columns.encoding else { return scales.scaling == .unscaled ? nil : scales.scaling }
        return plan.scaling ?? (table.hasLogarithms ? .logarithmic : .byKind)
    }

    /// Reads the test file, if there is one. Unless the training file `hasFixedNumbering`, the test file decides
    /// whether features count from 0.
    private static func readTest(like train: inout DataReader.File, hasFixedNumbering: Bool, _ reader: DataReader)
        throws -> StoredRows?
    {
        guard let path = try reader.plan.testPath() else { return nil }
        guard case .features = train.columns, let rows = train.rows.sparse else {
            // The training rows are dense, or come from a table or an array.
            let input = try reader.openedTest?.input ?? reader.plan.openUnchecked(path, after: reader.earlier)
            let test = try reader.read(input, like: train.columns, for: .testing)
            if let rows = train.rows.dense { try reader.checkWidth(of: test, features: rows.columnCount) }
            return test.rows
        }
        let input = try DataInput(path, format: .libsvm, encoding: reader.plan.encoding, earlier: reader.earlier)
        let test = try reader.read(input, like: train.columns, for: .testing)
        try reader.checkWidth(of: test, features: rows.featureCount)
        if hasFixedNumbering { try test.rows.sparse?.requireNumbering(of: rows) } else { train.columns = test.columns }
        return test.rows
    }

    // MARK: The model

    /// Builds the training problem: a neural network, a softmax or a linear model, on dense or sparse rows.
    private static func problem(
        _ train: StoredRows, _ test: StoredRows?, _ preparation: DataPreparation, _ plan: DataPlan,
        seen: SeenFeatures?, like start: StartingModel?
    ) throws -> any MinibatchProblem {
        let l2 = plan.l2 ?? 0
        let layers = try plan.layers(like: start?.network)
        let labels = preparation.labels
        func perceptron(inputs: Int) throws(InputError) -> MultilayerPerceptron {
            if let intercept = plan.intercept {
                throw InputError(
                    at: intercept ? Setting.intercept : .noIntercept,
                    layers.hidden.isEmpty
                        ? "is for libsvm, and for tables with \(Setting.sparse)" : "cannot be combined with a network")
            }
            let loss = labels.loss.outputLoss(hasHiddenLayers: !layers.hidden.isEmpty)
            return try MultilayerPerceptron(
                inputs: inputs, hidden: layers.hidden, outputs: loss == .softmax ? max(1, labels.classes.count) : 1,
                activation: layers.activation, loss: loss, l2: l2)
        }
        switch train {
        case .dense(let train):
            let network = try perceptron(inputs: train.columnCount)
            let problem = try DenseProblem(network: network, train: train, test: test?.dense)
            if layers.hidden.isEmpty || plan.hasOwnFile { return problem }
            return problem.testingWithoutConstantInputs(
                among: start?.unusedInputs.sorted() ?? Array(0..<network.inputs))
        case .sparse(let train) where !layers.hidden.isEmpty:
            let network = try SparseNetwork(perceptron(inputs: train.featureCount), seen: seen)
            return try SparseNetworkProblem(network, train: train, test: test?.sparse)
        case .sparse(let train):
            let intercept = plan.intercept ?? start?.hasIntercept ?? true
            if !intercept, preparation.scales.features?.hasOffsets == true {
                throw InputError(at: .noIntercept, "cannot share centred rows; add \(Setting.standardise) none")
            }
            // `LossKind` has every loss but the softmax.
            guard let loss = LossKind(rawValue: labels.loss.rawValue) else {
                return try SoftmaxProblem(l2: l2, intercept: intercept, train: train, test: test?.sparse)
            }
            return LinearProblem(
                objective: LinearObjective(loss: loss, l2: l2, intercept: intercept), train: train, test: test?.sparse)
        }
    }

    package func withModel(of plan: DataPlan, like start: StartingModel?) throws -> Self {
        if let format { try plan.check(format, of: train.name, array: kindOfArray, except: [.label, .testLabel]) }
        var rows = self
        rows.problem = try Self.problem(train, test, preparation, plan, seen: seen, like: start)
        return rows
    }

    package var unfinished: Self {
        var rows = self
        rows.preparation.history = unfinishedHistory
        rows.savedOptimizer = savedOptimizer
        rows.savedPenalties = savedPenalties
        return rows
    }

    package var savedOptimizer: String? {
        get { preparation.history?.optimizer }
        set { preparation.history?.optimizer = newValue }
    }

    package var savedPenalties: Penalties? {
        get { preparation.history?.penalties }
        set { preparation.history?.penalties = newValue }
    }

    package mutating func remember(_ result: TrainingResult) {
        savedOptimizerState = result.optimizerState
        // The length of a run is the sum of its step sizes per row.
        guard let length = result.pilotedLength, rowWeight != 0 else { return }
        preparation.history?.add(length: length, ofRows: problem.rowCount)
    }

    /// Saves the model with these parameters of `problem`, and its preparation. `option` names the file in errors.
    package func write(_ parameters: [Float], to path: String, option: String = "the model") throws {
        try write(parameters, to: path, option: option, withCurvature: true)
    }

    package var copiesForSaving: Int {
        guard train.sparse != nil, !(problem is SparseNetworkProblem) else { return 2 }
        // Each of three steps copies a linear model: removing constant features, folding the scales into the weights,
        // and shifting the two weights of a two-class softmax to a sum of 0.
        let isTwoClassSoftmax = preparation.loss == .softmax && preparation.labels.classes.count == 2
        return 1 + [constants != nil, preparation.scales.features != nil, isTwoClassSoftmax].count { $0 }
    }

    package func writeForPredicting(_ parameters: [Float], to path: String) throws {
        try write(parameters, to: path, option: "the model", withCurvature: false)
    }

    /// The number of these rows and of the saved model's rows together.
    private var allRows: Int { continuation?.allRows ?? problem.rowCount }
    /// How many times these rows count in the saved curvature; 0 if counting them again would outweigh other files.
    private var rowWeight: Int { continuation?.weight ?? 1 }

    /// Saves the model. `withCurvature` adds the curvature of the loss, which only further training needs. A model of
    /// an unfinished run keeps the curvature that it started with.
    private func write(_ parameters: [Float], to path: String, option: String, withCurvature: Bool) throws {
        let scales = preparation.scales.features
        var parameters = parameters
        // The metadata of a model for sparse rows.
        var trailer = preparation.trailer
        let isFinished = preparation.history?.unfinished == nil
        func removeConstants(outputs: Int) {
            constants?.moveIntoIntercepts(of: &parameters, features: problem.summary.train.features, outputs: outputs)
            trailer.details.constants = constants
        }
        if !isFinished {
            trailer.curvature = knowledge?.curvature
        } else if withCurvature, let rows = train.sparse {
            trailer.curvature = try knowledge?.curvature(
                adding: rows, of: problem, at: parameters, allRows: allRows, weight: rowWeight)
        }
        let file: ModelFile
        switch problem {
        case let problem as LinearProblem:
            if problem.objective.intercept { removeConstants(outputs: 1) }
            file = try ModelFile(
                loss: problem.objective.loss, labels: train.sparse?.classes?.modelLabels ?? (1, -1),
                parameters: parameters, hasIntercept: problem.objective.intercept, scales: scales)
        case let problem as SoftmaxProblem:
            if problem.objective.intercept { removeConstants(outputs: problem.objective.classes) }
            file = try ModelFile(problem.model(parameters), scales: scales)
        case let problem as DenseProblem:
            var model = preparation.model(problem.network, parameters, data: baseName(train.name))
            knowledge?.removeConstantInputs(from: &model, trainedOn: problem)
            if !isFinished {
                model.notes[InputMoments.key] = knowledge?.moments?.json
            } else if withCurvature {
                model.notes[InputMoments.key] = try knowledge?.moments(
                    adding: problem, at: model.parameters, allRows: allRows, weight: rowWeight)?.json
            }
            model.optimizerState = savedOptimizerState
            return try model.write(to: path, option: option)
        case let problem as SparseNetworkProblem:
            let network = problem.network
            var model = preparation.model(
                network.perceptron, network.denseParameters(from: parameters), data: baseName(train.name))
            // Change the converted parameters, which saves a copy of the table.
            constants?.moveIntoIntercepts(
                of: &model.parameters, features: network.features, outputs: network.width, isByOutput: true)
            trailer.details.constants = constants
            model.trailer = trailer
            model.optimizerState = savedOptimizerState
            return try model.write(to: path, option: option)
        default: preconditionFailure("\(problem) has no model")
        }
        // Only linear and softmax models of sparse rows get here. Their file is LIBLINEAR text, and then the trailer.
        trailer.details.interceptRemainders = file.interceptRemainders
        trailer.optimizerState = savedOptimizerState
        var text = file.text
        text.tail = try trailer.text()
        try text.write(to: path, option: option)
    }
}
