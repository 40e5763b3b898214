// Prepares dense data for training, and makes the model that is saved. The main thread uses it before and after a run.

import CommandOptions
import DataTools
import Datasets
import Measurement
import Objectives
import Platform
import Reporting
import Training

/// Standardised rows with classes or standardised targets, and the network to train on them.
struct DenseTrainingData: TrainingRows {
    private(set) var problem: any MinibatchProblem
    let train: DenseDataset
    let test: DenseDataset?
    private(set) var network: MultilayerPerceptron
    var lossName: String? { network.loss.rawValue }
    /// The standardisation of the inputs: fitted to the training rows, or taken from the model that training continues.
    /// It is already applied to `train` and `test`.
    let inputs: Standardisation
    /// The standardisation of the targets of a squared loss; nil for a softmax. The loss is then half the squared
    /// error, in units of the variance of the training targets. Neither the loss nor the step size depends on the unit
    /// of the targets.
    let targets: Standardisation?
    /// The classes that the labels index; empty for a squared loss.
    let classNames: [String]
    let readSeconds: Double
    private let method: Standardisation.Method
    let format: DataFormat
    private let testTitle: String
    /// What a model needs to read other rows like these.
    private let reading: [String: String]

    /// Prepares the training rows, and reads the test rows if the plan has any.
    ///
    /// The plan or `model` sets the loss. If neither does, the labels decide: softmax if `DenseDataset.hasClassLabels`,
    /// otherwise squared. If there is a `model`, the rows get its columns and scales. `countsFromZero` is nil unless
    /// the file had sparse rows.
    static func make(
        _ loaded: DenseReader.Loaded, _ format: DataFormat, _ plan: DataPlan, like model: DenseModel? = nil,
        countsFromZero: Bool? = nil, team: WorkerTeam
    ) throws -> DenseTrainingData {
        let objective = try plan.denseLoss() ?? model?.network.loss
        let layers = try plan.layers(like: model?.network)
        let method =
            model.map { $0.notes["standardise"].flatMap(Standardisation.Method.init) ?? .byKind }
            ?? plan.standardisation
        let start = monotonicNanoseconds()
        var train = loaded.noted(plan.given, isOwn: plan.hasOwnFile)
        let loss = objective ?? (train.hasClassLabels || plan.positive != nil ? .softmax : .squared)
        let positive = model == nil ? plan.positive : try model?.positive(given: plan.positive)
        train =
            loss == .softmax ? try train.classified(as: model?.classNames, positive: positive) : try train.measured()
        if plan.sparseLoss == .logistic, let count = train.classNames?.count, count > 2 {
            throw InputError(
                at: train.name, found: "\(count) classes",
                expected: "two for logistic; use \(Options.data.positive), or \(Options.model.objective) softmax")
        }
        if let note = train.missingNote { plan.given.note(note, isOwn: plan.hasOwnFile) }
        var test: DenseDataset?
        var testTitle = plan.heldOutTitle ?? ""
        if let testPath = try plan.testPath() {
            let raw = try readTest(testPath, like: train, countsFromZero, plan, team)
            if let note = raw.missingNote { plan.given.note(note) }
            test = loss == .softmax ? try raw.classified(as: train.classNames, positive: positive) : try raw.measured()
            testTitle = baseName(raw.name)
        } else if let holdOut = plan.holdOut {
            switch holdOut {
            case .every(let k):
                (train, test) = try train.split(holdingOutEvery: k)
            case .share(let share):
                (train, test) = try train.split(holdingOut: share, seed: plan.given.seed ?? 1)
            }
        }
        let names = train.classNames ?? []
        if loss == .softmax { try train.refuseOneClass() }
        let network = try MultilayerPerceptron(
            inputs: train.columnCount, hidden: layers.hidden, outputs: loss == .softmax ? names.count : 1,
            activation: layers.activation, loss: loss, l2: plan.given.l2 ?? 0)

        let inputs = model?.standardisation ?? Standardisation(fitting: train, method: model == nil ? method : .none)
        let targets =
            if let model { model.targetStandardisation } else {
                loss == .squared ? Standardisation(fittingLabelsOf: train) : nil
            }
        func scaled(_ rows: DenseDataset) throws(InputError) -> DenseDataset {
            let rows = try inputs.applied(to: rows)
            return try targets.map { targets throws(InputError) in try targets.applied(toLabelsOf: rows) } ?? rows
        }
        train = try scaled(train)
        test = try test.map(scaled)
        return DenseTrainingData(
            problem: try DenseProblem(network: network, train: train, test: test), train: train, test: test,
            network: network, inputs: inputs, targets: targets, classNames: names,
            readSeconds: loaded.seconds + Double(monotonicNanoseconds() - start) / 1e9, method: method, format: format,
            testTitle: testTitle,
            reading: [
                "positive": positive?.joined(separator: ","), "first-feature": countsFromZero.map { $0 ? "0" : "1" },
            ].compactMapValues(\.self))
    }

    private static func readTest(
        _ path: String, like train: DenseDataset, _ countsFromZero: Bool?, _ plan: DataPlan, _ team: WorkerTeam
    ) throws -> DenseDataset {
        let input = try plan.openUnchecked(path)
        if var fromZero = countsFromZero, input.format == .libsvm, !input.isSparseMatrix || plan.given.testLabel != nil
        {
            return try plan.readAsDense(
                input, labels: plan.given.testLabel, columns: train.columnCount, fromZero: &fromZero, team: team
            ).noted(plan.given)
        }
        guard input.format.isDense else {
            throw InputError(
                at: path, found: "data in the format \(input.format.rawValue)",
                expected: "dense rows, like the training data")
        }
        let options = plan.testOptions(like: train, format: input.format)
        let test = try DenseReader(team: team, options: options).read(input).noted(plan.given)
        if test.labelName == nil {
            throw InputError(
                at: test.name, found: "rows without labels",
                expected: "\(Options.data.testLabel) to say where the labels are")
        }
        return test
    }

    /// The reader has grouped the rows, because the problem has neither ignored columns nor the original values.
    var groups: RowGroups? { train.groups }

    func withModel(of plan: DataPlan, like start: StartingModel?) throws -> Self {
        let layers = try plan.layers(like: start?.dense?.network)
        var rows = self
        rows.network = try MultilayerPerceptron(
            inputs: network.inputs, hidden: layers.hidden, outputs: network.outputs, activation: layers.activation,
            loss: network.loss, l2: plan.given.l2 ?? 0)
        rows.problem = try DenseProblem(network: rows.network, train: train, test: test)
        return rows
    }

    /// Returns the model with these parameters, ready to be saved.
    func model(parameters: [Float]) -> DenseModel {
        // Saving the column names lets the model read tables whose columns are in another order.
        let isTable = format == .csv
        return DenseModel(
            network: network, parameters: parameters, standardisation: inputs, targetStandardisation: targets,
            classNames: classNames, columns: isTable ? train.columns : nil, labelName: isTable ? train.labelName : nil,
            notes: ["data": baseName(train.name), "standardise": method.rawValue].merging(reading) { $1 })
    }

    func write(_ parameters: [Float], to path: String, option: String) throws {
        try model(parameters: parameters).write(to: path, option: option)
    }

    var notes: [String] {
        [train.categoryNote, test.flatMap { train.classMismatch(with: $0) }].compactMap(\.self)
    }

    var networkRecord: RunRecord.Network? {
        RunRecord.Network(
            inputs: network.inputs, hidden: network.hidden, outputs: network.outputs,
            activation: network.hidden.isEmpty ? nil : network.activation.rawValue, loss: network.loss.rawValue,
            parameters: network.parameterCount, standardise: method.rawValue, label: train.labelName)
    }

    func describe() -> String {
        var text = "train  \(baseName(train.name).printable): \(Quantity.grouped(train.rowCount)) rows, "
        text += "\(Quantity.grouped(train.columnCount)) columns (\(train.columns.kinds))\n"
        if let test { text += "test   \(testTitle.printable): \(Quantity.grouped(test.rowCount)) rows\n" }
        let ends = [network.inputs, network.outputs]
        let widths = (ends.prefix(1) + network.hidden + ends.suffix(1)).map { "\($0)" }.joined(separator: "-")
        let activation = network.hidden.isEmpty ? "" : "\(network.activation.rawValue), "
        text += "model  \(widths), \(activation)\(network.loss.rawValue): "
        text += "\(Quantity.grouped(network.parameterCount)) parameters; columns standardised: \(method.rawValue)\n"
        return text
    }
}

extension DenseModel {
    /// Nil unless it was trained on a file of sparse rows.
    var countsFromZero: Bool? { notes["first-feature"].map { $0 == "0" } }

    /// The labels that --positive has joined into its second class. Throws if the user now names others.
    func positive(given: [String]?) throws(InputError) -> [String]? {
        let own = notes["positive"]?.split(separator: ",").map(String.init)
        if given == nil || given == own { return own }
        throw InputError(at: "\(Options.data.positive)", "cannot change the classes of a trained network")
    }
}

extension DenseDataset {
    func classified(as names: [String]?, positive: [String]?) throws(InputError) -> DenseDataset {
        // Two classes have kept their names, so other labels can be refused.
        guard let positive, names == nil || positive.count > 1 || names?.first?.hasPrefix("not ") == true else {
            return try classified(as: names)
        }
        return try binary(positive: positive, as: names)
    }
}
