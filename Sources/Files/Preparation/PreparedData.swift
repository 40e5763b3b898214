// Fits a preparation to training rows, applies it, and saves it with the model. One thread uses it before and after a
// run.

package import Datasets
internal import Measurement
internal import Objectives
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
    private let unfinishedHistory: TrainingHistory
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

    /// If there is a model to `start` from, the rows are prepared as its training rows were. Only its scales may widen,
    /// and it may gain features.
    init(_ input: DataInput, _ reader: DataReader, like saved: StartingModel?) throws {
        let begin = monotonicNanoseconds()
        let plan = reader.plan
        let files = OwnFiles(reader)
        var file = try files.read(input, continuing: saved)
        let start = try saved?.grown(to: file.columns, at: file.rows.name)
        self.start = start
        let known = start?.preparation
        var reading = reader.remember(input, file.spelling, classes: file.columns.encoding == nil ? file.classes : nil)
        try start?.giveFeatures(to: &file, of: input, reader)
        let union = try files.allLabels(of: file)
        let labels = try files.agreed {
            try known?.labels.naming(plan.positive, in: union ?? file)
                ?? LabelMap(fitting: union ?? file, loss: plan.loss, positive: plan.positive)
        }
        var train = try labels.applied(to: file.rows)
        let isNumbered = !input.isSparseMatrix || start != nil
        var test = try Self.readTest(like: &file, isNumbered: isNumbered, reader).map(labels.applied)
        holdOut = test == nil ? plan.holdOut : nil
        if let holdOut { (train, test) = try train.split(holdOut, seed: plan.seed, groups: &file.groups) }
        // Here and after scaling, free the earlier copy of the rows before the next one is made.
        file.rows = train
        if start == nil { try (union.map { try labels.applied(to: $0.rows) } ?? train).refuseOneClass() }
        if labels.loss != .squared, let holdOut, let note = test?.note(onClassesHeldOutBy: holdOut, from: train) {
            reader.notes.append(note)
        }
        // Find the groups before scaling, because they are named after the original values.
        if file.groups == nil, let column = plan.partition?.groupColumn, let rows = train.sparse {
            file.groups = try RowGroups(column: column, floats: rows.values(ofColumn: column))
        }

        let scales = try files.agreed {
            try known?.scales.widened(to: train, file.columns, unused: start?.unusedInputs ?? [], reader)
                ?? Scales(fitting: train, file.columns, loss: labels.loss, reader)
        }
        if start == nil, train.sparse != nil {
            let ofTable = file.columns.encoding.map { plan.scaling ?? ($0.hasLogarithms ? .logarithmic : .byKind) }
            reading.scaling = ofTable ?? (scales.scaling == .unscaled ? nil : scales.scaling)
        }
        let fileHistory = try files.history(of: train)
        unfinishedHistory = StartingModel.unfinishedHistory(from: saved, on: fileHistory)
        let preparation = DataPreparation(
            columns: file.columns, labels: labels, scales: scales,
            history: start == nil ? fileHistory : fileHistory.following(known?.history), reading: reading)
        self.preparation = preparation
        scaleChanges = known.map(preparation.scaleChanges) ?? []
        let moments = start?.moments(after: scaleChanges, for: train)
        let newShare = start?.newShare(of: train)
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
        continuation = newShare.map {
            Continuation(
                on: fileHistory, after: known?.history, newShare: $0, isFactorisation: false, moments: moments,
                curvatures: curvatures)
        }
        if !plan.hasOwnFile, let rows = train.sparse {
            constants = start == nil ? ConstantFeatures(of: rows) : start?.constants?.remaining(in: rows)
        } else {
            constants = nil
        }
        if let constants, let rows = test?.sparse, plan.intercept ?? start?.hasIntercept ?? true {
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

    /// Reads the test file, if there is one. `isNumbered` says whether the numbering of the training features is
    /// already fixed. If not, the test file decides whether features count from 0.
    private static func readTest(like train: inout DataReader.File, isNumbered: Bool, _ reader: DataReader) throws
        -> StoredRows?
    {
        guard let path = try reader.plan.testPath() else { return nil }
        guard case .features = train.columns, let rows = train.rows.sparse else {
            let input = try reader.openedTest?.input ?? reader.plan.openUnchecked(path, after: reader.earlier)
            let test = try reader.read(input, like: train.columns, for: .testing)
            if let rows = train.rows.dense { try reader.checkWidth(of: test, features: rows.columnCount) }
            return test.rows
        }
        let input = try DataInput(path, format: .libsvm, encoding: reader.plan.encoding, earlier: reader.earlier)
        let test = try reader.read(input, like: train.columns, for: .testing)
        try reader.checkWidth(of: test, features: rows.featureCount)
        if isNumbered { try test.rows.sparse?.requireNumbering(of: rows) } else { train.columns = test.columns }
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
            return try MultilayerPerceptron(
                inputs: inputs, hidden: layers.hidden, outputs: max(1, labels.classes.count),
                activation: layers.activation, loss: labels.loss == .squared ? .squared : .softmax, l2: l2)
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
        return rows
    }

    package var savedOptimizer: String? {
        get { preparation.history?.optimizer }
        set { preparation.history?.optimizer = newValue }
    }

    package mutating func remember(_ result: TrainingResult) {
        savedOptimizerState = result.optimizerState
        guard let length = result.pilotedLength, continuation?.weight != 0 else { return }
        preparation.history?.add(length: length, ofRows: problem.rowCount)
    }

    /// Saves the model with these parameters of `problem`, and its preparation. `option` names the file in errors.
    package func write(_ parameters: [Float], to path: String, option: String = "the model") throws {
        try write(parameters, to: path, option: option, withCurvature: true)
    }

    package var copiesForSaving: Int {
        guard train.sparse != nil, !(problem is SparseNetworkProblem) else { return 2 }
        let isBalanced = preparation.loss == .softmax && preparation.labels.classes.count == 2
        return 1 + [constants != nil, preparation.scales.features != nil, isBalanced].count { $0 }
    }

    package func writeForPredicting(_ parameters: [Float], to path: String) throws {
        try write(parameters, to: path, option: "the model", withCurvature: false)
    }

    private func write(_ parameters: [Float], to path: String, option: String, withCurvature: Bool) throws {
        let scales = preparation.scales.features
        var parameters = parameters
        var trailer = preparation.trailer
        let allRows = continuation?.allRows ?? problem.rowCount
        let weight = continuation?.weight ?? 1
        let isFinished = preparation.history?.unfinished == nil
        func removeConstants(outputs: Int) {
            constants?.moveIntoIntercepts(of: &parameters, features: problem.summary.train.features, outputs: outputs)
            trailer.details.constants = constants
        }
        if !isFinished {
            trailer.curvature = knowledge?.curvature
        } else if withCurvature, let rows = train.sparse {
            trailer.curvature = try knowledge?.curvature(
                adding: rows, of: problem, at: parameters, allRows: allRows, weight: weight)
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
                    adding: problem, at: model.parameters, allRows: allRows, weight: weight)?.json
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
        trailer.details.interceptRemainders = file.interceptRemainders
        trailer.optimizerState = savedOptimizerState
        var text = file.text
        text.tail = try trailer.text()
        try text.write(to: path, option: option)
    }
}
