// Prepares sparse rows for training, and saves their model. The main thread uses it before and after a run.

import CommandOptions
import Datasets
import Measurement
import Objectives
import Platform
import Reporting
import Training

/// The losses for sparse rows, with their names on the command line.
enum SparseLoss: String, CaseIterable {
    case logistic, hinge, squared, softmax

    /// The default loss for the labels of `rows`.
    init(for rows: SparseDataset) {
        self = rows.hasManyClasses ? .softmax : rows.labelSummary().isOneMeasurement ? .squared : .logistic
    }

    /// The default loss for the labels of a table. They are classes if they would be in dense rows.
    init(for rows: SparseDataset, _ encoding: TableEncoding) {
        let labels = rows.labelSummary()
        guard case .distinct(let counts) = labels,
            encoding.classNames != nil || labels.areClassesOfTable(rowCount: rows.rowCount)
        else {
            self = .squared
            return
        }
        let isBinary = [-1, 0].contains { negative in counts.allSatisfy { [negative, 1].contains($0.label.value) } }
        self = isBinary ? .logistic : .softmax
    }
}

/// Sparse rows, and a linear model or a softmax to train on them.
struct SparseTrainingData: TrainingRows {
    private(set) var problem: any MinibatchProblem
    private let data: (train: SparseDataset, test: SparseDataset?)
    let readSeconds: Double
    private let loss: SparseLoss
    private let countsFromZero: Bool
    /// Nil unless the rows are from a table.
    private let encoding: TableEncoding?
    private let heldOutTitle: String?
    let groups: RowGroups?

    let format = DataFormat.libsvm
    let notes: [String] = []
    var lossName: String? { loss.rawValue }

    /// Reads the training rows from `input` unless they are a `table`, and the test rows. --objective or the model `start`
    /// sets the loss. If neither is given, the labels decide. `begin` is when reading began.
    init(
        _ input: DataInput, _ table: SparseTable?, _ plan: DataPlan, like start: StartingModel?, team: WorkerTeam,
        output: OutputPlan, since begin: UInt64
    ) throws {
        var rule: PositiveRule =
            try plan.positiveRule(among: table?.encoding.classNames) ?? start?.linear.map {
                .model(positive: $0.positiveLabel, negative: $0.negativeLabel)
            }
            ?? .conventional
        var fromZero = start?.linear?.countsFromZero ?? start?.softmax?.countsFromZero ?? false
        func rows(_ input: DataInput, labels option: DeclaredOption<String>, _ labels: String?) throws -> SparseDataset
        {
            if input.isSparseMatrix && labels == nil {
                throw InputError(
                    at: input.path, found: "a sparse matrix without labels",
                    expected: "\(option) with the NumPy file of the labels")
            }
            let loaded = try plan.file(input, labels: labels, fromZero: fromZero).load(team: team, from: input)
            output.note(ofCache: loaded)
            for note in loaded.notes { plan.given.note(note, isOwn: plan.hasOwnFile && input.path != plan.given.test) }
            return loaded.dataset
        }
        var train =
            try table?.labelled(by: Options.data.label) ?? rows(input, labels: Options.data.label, plan.given.label)
        fromZero = train.countsFromZero
        // The rows whose labels determine the loss and the classes.
        var labelled = train
        if plan.hasOwnFile, let group = Processes.group {
            fromZero = try SparseUnion.countsFromZero(train, in: group)
            if fromZero != train.countsFromZero {
                train = try rows(plan.open(), labels: Options.data.label, plan.given.label)
            }
            let union = try SparseUnion(train, name: plan.path ?? "", in: group)
            train = train.widened(to: union.featureCount)
            labelled = union.labelled ?? train
        }
        var usual: SparseLoss { table.map { SparseLoss(for: labelled, $0.encoding) } ?? SparseLoss(for: labelled) }
        let loss = plan.sparseLoss ?? start?.sparseLoss ?? (plan.positive == nil ? usual : .logistic)
        if let text = table?.encoding.classNames?.first, loss == .squared {
            throw InputError(
                at: train.name, found: "labels that are texts, such as \"\(text)\"",
                expected: "numeric labels for a squared loss")
        }
        self.loss = loss
        switch loss {
        case .logistic, .hinge:
            let all = try labelled.binary(positive: rule)
            try all.refuseOneClass()
            if labelled !== train, plan.positive == nil, let labels = all.classes?.modelLabels {
                rule = .model(positive: labels.positive, negative: labels.negative)
            }
            train = labelled === train ? all : try train.binary(positive: rule)
        case .softmax:
            let all = try labelled.classified(as: start?.softmax?.labels)
            train = labelled === train ? all : try train.classified(as: all.classLabels)
        case .squared: break
        }
        if table == nil, let warning = try train.scaleWarning() { output.note(warning) }
        var test = try plan.testPath().map { path in
            var options = plan.denseOptions
            options.label = plan.given.testLabel ?? options.label
            let test =
                try table.map {
                    try plan.readSparseTable(plan.openUnchecked(path), options, like: $0.encoding, team: team)
                }?.labelled(by: Options.data.testLabel)
                ?? rows(DataInput(path, format: .libsvm), labels: Options.data.testLabel, plan.given.testLabel)
            if input.isSparseMatrix {
                // A matrix does not number its columns, so the test rows decide.
                fromZero = fromZero || test.countsFromZero
            } else {
                try test.requireNumbering(of: train)
            }
            return switch loss {
            case .logistic, .hinge: try test.binary(positive: rule)
            case .softmax: try test.classified(as: train.classLabels)
            case .squared: test
            }
        }
        var groups = table?.groups
        if let holdOut = plan.holdOut {
            (train, test) = try train.split(holdOut, seed: plan.given.seed ?? 1, groups: &groups)
        }
        (countsFromZero, self.groups, heldOutTitle) = (fromZero, groups, plan.heldOutTitle)
        encoding = table?.encoding ?? start?.table
        data = (train, test)
        problem = try Self.problem(loss, train, test, plan, like: start)
        readSeconds = Double(monotonicNanoseconds() - begin) / 1e9
    }

    private static func problem(
        _ loss: SparseLoss, _ train: SparseDataset, _ test: SparseDataset?, _ plan: DataPlan, like start: StartingModel?
    ) throws -> any MinibatchProblem {
        let (l2, intercept) = (plan.given.l2 ?? 0, plan.intercept ?? start?.hasIntercept ?? true)
        guard let kind = LossKind(rawValue: loss.rawValue) else {
            return try SoftmaxProblem(l2: l2, intercept: intercept, train: train, test: test)
        }
        return LinearProblem(
            objective: LinearObjective(loss: kind, l2: l2, intercept: intercept), train: train, test: test)
    }

    func withModel(of plan: DataPlan, like start: StartingModel?) throws -> Self {
        var rows = self
        rows.problem = try Self.problem(loss, data.train, data.test, plan, like: start)
        return rows
    }

    func describe() -> String {
        func line(_ name: String, _ data: ProblemSummary.Rows?, title: String? = nil) -> String {
            guard let data else { return "" }
            let perRow = Quantity.number(Double(data.nonzeros) / Double(max(1, data.rows)), digits: 3)
            return "\(name) \(title ?? baseName(data.name).printable): \(Quantity.grouped(data.rows)) rows, "
                + "\(Quantity.grouped(data.features)) features, \(perRow) per row\n"
        }
        return line("train ", problem.summary.train) + line("test  ", problem.summary.test, title: heldOutTitle)
    }

    func write(_ parameters: [Float], to path: String, option: String) throws {
        var text =
            switch problem {
            case let problem as LinearProblem: try problem.model(parameters).libLinearText()
            case let problem as SoftmaxProblem: try problem.model(parameters).libLinearText()
            default: preconditionFailure("\(problem) has no model")
            }
        if countsFromZero { text += SavedModel.zeroBasedLine + "\n" }
        if let encoding { text += SavedModel.tablePrefix + String(decoding: try encoding.json(), as: UTF8.self) + "\n" }
        try AtomicFile.write(text, to: path, option: option)
    }
}

extension SparseTable {
    /// The rows. Throws if they have no labels, which `option` would name.
    fileprivate func labelled(by option: DeclaredOption<String>) throws(InputError) -> SparseDataset {
        if hasLabels { return dataset }
        throw InputError(
            at: dataset.name, found: "rows without labels", expected: "\(option) to say where the labels are")
    }
}
